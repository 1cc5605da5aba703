// Rules for approvals as people set them. The server has one for each group of the AI registry; here these are one line.

import type { Rule } from './proposals';

export const APPROVALS = 'v3/console/rnacos/approvals';

/** A rule covers MCP servers, agents, prompts and skills only if it names these groups. */
export const AI_RULE_GROUPS = ['mcp-server-versions', 'mcp-server', 'mcp-tools', 'mcp-resources', 'agent', 'agent-version', 'prompt', 'skill'];

export interface Line extends Rule {
  /** It represents a rule for each of `AI_RULE_GROUPS`. */
  isAi?: boolean;
}

const isOfAi = (rule: Rule): boolean => rule.dataId === '' && AI_RULE_GROUPS.includes(rule.groupName);

export function linesOf(rules: readonly Rule[]): Line[] {
  const own = rules.filter(one => one.approvals > 0).map(({ groupName, dataId, approvals }) => ({ groupName, dataId, approvals }));
  const ofAi = own.filter(isOfAi);
  const isWhole = AI_RULE_GROUPS.every(group => ofAi.some(one => one.groupName === group)) && ofAi.every(one => one.approvals === ofAi[0]!.approvals);
  return isWhole ? [...own.filter(one => !isOfAi(one)), { groupName: '', dataId: '', approvals: ofAi[0]!.approvals, isAi: true }] : own;
}

/** Of two lines for the same configs, the stricter one counts. */
export function rulesOf(lines: readonly Line[]): Rule[] {
  const rules = new Map<string, Rule>();
  for (const { groupName, dataId, approvals, isAi } of lines) {
    for (const group of isAi ? AI_RULE_GROUPS : [groupName.trim()]) {
      const key = JSON.stringify([group, dataId.trim()]);
      if (approvals > (rules.get(key)?.approvals ?? 0)) rules.set(key, { groupName: group, dataId: dataId.trim(), approvals });
    }
  }
  return [...rules.values()];
}

export const strictest = (rules: readonly Rule[]): number => Math.max(0, ...rules.map(one => one.approvals));

export const isForAll = ({ groupName, dataId, isAi }: Line): boolean => !isAi && /^\**$/.test(groupName.trim() + dataId.trim());

/** Whether others must approve these rules, as the server decides it: each present rule must stay, and ask for no less. */
export const lowers = (present: readonly Rule[], wanted: readonly Rule[]): boolean =>
  present.some(one => one.approvals > 0 && !wanted.some(other => other.groupName === one.groupName && other.dataId === one.dataId && other.approvals >= one.approvals));

/** Who can approve changes in a namespace. Only administrators get this. */
export interface Outlook {
  /** The present ones. */
  rules: Rule[];
  /** For each rule that was asked about, the first 100 users who may write all that it covers. */
  approvers: string[][];
  administrators: string[];
  /** Groups that a rule must name, and none does. */
  leftOpen: string[];
  warnings: string[];
  /** Those that have published by themselves within 30 days. */
  programs: Record<string, number>;
}

/** Who could approve what a line covers. `rules` are those that the outlook is about. */
export function approversOf(line: Line, rules: readonly Rule[], outlook: Outlook): string[] {
  const lists = rulesOf([line]).map(one => outlook.approvers[rules.findIndex(other => other.groupName === one.groupName && other.dataId === one.dataId)] ?? []);
  return lists.reduce((all, list) => all.filter(name => list.includes(name)), lists[0] ?? []);
}
