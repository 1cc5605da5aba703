import { expect, test } from 'vitest';
import { AI_RULE_GROUPS, areSameRules, linesOf, rulesOf } from './approvalRules';

const rule = (groupName: string, approvals: number, dataId = '', approverRole = '') => ({
  groupName,
  dataId,
  approvals,
  approverRole,
});

test('AI group rules collapse into one row and survive a round trip', () => {
  const whole = [rule('', 2), rule('shop', 1, '*.yaml'), ...AI_RULE_GROUPS.map(group => rule(group, 1))];
  expect(linesOf(whole).map(one => !!one.isAi)).toEqual([false, false, true]);
  for (const rules of [whole, whole.slice(0, -1), [...whole.slice(0, -1), rule('skill', 3)]])
    expect(rulesOf(linesOf(rules))).toEqual(rules);
});

test('AI group rules collapse only if they name the same role', () => {
  const reviewed = AI_RULE_GROUPS.map(group => rule(group, 1, '', 'reviewers'));
  expect(linesOf(reviewed)).toEqual([{ ...rule('', 1, '', 'reviewers'), isAi: true }]);
  const mixed = reviewed.with(0, rule(AI_RULE_GROUPS[0]!, 1));
  expect(rulesOf(linesOf(mixed))).toEqual(mixed);
});

test('rules are the same in any order, but not with another role or count', () => {
  const stored = [{ groupName: '', dataId: '', approvals: 2 }, rule('shop', 1, '', 'dba')];
  expect(areSameRules(stored, [rule('shop', 1, '', 'dba'), rule('', 2)])).toBe(true);
  expect(areSameRules(stored, [rule('', 2), rule('shop', 1)])).toBe(false);
  expect(areSameRules(stored, [rule('', 1), rule('shop', 1, '', 'dba')])).toBe(false);
});

test('the role * is sent as entered, and means no role', () => {
  const open = [rule('', 1, '', '*')];
  expect(rulesOf(linesOf(open))).toEqual(open);
  expect(areSameRules(open, [rule('', 1)])).toBe(true);
});
