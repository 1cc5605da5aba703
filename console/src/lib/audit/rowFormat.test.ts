import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ACTION_LABELS, actionLabelOf, notesOf, targetOf } from './rowFormat';

test('an activity row links to its target', () => {
  expect(targetOf({ action: 'config.publish', target: 'prod:a:b:config/shop:x.yaml' })).toEqual({
    name: 'shop:x.yaml',
    more: '',
    namespaceId: 'prod',
    groupName: 'a:b',
    path: '/config/prod/a%3Ab/shop%3Ax.yaml',
    config: { namespaceId: 'prod', groupName: 'a:b', dataId: 'shop:x.yaml' },
  });
  const gray = targetOf({ action: 'config.publish', target: 'public:g:config/a variant beta' });
  expect([gray.name, gray.more, gray.config]).toEqual(['a', 'variant beta', undefined]);
  expect(targetOf({ action: 'service.update', target: 'public:core:naming/pay' }).path).toBe(
    '/service/public/core/pay',
  );
  expect(targetOf({ action: 'service.create', target: 'public:core:naming/a b' }).name).toBe('a b');
  expect(
    targetOf({ action: 'instance.update', target: 'public:core:naming/a b 10.0.0.1:80 and 3 more' }),
  ).toMatchObject({ name: 'a b', more: '10.0.0.1:80 and 3 more' });
  expect(targetOf({ action: 'user.password', target: 'li wei (logins stay valid)' }).name).toBe('li wei');
  expect(targetOf({ action: 'permission.grant', target: 'readers prod:*:config/* r' })).toMatchObject({
    name: 'readers',
    path: '/access/roles?role=readers',
  });
  expect(targetOf({ action: 'role.bind', target: 'payments-dev li wei' })).toMatchObject({
    name: 'li wei',
    notes: [['payments-dev']],
  });
  expect(targetOf({ action: 'prompt.change', target: 'prod:*:ai/greeting' })).toMatchObject({
    name: 'greeting',
    namespaceId: 'prod',
    path: '/ai/prompts?namespaceId=prod',
  });
  expect(targetOf({ action: 'webhook.remove', target: 'Chat' })).toMatchObject({ name: 'Chat', path: '/webhooks' });
});

test('an activity row describes an instance or gray release event', () => {
  const of = (action: string, target: string) => {
    const notes = notesOf(targetOf({ action, target }), ms => new Date(ms).toISOString());
    return [
      actionLabelOf({ action, target }),
      ...notes.map(([text, values]) => text.replace(/{{(\w+)}}/g, (_, name: string) => String(values![name]))),
    ];
  };
  const pay = 'public:core:naming/pay';
  expect(of('instance.update', `${pay} 10.0.0.1:80:DEFAULT (taken out)`)).toEqual([
    'Instance taken offline',
    '10.0.0.1:80',
  ]);
  expect(of('instance.update', `${pay} 10.0.0.1:80:a and 3 more (taken out until 2026-12-24 15:00:00 UTC)`)).toEqual([
    'Instance taken offline',
    '10.0.0.1:80:a',
    'and 3 more',
    'until 2026-12-24T15:00:00.000Z',
  ]);
  expect(of('instance.update', `${pay} 10.0.0.1:80:DEFAULT (put back)`)).toEqual([
    'Instance brought online',
    '10.0.0.1:80',
  ]);
  expect(of('instance.update', `${pay} 10.0.0.1:80:DEFAULT (taken out, weight 0.5, metadata)`)).toEqual([
    'Instance changed',
    '10.0.0.1:80',
    'taken offline',
    'weight 0.5',
    'metadata',
  ]);
  // Rows of earlier versions.
  expect(of('instance.update', `${pay} 10.0.0.1:80:DEFAULT`)).toEqual(['Instance changed', '10.0.0.1:80']);
  expect(of('config.publish', 'public:g:config/a variant beta')).toEqual([
    'Gray version published',
    'gray release by IP address',
  ]);
  expect(of('config.remove', 'public:g:config/a variant tag_x')).toEqual(['Gray release ended', 'gray release for x']);
  expect(of('config.remove', 'public:g:config/a')).toEqual(['Config deleted']);
  expect(of('permission.revoke', 'readers prod:*:config/* rw')).toEqual([
    'Permission revoked',
    'prod:*:config/*',
    'read and write',
  ]);
  expect(of('logins.require', 'true')).toEqual(['Client authentication enabled']);
  expect(of('token.create', 'ci deployers')).toEqual(['Token created', 'deployers']);
  expect(of('cluster.update', `${pay} cluster east`)).toEqual(['Health check changed', 'cluster east']);
  expect(of('user.password', 'li wei (logins stay valid)')).toEqual(['Password changed', 'existing sessions kept']);
});

test('settings are shown as descriptions, not raw values', () => {
  const of = (kind: string, target: string) => {
    const row = { action: 'switch.set', kind, target };
    const notes = notesOf(targetOf(row), String).map(([text, values]) =>
      text.replace(/{{(\w+)}}/g, (_, name: string) => String(values![name])),
    );
    return [targetOf(row).name, actionLabelOf(row), ...notes];
  };
  expect(of('syntaxRule', 'syntax:prod={"mode":"refuse","patterns":[]}')).toEqual([
    'prod',
    'Syntax check changed',
    'syntax errors are rejected',
  ]);
  expect(of('syntaxRule', 'syntax:prod=...')).toEqual(['prod', 'Syntax check changed']);
  expect(of('syntaxRule', 'syntax:prod=')).toEqual(['prod', 'Syntax check changed', 'reset to default']);
  expect(of('quota', 'quota:group:a:b={"quota":7}')).toEqual(['a:b', 'Quota changed', 'at most 7 configs']);
  expect(of('switch', 'pushEnabled=false')).toEqual(['pushEnabled', 'Server switch changed', 'set to false']);
});

test('proposals lead to their page, whatever they change', () => {
  const of = (target: string) => targetOf({ action: 'proposal.open', kind: 'proposal', target });
  expect(of('prod proposal 3')).toMatchObject({ name: 'prod', isNamespace: true, path: '/proposals/3' });
  expect(of('prod:*:ai/greeting proposal 4')).toMatchObject({ name: 'greeting', path: '/proposals/4' });
  expect(of('prod:mcp-server:config/0f3a-1.0.0-mcp-server.json proposal 5 and 2 more')).toMatchObject({
    name: 'MCP server',
    path: '/proposals/5',
  });
});

test('a secret links to the secrets of its namespace', () => {
  expect(targetOf({ action: 'secret.delete', target: 'prod:*:secret/db' })).toMatchObject({
    name: 'db',
    namespaceId: 'prod',
    path: '/secrets?namespaceId=prod',
  });
  expect(targetOf({ action: 'secret.set', target: 'prod:*:secret/db version 2' })).toMatchObject({
    name: 'db',
    notes: [['Version {{version}}', { version: '2' }]],
  });
  expect(targetOf({ action: 'secret.export', target: 'prod:*:secret/db in shop/app.yaml' })).toMatchObject({
    name: 'db',
    notes: [['shop/app.yaml']],
  });
});

test('every server action has a label', () => {
  const source = readFileSync('../crates/domain/src/kinds/audit_action.rs', 'utf8');
  const actions = [...source.matchAll(/"([a-z]+\.[a-z]+)"/g)].map(found => found[1]!);
  expect(actions.length).toBeGreaterThan(20);
  expect([...new Set(actions)].filter(action => !(action in ACTION_LABELS))).toEqual([]);
});
