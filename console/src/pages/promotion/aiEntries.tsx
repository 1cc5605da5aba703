// A plan skips the entries of the AI registry. The command line copies them, and the clone route of Nacos copies MCP servers
// and agents.

import { useTranslation } from 'react-i18next';
import { postJson } from '../../api/requests';
import { type Plan, type PlanItem, type PlanRequest, targetNameOf } from '../../lib/environments/promotionPlan';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Transfer } from '../configs/transfer';
import { KeyList } from './keyList';

/** `onClone` opens `AiEntryClone`; it is missing if the user cannot clone them. */
export function SkippedAiEntries({ items, to, onClone }: { items: PlanItem[]; to: string; onClone?: () => void }) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const [first] = items;
  if (!first) return null;
  const names = new Set(items.map(item => item.source.appName || targetNameOf(item)));
  return (
    <>
      <p className="warn">
        {onClone
          ? t('MCP servers and agents are cloned separately:')
          : t('MCP servers and agents are skipped, because a copy would replace their settings in {{to}}:', {
              to: place(to),
            })}{' '}
        <KeyList keys={[...names]} />
      </p>
      {onClone ? (
        <p>
          <button type="button" className="button" onClick={onClone}>
            {t('Clone MCP servers and agents…')}
          </button>
        </p>
      ) : (
        <PromoteCommand from={first.source.namespaceId} to={to} />
      )}
    </>
  );
}

export function SkippedPromptsAndSkills({ entries, request }: { entries: Plan['entries']; request: PlanRequest }) {
  const { t } = useTranslation();
  const skipped = entries.filter(entry => entry.action === 'skip').map(entry => entry.name);
  // MCP servers and agents are listed with their configs. The command takes a name without its kind.
  const names = skipped.flatMap(name => /^(?:prompt|skill)\/(.*)/s.exec(name)?.[1] ?? []);
  if (names.length === 0) return null;
  return (
    <>
      <p className="warn">
        {t('These prompts and skills are not copied:')} <KeyList keys={names} />
      </p>
      <PromoteCommand from={request.sourceNamespaceId ?? ''} to={request.targetNamespaceId} />
    </>
  );
}

function PromoteCommand({ from, to }: { from: string; to: string }) {
  const { t } = useTranslation();
  return (
    <p className="second">
      {t('Promote them with this command:')} <code>{`rnacos config promote ${from || 'public'} ${to} NAME`}</code>
    </p>
  );
}

export function AiEntryClone({
  items,
  request: { targetNamespaceId, onlyNew },
  onClose,
}: {
  items: PlanItem[];
  request: PlanRequest;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const place = useNamespaceName()(targetNamespaceId);
  const params = { targetNamespaceId, policy: onlyNew ? 'SKIP' : 'OVERWRITE', withRelease: true };
  const ids = items.map(item => ({ configId: item.source.id }));
  return (
    <Transfer
      title={t('Clone MCP servers and agents')}
      action={t('Clone')}
      send={route => postJson('v3/console/cs/config/clone', { ...params, ...route }, ids)}
      namespaceId={targetNamespaceId}
      overwrites={!onlyNew}
      done={({ succCount: count }) => t('Cloned {{count}} configs to {{place}}.', { count, place })}
      onClose={onClose}
    />
  );
}
