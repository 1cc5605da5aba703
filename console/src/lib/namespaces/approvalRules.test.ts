import { expect, test } from 'vitest';
import { AI_RULE_GROUPS, linesOf, relaxesRules, rulesOf } from './approvalRules';

const rule = (groupName: string, approvals: number, dataId = '') => ({ groupName, dataId, approvals });

test('AI group rules collapse into one row and survive a round trip', () => {
  const whole = [rule('', 2), rule('shop', 1, '*.yaml'), ...AI_RULE_GROUPS.map(group => rule(group, 1))];
  expect(linesOf(whole).map(one => !!one.isAi)).toEqual([false, false, true]);
  for (const rules of [whole, whole.slice(0, -1), [...whole.slice(0, -1), rule('skill', 3)]])
    expect(rulesOf(linesOf(rules))).toEqual(rules);
});

test('removing, narrowing or weakening a rule lowers it', () => {
  const lowered = [[], [rule('', 1)], [rule('shop', 2)], [rule('', 2), rule('shop', 1)], [rule('', 3)]].map(wanted =>
    relaxesRules([rule('', 2)], wanted),
  );
  expect(lowered).toEqual([true, true, true, false, false]);
});
