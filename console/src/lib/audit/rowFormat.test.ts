import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { AuditRow } from '../../api/auditTypes';
import { ACTION_LABELS, actionLabelOf, notesOf, targetOf } from './rowFormat';

type Subject = AuditRow['subject'];

const CONFIG: Subject = {
  kind: 'config',
  type: 'config',
  namespaceId: 'prod',
  groupName: 'a:b',
  name: 'x (1).yaml',
  notes: [],
};

/** The label and the notes of a row, in English. */
function describe(action: string, subject: Partial<Subject>, rules?: AuditRow['rules']): string[] {
  const row = { action, rules, subject: { ...CONFIG, ...subject } };
  const notes = notesOf(row, ms => new Date(ms).toISOString()).map(([text, values = {}]) =>
    text.replace(/{{(\w+)}}/g, (_, name: string) => String(values[name])),
  );
  return [actionLabelOf(row), ...notes];
}

test('an activity row links to its target, and only a stable version has a diff', () => {
  const of = (action: string, subject: Partial<Subject>) => targetOf({ action, subject: { ...CONFIG, ...subject } });
  expect(of('config.publish', {})).toMatchObject({
    path: '/config/prod/a%3Ab/x%20(1).yaml',
    config: { namespaceId: 'prod', groupName: 'a:b', dataId: 'x (1).yaml' },
  });
  expect(of('config.publish', { notes: [{ type: 'grayVersion', name: 'beta' }] }).config).toBeUndefined();
  expect(of('secret.set', { type: 'secret' }).path).toBe('/secrets?namespaceId=prod');
  expect(of('permission.grant', { type: 'role', name: 'my team' }).path).toBe('/access/roles?role=my%20team');
  expect(of('user.delete', { type: 'user' }).path).toBeUndefined();
});

test('a change of approval rules lists the new ones', () => {
  const rules = [
    { groupName: '', dataId: '*.yaml', approvals: 2, approverRole: 'ops' },
    { groupName: 'shop', dataId: '', approvals: 1 },
  ];
  expect(describe('approvals.set', {}, rules)).toEqual([
    'Approval rules changed',
    '*/*.yaml (approvals: 2, role: ops)',
    'shop/* (approvals: 1)',
  ]);
  expect(describe('approvals.set', {}, [])).toEqual(['Approval rules changed', 'changes need no approval']);
});

test('proposals lead to their page, whatever they change', () => {
  const of = (subject: Partial<Subject>) =>
    targetOf({
      action: 'proposal.open',
      subject: { ...CONFIG, kind: 'proposal', notes: [{ type: 'proposal', id: 3 }], ...subject },
    });
  expect(of({ type: 'namespace', name: 'prod' })).toMatchObject({ isNamespace: true, path: '/proposals/3' });
  expect(of({ type: 'aiEntry', name: 'greeting' })).toMatchObject({ name: 'greeting', path: '/proposals/3' });
  expect(of({ groupName: 'mcp-server' })).toMatchObject({ name: 'MCP server', path: '/proposals/3' });
});

test('the notes of a row make its label more specific, or follow it', () => {
  const instance = { type: 'instance', address: '10.0.0.1:80', cluster: 'DEFAULT' } as const;
  expect(
    describe('instance.update', {
      notes: [instance, { type: 'more', count: 3 }, { type: 'takenOffline', untilMs: 0 }],
    }),
  ).toEqual(['Instance taken offline', '10.0.0.1:80', 'and 3 more', 'until 1970-01-01T00:00:00.000Z']);
  expect(
    describe('instance.update', {
      notes: [{ ...instance, cluster: 'a' }, { type: 'broughtOnline' }, { type: 'weight', weight: 0.5 }],
    }),
  ).toEqual(['Instance changed', '10.0.0.1:80:a', 'brought online', 'weight 0.5']);
  expect(describe('config.remove', { notes: [{ type: 'grayVersion', name: 'tag_x' }] })).toEqual([
    'Gray release ended',
    'gray release for x',
  ]);
  expect(describe('logins.require', { notes: [{ type: 'authentication', isRequired: true }] })).toEqual([
    'Client authentication enabled',
  ]);
  expect(describe('switch.set', { kind: 'quota', notes: [{ type: 'quota', configs: 7 }] })).toEqual([
    'Quota changed',
    'at most 7 configs',
  ]);
  expect(
    describe('skill.change', { kind: 'skill', notes: [{ type: 'aiVersion', version: '1.0.0', state: 'offline' }] }),
  ).toEqual(['Skill version taken offline']);
});

test('every server action has a label', () => {
  const source = readFileSync('../crates/domain/src/kinds/audit_action.rs', 'utf8');
  const actions = [...source.matchAll(/"([a-z]+\.[a-z]+)"/g)].map(found => found[1]!);
  expect(actions.length).toBeGreaterThan(20);
  expect([...new Set(actions)].filter(action => !(action in ACTION_LABELS))).toEqual([]);
});
