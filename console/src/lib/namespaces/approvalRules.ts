// Approval rules as edited in the console. The server has one rule per AI registry group; the console shows them as one line.

import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { Rule } from '../proposals/proposalStatus';

export const APPROVALS = 'v3/console/rnacos/approvals';

/** A rule covers MCP servers, agents, prompts and skills only if it names these groups. */
export const AI_RULE_GROUPS = [
  'mcp-server-versions',
  'mcp-server',
  'mcp-tools',
  'mcp-resources',
  'agent',
  'agent-version',
  'prompt',
  'skill',
];

export interface Line extends Rule {
  /** It represents a rule for each of `AI_RULE_GROUPS`. */
  isAi?: boolean;
}

/** In a request, this approver role lets every user with write permission approve. */
export const ANY_ROLE = '*';

const enteredRoleOf = (rule: Rule): string => rule.approverRole?.trim() ?? '';

/** The role that approvers need; empty if write permission is enough. */
export const roleOf = (rule: Rule): string => (enteredRoleOf(rule) === ANY_ROLE ? '' : enteredRoleOf(rule));

const isOfAi = (rule: Rule): boolean => rule.dataId === '' && AI_RULE_GROUPS.includes(rule.groupName);

export function linesOf(rules: readonly Rule[]): Line[] {
  const own = rules
    .filter(one => one.approvals > 0)
    .map(({ groupName, dataId, approvals, approverRole }) => ({ groupName, dataId, approvals, approverRole }));
  const ofAi = own.filter(isOfAi);
  const isWhole =
    AI_RULE_GROUPS.every(group => ofAi.some(one => one.groupName === group)) &&
    ofAi.every(one => one.approvals === ofAi[0]!.approvals && roleOf(one) === roleOf(ofAi[0]!));
  return isWhole ? [...own.filter(one => !isOfAi(one)), { ...ofAi[0]!, groupName: '', isAi: true }] : own;
}

/**
 * If two lines cover the same configs, the stricter one applies. The role is always sent, because the server keeps the stored one
 * otherwise.
 */
export function rulesOf(lines: readonly Line[]): Rule[] {
  const rules = new Map<string, Rule>();
  for (const line of lines) {
    const { approvals } = line;
    const dataId = line.dataId.trim();
    const approverRole = enteredRoleOf(line);
    for (const groupName of line.isAi ? AI_RULE_GROUPS : [line.groupName.trim()]) {
      const key = JSON.stringify([groupName, dataId, approverRole]);
      if (approvals > (rules.get(key)?.approvals ?? 0)) rules.set(key, { groupName, dataId, approvals, approverRole });
    }
  }
  return [...rules.values()];
}

export const strictest = (rules: readonly Rule[]): number => Math.max(0, ...rules.map(one => one.approvals));

export const isForAll = ({ groupName, dataId, isAi }: Line): boolean =>
  !isAi && /^\**$/.test(groupName.trim() + dataId.trim());

const fingerprintOf = (rules: readonly Rule[]): string =>
  rulesOf(rules)
    .map(rule => JSON.stringify({ ...rule, approverRole: roleOf(rule) }))
    .sort()
    .join();

export const areSameRules = (one: readonly Rule[], other: readonly Rule[]): boolean =>
  fingerprintOf(one) === fingerprintOf(other);

/** A preview of the effects of approval rules. Most of it is only available to administrators. */
export type RulesPreview = Required<Schemas['ApprovalRulesView']>;

/** Previews the given rules, or else the present ones. The lists are empty unless the user is an administrator. */
export async function fetchRulesPreview(namespaceId: string, rules?: readonly Rule[]): Promise<RulesPreview> {
  const view = await get(APPROVALS, { namespaceId, rules: rules && JSON.stringify(rules) });
  const { administrators = [], approvers = [], leftOpen = [], unmatchedRules = [] } = view;
  const { warnings = [], coverageWarnings = [], emergencyUsers = [] } = view;
  return { ...view, administrators, approvers, leftOpen, unmatchedRules, warnings, coverageWarnings, emergencyUsers };
}

/** The eligible approvers for a line. `rules` are the previewed rules. */
export function approversOf(line: Line, rules: readonly Rule[], outlook: RulesPreview): string[] {
  const lists = rulesOf([line]).map(
    one =>
      outlook.approvers[rules.findIndex(other => other.groupName === one.groupName && other.dataId === one.dataId)] ??
      [],
  );
  return lists.reduce((all, list) => all.filter(name => list.includes(name)), lists[0] ?? []);
}
