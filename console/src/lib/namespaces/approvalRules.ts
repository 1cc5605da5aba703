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

const isOfAi = (rule: Rule): boolean => rule.dataId === '' && AI_RULE_GROUPS.includes(rule.groupName);

export function linesOf(rules: readonly Rule[]): Line[] {
  const own = rules
    .filter(one => one.approvals > 0)
    .map(({ groupName, dataId, approvals }) => ({ groupName, dataId, approvals }));
  const ofAi = own.filter(isOfAi);
  const isWhole =
    AI_RULE_GROUPS.every(group => ofAi.some(one => one.groupName === group)) &&
    ofAi.every(one => one.approvals === ofAi[0]!.approvals);
  return isWhole
    ? [...own.filter(one => !isOfAi(one)), { groupName: '', dataId: '', approvals: ofAi[0]!.approvals, isAi: true }]
    : own;
}

/** If two lines cover the same configs, the stricter one applies. */
export function rulesOf(lines: readonly Line[]): Rule[] {
  const rules = new Map<string, Rule>();
  for (const { groupName, dataId, approvals, isAi } of lines) {
    for (const group of isAi ? AI_RULE_GROUPS : [groupName.trim()]) {
      const key = JSON.stringify([group, dataId.trim()]);
      if (approvals > (rules.get(key)?.approvals ?? 0))
        rules.set(key, { groupName: group, dataId: dataId.trim(), approvals });
    }
  }
  return [...rules.values()];
}

export const strictest = (rules: readonly Rule[]): number => Math.max(0, ...rules.map(one => one.approvals));

export const isForAll = ({ groupName, dataId, isAi }: Line): boolean =>
  !isAi && /^\**$/.test(groupName.trim() + dataId.trim());

/** Whether any current rule is removed or relaxed, which requires approval. Mirrors the server's check. */
export const relaxesRules = (present: readonly Rule[], wanted: readonly Rule[]): boolean =>
  present.some(
    one =>
      one.approvals > 0 &&
      !wanted.some(
        other => other.groupName === one.groupName && other.dataId === one.dataId && other.approvals >= one.approvals,
      ),
  );

/** A preview of the effects of approval rules. Only available to administrators. */
export type RulesPreview = Required<Schemas['ApprovalRulesView']>;

/** Previews the given rules, or else the present ones. The lists are empty unless the user is an administrator. */
export async function fetchRulesPreview(namespaceId: string, rules?: readonly Rule[]): Promise<RulesPreview> {
  const view = await get(APPROVALS, { namespaceId, rules: rules && JSON.stringify(rules) });
  const { administrators = [], approvers = [], leftOpen = [], unmatchedRules = [] } = view;
  const { warnings = [], coverageWarnings = [] } = view;
  return { ...view, administrators, approvers, leftOpen, unmatchedRules, warnings, coverageWarnings };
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
