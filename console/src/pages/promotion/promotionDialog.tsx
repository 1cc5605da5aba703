// The dialog for every promotion and clone. It shows the server's plan, and publishes its changes as one release.

import { type ReactNode, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { joinList } from '../../lib/common/punctuation';
import { type PlanRequest, changesOf, isHeldBack } from '../../lib/environments/promotionPlan';
import { useRights } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Failed } from '../../ui/queryStates';
import { Release } from '../../ui/release';
import { AiEntryClone, SkippedAiEntries, SkippedPromptsAndSkills } from './aiEntries';
import { useConfirmedPlan } from './confirmedPlan';
import { HeldBack } from './heldBack';
import { PlanNotes } from './planNotes';

interface Props {
  request: PlanRequest;
  /** The user has asked for a clone, so the texts use that term. */
  isClone?: boolean;
  /** Rendered above the plan, such as the fields that the request comes from. */
  children?: ReactNode;
  /** False while those fields are incomplete. */
  isReady?: boolean;
  onDone?: () => unknown;
  onClose: () => void;
}

export function PromotionDialog({ request, isClone = false, children, isReady = true, onDone, onClose }: Props) {
  const { t } = useTranslation();
  const rights = useRights();
  // These are undefined until the user has used their checkbox, which then stays while the plan reloads.
  const [withAttributes, setWithAttributes] = useState<boolean>();
  const [withApplicationData, setWithApplicationData] = useState<boolean>();
  const [atMs, setAtMs] = useState<number>();
  const [clonesAiEntries, setClonesAiEntries] = useState(false);

  // Several configs may come from "Select all", so only a single one counts as named.
  const isBulkSelection = (request.configs?.length ?? 0) > 1;
  const { plan, holds, decide, isCurrent, version, progress, error, refetch } = useConfirmedPlan(
    { ...request, withAttributes, skipApplicationData: isBulkSelection, atMs },
    withApplicationData ?? false,
    isReady,
  );
  const changes = useMemo(() => changesOf(plan?.items ?? []), [plan]);
  const texts = useTexts(request, isClone, changes);

  const to = request.targetNamespaceId;
  const items = plan?.items ?? [];
  const heldCount = items.filter(isHeldBack).length;
  const aiItems = items.filter(item => item.reason === 'ai-entry');
  const isRenamed = request.configs?.some(one => one.targetGroupName || one.targetDataId);
  const canCloneAiEntries = isClone && !isRenamed && rights.all('w', 'config', to);
  if (clonesAiEntries) {
    const goBack = aiItems.length === items.length ? onClose : () => setClonesAiEntries(false);
    return <AiEntryClone items={aiItems} request={request} onClose={goBack} />;
  }
  return (
    <Release
      title={texts.title}
      action={texts.action}
      namespaces={[to]}
      changes={changes}
      isReady={isReady && isCurrent && changes.length > 0}
      asked={version}
      reason={texts.reason}
      done={
        heldCount > 0 ? `${texts.done} ${t('{{count}} configs were held back.', { count: heldCount })}` : texts.done
      }
      onSchedule={setAtMs}
      onDone={onDone}
      onConflict={() => refetch()}
      conflictText={t(
        'Nothing was published because the target or the environment-specific keys have changed since the plan was made. Review the new plan.',
      )}
      onClose={onClose}
    >
      {children}
      {error && <Failed error={error} again={() => void refetch()} />}
      {isReady && !plan && !error && (
        <p className="second" role="status">
          {progress ? t('Reading {{read}} of {{all}} configs…', progress) : t('Loading')}
        </p>
      )}
      <HeldBack holds={holds} to={to} onDecide={decide} />
      {isCurrent && changes.length === 0 && <p>{t('There is nothing to publish.')}</p>}
      <SkippedAiEntries
        items={aiItems}
        to={to}
        onClone={canCloneAiEntries ? () => setClonesAiEntries(true) : undefined}
      />
      {plan && <SkippedPromptsAndSkills entries={plan.entries} request={request} />}
      {plan && <PlanNotes plan={plan} to={to} />}
      {isBulkSelection &&
        (withApplicationData !== undefined || items.some(item => item.reason === 'application-data')) && (
          <label className="pick">
            <input
              type="checkbox"
              checked={withApplicationData ?? false}
              onChange={event => setWithApplicationData(event.target.checked)}
            />
            {t('Also copy the configs that applications write')}
          </label>
        )}
      {(withAttributes !== undefined || items.some(item => item.hasOtherAttributes)) && (
        <label className="pick">
          <input
            type="checkbox"
            checked={withAttributes ?? false}
            onChange={event => setWithAttributes(event.target.checked)}
          />
          {t('Also copy description, tags and application')}
        </label>
      )}
    </Release>
  );
}

function useTexts(request: PlanRequest, isClone: boolean, changes: readonly { dataId: string }[]) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const { targetNamespaceId, configs } = request;
  const sourceNamespaceId = request.sourceNamespaceId ?? '';
  const sources = new Set(configs?.map(one => one.namespaceId ?? sourceNamespaceId) ?? [sourceNamespaceId]);
  const from = joinList([...sources].map(id => placeOf(id)));
  const to = placeOf(targetNamespaceId);
  const selected = { from, to, name: configs?.[0]?.dataId, count: configs?.length };
  const published = { to, place: to, name: changes[0]?.dataId, count: changes.length };
  if (isClone)
    return {
      title: configs ? t('Clone {{count}} configs', selected) : t('Clone the configs of {{from}} to {{to}}?', selected),
      action: t('Clone'),
      reason: t('Cloned from {{from}}', { from }),
      done: t('Cloned {{count}} configs to {{place}}.', published),
    };
  return {
    title:
      selected.count === 1
        ? t('Promote {{name}} from {{from}} to {{to}}?', selected)
        : t('Promote {{count}} configs from {{from}} to {{to}}?', selected),
    action: t('Publish to {{place}}', published),
    reason: t('Promoted from {{from}}', { from }),
    done:
      published.count === 1
        ? t('Promoted {{name}} to {{to}}.', published)
        : t('Promoted {{count}} configs to {{place}}.', published),
  };
}
