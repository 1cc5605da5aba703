// Who can approve a proposal. The server lists users only to administrators; other users see the required permission.

import { useTranslation } from 'react-i18next';
import { type Proposal, namespacesOf } from '../../lib/proposals/proposalStatus';
import { joinList } from '../../lib/common/punctuation';
import { rulesOf } from '../../lib/namespaces/approvalRules';
import { revealed } from '../../lib/text/invisibleChars';
import { useSession } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { truncatedList, useRulesPreview } from '../namespaces/approvalRulesSummary';
import { entryOf } from './configChange';

/** Approvers are looked up only for proposals with at most this many configs. */
const CONFIGS_MAX = 10;

export function ProposalApprovers({ proposal }: { proposal: Proposal }) {
  const { configs, rules, editors, approvals, approverRoles } = proposal;
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const namespaceName = useNamespaceName();
  const namespaces = namespacesOf(proposal);
  // Previewing a rule for a single config lists the users who can write it. A rule cannot select a single AI entry.
  const isPreviewable = namespaces.length === 1 && configs.length <= CONFIGS_MAX && !configs.some(entryOf);
  const canList = isAdministrator && isPreviewable && approverRoles.length <= 1;
  const { data } = useRulesPreview(
    namespaces[0] ?? '',
    rulesOf(configs.map(one => ({ ...one, approvals: 1, approverRole: approverRoles[0] }))),
    canList,
  );
  const lists = !canList || !data ? [] : rules ? [data.administrators] : data.approvers;
  const names = (lists[0] ?? []).filter(
    name => lists.every(list => list.includes(name)) && !editors.includes(name) && !approvals.includes(name),
  );
  return (
    <>
      {approverRoles.length > 0 && (
        <p>
          {t('Approvals must come from these roles: {{roles}}', {
            roles: joinList(approverRoles.map(role => revealed(role))),
            count: approverRoles.length,
          })}
        </p>
      )}
      <p className="help">
        {rules
          ? t('Approvers must be administrators.')
          : t('Approvers need write access to everything that this proposal changes in {{place}}.', {
              place: joinList(namespaces.map(id => namespaceName(id))),
            })}{' '}
        {t('A user cannot approve it if their account or password is newer than the proposal.')}{' '}
        {!rules && !isAdministrator && t('An administrator can tell you who has it.')}
      </p>
      {names.length > 0 && <p>{t('Can approve: {{names}}', { names: truncatedList(names) })}</p>}
    </>
  );
}
