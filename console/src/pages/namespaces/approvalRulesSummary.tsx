// Displays approval rules and their effects.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { localizeMessage } from '../../i18n/serverMessages';
import { sentence } from '../../lib/common/numberAndTimeFormat';
import { revealed } from '../../lib/text/invisibleChars';
import type { Rule } from '../../lib/proposals/proposalStatus';
import { fetchConfigRights } from '../../lib/configs/publishedVersions';
import { joinList, punct } from '../../lib/common/punctuation';
import {
  type Line,
  type RulesPreview,
  approversOf,
  isForAll,
  linesOf,
  roleOf,
  strictest,
  fetchRulesPreview,
} from '../../lib/namespaces/approvalRules';
import '../../styles/namespaces.css';

/** Whether the user has the emergency role. The server reports this for any config. */
export const canSkipApprovalIn = async (namespaceId: string): Promise<boolean> =>
  (await fetchConfigRights({ namespaceId, groupName: 'DEFAULT_GROUP', dataId: 'any' })).emergency;

/** Previews the rules. The result includes them as `about`, because the previous result is kept while loading. */
export const useRulesPreview = (namespaceId: string, rules: readonly Rule[], enabled = true) =>
  useQuery({
    queryKey: ['approvals', namespaceId, rules],
    queryFn: async () => ({
      ...(await fetchRulesPreview(namespaceId, rules)),
      about: rules,
    }),
    placeholderData: keepPreviousData,
    enabled,
  });

function useApprovals(): (count: number) => string {
  const { t } = useTranslation();
  return count => t('{{count}} approvals', { count });
}

/** A short summary for the namespace list. */
export function useRulesInShort(): (rules: readonly Rule[]) => string {
  const { t } = useTranslation();
  const approvals = useApprovals();
  return rules => {
    const forAll = strictest(rules.filter(isForAll));
    if (strictest(rules) === 0) return t('No rule');
    if (forAll === 0) return t('{{approvals}} for some configs', { approvals: approvals(strictest(rules)) });
    return forAll < strictest(rules)
      ? t('{{approvals}}, more for some configs', { approvals: approvals(forAll) })
      : approvals(forAll);
  };
}

/** Describes the scope of a rule. */
export function useCovered(): (line: Line) => string {
  const { t } = useTranslation();
  return line => {
    const [group, name] = [revealed(line.groupName), revealed(line.dataId)];
    if (line.isAi) return t('MCP servers, agents, prompts and skills');
    if (isForAll(line)) return t('All configs');
    return !name
      ? t('Group {{group}}', { group })
      : !group
        ? t('Data ID {{name}}', { name })
        : t('{{name}} in group {{group}}', { name, group });
  };
}

/** `below`: more about each rule. */
export function RuleList({ rules, below }: { rules: readonly Rule[]; below?: (line: Line) => ReactNode }) {
  const { t } = useTranslation();
  const [covered, approvals] = [useCovered(), useApprovals()];
  const lines = linesOf(rules);
  if (lines.length === 0)
    return <p className="second">{t('No rule: users with write access can publish immediately.')}</p>;
  return (
    <ul className="rules">
      {lines.map((line, at) => (
        <li key={at}>
          {covered(line)}
          {punct(': ')}
          <b>
            {roleOf(line)
              ? t('{{approvals}} from the role {{role}}', {
                  approvals: approvals(line.approvals),
                  role: revealed(roleOf(line)),
                })
              : approvals(line.approvals)}
          </b>
          {below?.(line)}
        </li>
      ))}
    </ul>
  );
}

/** Maximum number of users that are named. The server lists at most `LISTED_MAX`. */
const NAMED = 12;
const LISTED_MAX = 100;

export const truncatedList = (names: readonly string[]): string =>
  joinList(names.length > NAMED ? [...names.slice(0, NAMED), '…'] : names);

type Known = RulesPreview & { about: readonly Rule[] };

/** Without a role, the author is one of the eligible approvers. With one, the author is often a pipeline, which is not. */
const hasTooFewApprovers = (line: Line, names: string[]): boolean =>
  names.length < line.approvals + (roleOf(line) ? 0 : 1);

/** The eligible approvers for a rule. They include the author, whose approval does not count. */
export function Approvers({ line, outlook }: { line: Line; outlook: Known }) {
  const { t } = useTranslation();
  const names = approversOf(line, outlook.about, outlook);
  const role = revealed(roleOf(line));
  const isUnmatched = outlook.unmatchedRules.some(
    rule => rule.groupName === line.groupName.trim() && rule.dataId === line.dataId.trim(),
  );
  return (
    <>
      {isUnmatched && <span className="under warn">{t('No existing config matches this rule.')}</span>}
      <span className="under">
        {t('Eligible approvers ({{number}}): {{names}}', {
          number: names.length < LISTED_MAX ? names.length : `${LISTED_MAX}+`,
          names: truncatedList(names),
        })}
      </span>
      {hasTooFewApprovers(line, names) && (
        <span className="under warn">
          {role
            ? t(
                'Not enough approvers. Users with the role {{role}} and write access required, besides the author: {{needed}}.',
                { role, needed: line.approvals },
              )
            : t('Not enough approvers: this rule requires {{needed}} users with write access, including the author.', {
                needed: line.approvals + 1,
              })}
        </span>
      )}
    </>
  );
}

/** Warns of a missing approver role, and of locking out users or API clients. If `saysLocked` is false, the caller shows the lockout warning. */
export function Consequences({ outlook, saysLocked = true }: { outlook: Known; saysLocked?: boolean }) {
  const { t } = useTranslation();
  const { about: rules, administrators, coverageWarnings, programs } = outlook;
  const needed = strictest(rules);
  if (needed === 0) return null;
  const isLocked = saysLocked && administrators.length <= needed;
  const isShort = linesOf(rules).some(line => hasTooFewApprovers(line, approversOf(line, rules, outlook)));
  return (
    <>
      {rules.some(rule => !roleOf(rule)) && (
        <p className="warn">
          {t(
            'Without an approver role, every user with write access can approve, including the accounts of applications. Assign a role to your reviewers, and name it in the rule.',
          )}
        </p>
      )}
      {isLocked && (
        <p className="warn">
          {t(
            'Relaxing this rule later requires {{needed}} administrators. Current administrators: {{names}}. To add one, assign the role ROLE_ADMIN to a user.',
            { needed: needed + 1, names: truncatedList(administrators) },
          )}
        </p>
      )}
      {saysLocked && (isLocked || isShort) && (
        <div>
          <Link to="/access" className="button">
            {t('Open users and roles')}
          </Link>
        </div>
      )}
      {/* The other server warnings are shown above, next to their rules. */}
      {coverageWarnings.map(one => (
        <p key={one} className="warn">
          {sentence(localizeMessage(one))}
        </p>
      ))}
      {Object.keys(programs).length > 0 && (
        <p className="warn">
          {t('These API clients published in the last 30 days and would be rejected:')}{' '}
          {truncatedList(Object.keys(programs))}
        </p>
      )}
    </>
  );
}
