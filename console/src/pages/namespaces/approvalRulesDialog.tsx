// Setting which configs of a namespace change only after others have approved. Lowering a rule is such a change itself.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Namespace } from '../../api/configTypes';
import { postJson, put } from '../../api/requests';
import { PROPOSALS, type Rule } from '../../lib/proposals/proposalStatus';
import { type Released, type ReleaseOptions, approvalError } from '../../lib/configs/releases';
import {
  APPROVALS,
  type Line,
  linesOf,
  rulesOf,
  strictest,
  fetchRulesPreview,
} from '../../lib/namespaces/approvalRules';
import { useRefresh, useSession } from '../../session';
import { Loaded, Missing } from '../../ui/queryStates';
import { Dialog, FormDialog, STAY } from '../../ui/dialogs';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import { Release } from '../../ui/release';
import { NameSuggestions } from '../access/nameSuggestions';
import {
  Approvers,
  Consequences,
  RuleList,
  canSkipApprovalIn,
  truncatedList,
  useCovered,
  useRulesPreview,
} from './approvalRulesSummary';
import { Exemptions } from './approvalExemptions';

interface Props {
  namespace: Namespace;
  begin?: 'no rules' | 'with AI';
  onClose: () => void;
}

const presentOf = async (namespaceId: string) => {
  const [outlook, canSkipApproval] = await Promise.all([
    fetchRulesPreview(namespaceId),
    canSkipApprovalIn(namespaceId),
  ]);
  return { ...outlook, canSkipApproval };
};

type Present = Awaited<ReturnType<typeof presentOf>>;

/** A further rule starts with the role of the first, so that it does not let more users approve by accident. */
const newLine = ([first]: Line[]): Line => ({
  groupName: '',
  dataId: '',
  approvals: 1,
  approverRole: first?.approverRole,
});

const withAi = (lines: Line[]): Line[] => [
  ...lines,
  { ...newLine(lines), approvals: Math.max(1, strictest(lines)), isAi: true },
];

export function ApprovalsDialog({ namespace, begin, onClose }: Props) {
  const { t } = useTranslation();
  const namespaceId = namespace.namespace;
  const title = t('Approval rules for {{name}}', { name: useNamespaceName()(namespaceId) });
  const query = useQuery({
    queryKey: ['present rules', namespaceId],
    queryFn: () => presentOf(namespaceId),
    staleTime: 'static',
    gcTime: 0,
  });
  const [lowered, setLowered] = useState<{ present: Present; wanted: Rule[] } | null>(null);
  if (!query.data) {
    return (
      <Dialog title={title} open onClose={onClose}>
        <Loaded query={query}>{() => null}</Loaded>
      </Dialog>
    );
  }
  const asked = lowered ?? (begin === 'no rules' ? { present: query.data, wanted: [] } : null);
  if (asked) return <Lower namespace={namespace} {...asked} onClose={onClose} />;
  const lines = linesOf(query.data.rules);
  const first = begin === 'with AI' ? withAi(lines) : lines.length > 0 ? lines : [newLine([])];
  return <Rules namespaceId={namespaceId} title={title} first={first} onLower={setLowered} onClose={onClose} />;
}

interface RulesProps {
  namespaceId: string;
  title: string;
  first: Line[];
  onLower: (lowered: { present: Present; wanted: Rule[] }) => void;
  onClose: () => void;
}

/** The server's limit. */
const APPROVALS_MAX = 10;

function Rules({ namespaceId, title, first, onLower, onClose }: RulesProps) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const covered = useCovered();
  const [lines, setLines] = useState(first);
  const wanted = rulesOf(lines);
  const outlook = useRulesPreview(namespaceId, wanted);
  const relaxes = outlook.data?.relaxes ?? false;
  const change = (at: number, part: Partial<Line>): void => setLines(lines.with(at, { ...lines[at]!, ...part }));
  return (
    <FormDialog
      title={title}
      action={relaxes ? t('Relax rule…') : t('Save')}
      wide
      onClose={onClose}
      onDo={async () => {
        // Another administrator may have set a rule meanwhile, which these would remove.
        if ((await fetchRulesPreview(namespaceId, wanted)).relaxes) {
          onLower({ present: await presentOf(namespaceId), wanted });
          return STAY;
        }
        await put(APPROVALS, { namespaceId, rules: JSON.stringify(wanted) });
        return refresh();
      }}
    >
      <p className="second">
        {t(
          'The rule applies to everyone, including administrators and API clients. Relaxing it later requires approval from other administrators.',
        )}{' '}
        {t('In an emergency, users with ROLE_EMERGENCY can publish without approval.')}
      </p>
      <NameSuggestions id="approver-roles" kind="role" />
      {lines.length === 0 && <RuleList rules={[]} />}
      {lines.map((line, at) => (
        <fieldset key={at} className="rule">
          <legend className="hidden">{covered(line)}</legend>
          <Field name={t('Required approvals')}>
            <select value={line.approvals} onChange={event => change(at, { approvals: Number(event.target.value) })}>
              {Array.from({ length: APPROVALS_MAX }, (_, count) => (
                <option key={count}>{count + 1}</option>
              ))}
            </select>
          </Field>
          {line.isAi ? (
            <p className="of-ai">{covered(line)}</p>
          ) : (
            <>
              <Field name={t('Group')}>
                <input
                  className="mono"
                  placeholder={t('all groups')}
                  value={line.groupName}
                  onChange={event => change(at, { groupName: event.target.value })}
                />
              </Field>
              <Field name={t('Data ID')}>
                <input
                  className="mono"
                  placeholder={t('all, or *.yaml')}
                  value={line.dataId}
                  onChange={event => change(at, { dataId: event.target.value })}
                />
              </Field>
            </>
          )}
          <Field name={t('Approver role')}>
            <input
              placeholder={t('a role, or * for all')}
              list="approver-roles"
              autoComplete="off"
              value={line.approverRole ?? ''}
              onChange={event => change(at, { approverRole: event.target.value })}
            />
          </Field>
          <button type="button" className="button" onClick={() => setLines(lines.toSpliced(at, 1))}>
            {t('Remove')}
          </button>
          <p className="whole" aria-live="polite">
            {outlook.data && !outlook.isPlaceholderData && <Approvers line={line} outlook={outlook.data} />}
          </p>
        </fieldset>
      ))}
      <p>
        <button type="button" className="button" onClick={() => setLines([...lines, newLine(lines)])}>
          {t('Add a rule')}
        </button>
      </p>
      <Missing query={outlook}>{t('Could not determine the eligible approvers.')}</Missing>
      {outlook.data && (
        <>
          <Consequences outlook={outlook.data} saysLocked={!relaxes} />
          <Exemptions
            rules={outlook.data.about}
            exemptions={outlook.data.exemptions}
            onCoverAi={() => !lines.some(one => one.isAi) && setLines(withAi(lines))}
          />
        </>
      )}
    </FormDialog>
  );
}

function Lower({
  namespace,
  present,
  wanted,
  onClose,
}: {
  namespace: Namespace;
  present: Present;
  wanted: Rule[];
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const { user } = useSession();
  const namespaceId = namespace.namespace;
  const name = useNamespaceName()(namespaceId);
  const needed = strictest(present.rules);
  const others = present.administrators.filter(one => one !== user);
  const isStuck = others.length < needed;
  const send = async ({ dryRun, propose, reason, atMs, emergencyReason }: ReleaseOptions): Promise<Released> => {
    // These routes have no dry run. The dialog requests one after a rejection, to determine the allowed modes.
    if (dryRun && !propose && !(emergencyReason && (await canSkipApprovalIn(namespaceId)))) throw approvalError();
    if (dryRun) return {};
    if (propose)
      return {
        proposal: (await postJson(PROPOSALS, {}, { reason, atMs, rules: { namespaceId, rules: wanted } })).id,
      };
    await put(APPROVALS, { namespaceId, rules: JSON.stringify(wanted), emergencyReason });
    return {};
  };
  return (
    <Release
      title={t('Relax the rule for {{name}}?', { name })}
      action={t('Save')}
      send={send}
      allowed={{ write: true, approvals: needed, emergency: present.canSkipApproval }}
      begin={isStuck && present.canSkipApproval ? { choice: 'emergency' } : undefined}
      done={t('Relaxed the rule for {{name}}.', { name })}
      back={false}
      onClose={onClose}
    >
      <div className="beside lowered">
        <div>
          <h3>{t('Current rules')}</h3>
          <RuleList rules={present.rules} />
        </div>
        <div>
          <h3>{t('New rules')}</h3>
          <RuleList rules={wanted} />
        </div>
      </div>
      {others.length > 0 && (
        <p className="second">
          {t('Only administrators can approve this: {{names}}', { names: truncatedList(others) })}
        </p>
      )}
      {isStuck && <TooFewApproversHelp needed={needed} canSkipApproval={present.canSkipApproval} />}
    </Release>
  );
}

/** Explains how to relax a rule when too few administrators can approve. */
export function TooFewApproversHelp({ needed, canSkipApproval }: { needed: number; canSkipApproval: boolean }) {
  const { t } = useTranslation();
  return (
    <div className="note warn" role="status">
      <p>
        <strong>
          {t('There are not enough approvers. Other administrators required: {{count}}.', { count: needed })}
        </strong>{' '}
        {canSkipApproval
          ? t('Use an emergency publish, or add an administrator and then propose the change.')
          : t('Add an administrator and then propose the change, or assign the role ROLE_EMERGENCY to yourself.')}
      </p>
      <Link to="/access" className="button">
        {t('Open users and roles')}
      </Link>
    </div>
  );
}
