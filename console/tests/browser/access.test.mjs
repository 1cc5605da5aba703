// Users, what they may do, tokens, and whether applications need a login.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  PASSWORD,
  confirm,
  go,
  isAccessible,
  login,
  makeNode,
  openPage,
  setUp,
  shoot,
  until,
  visit,
} from './server.mjs';

const at = setUp();

/** Entries of a list of the API, each as a line. */
const listed = async (what, ...fields) => {
  const { pageItems } = await at.server.ask('GET', `/v3/auth/${what}/list`, { pageNo: 1, pageSize: 100 });
  return pageItems.map(one => fields.map(field => one[field]).join(' '));
};

const canLogIn = async (username, password) =>
  (await at.server.call('POST', '/v3/auth/user/login', { username, password }, { 'X-Rnacos-Console': '1' })).status ===
  200;

test('permissions are granted, displayed and enforced', async () => {
  await at.server.publish('both.yaml', 'a: 1', { groupName: 'g', type: 'yaml' });
  await at.server.publish('shop.yaml', 'a: 1');
  const { page, wrong } = await visit(at, 'access');
  await page.getByRole('button', { name: 'New user' }).click();
  await page.getByRole('dialog').getByLabel('Username').fill('ann');
  await page.getByRole('textbox', { name: 'Password' }).fill(PASSWORD);
  await page.getByLabel('Later').check();
  await confirm(page, 'Create');
  await page.getByText('ann', { exact: true }).waitFor();
  await page.getByRole('link', { name: 'Roles' }).click();
  await page.getByRole('button', { name: 'Assign a role' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(/^Role/).fill('readers');
  await dialog.getByLabel(/^User/).fill('ann');
  await confirm(page, 'Assign');
  await page.getByText('Assigned role readers to ann.').waitFor();
  await page.getByRole('rowheader', { name: 'readers' }).waitFor();
  await page
    .getByRole('row', { name: /^readers/ })
    .getByRole('button', { name: 'Add a permission…' })
    .click();
  assert.equal(await dialog.getByLabel('Namespace').inputValue(), '', 'no namespace is preselected');
  await dialog.getByLabel('Namespace').selectOption('*');
  await dialog.getByLabel('Group').fill('g');
  await confirm(page, 'Add permission');
  await page.getByText('Added the permission to role readers.').waitFor();
  await page.getByText('*:g:*').waitFor();
  assert.deepEqual(await listed('permission', 'role', 'resource', 'action'), ['readers *:g:* r']);
  await go(page, 'access/effective?user=ann&kind=config&namespaceId=public&group=g&name=both.yaml');
  await page.getByText('Can read').waitFor();
  await page.getByText('Cannot write').waitFor();
  await shoot(page, 'effective');

  const ann = await openPage(at.browser, at.server.address);
  await ann.page.goto(`${at.server.address}/nacos/#/configs`);
  await login(ann.page, 'ann');
  await ann.page.getByRole('link', { name: 'both.yaml' }).waitFor();
  assert.equal(await ann.page.getByRole('link', { name: 'shop.yaml' }).count(), 0);
  await ann.page.getByRole('link', { name: 'both.yaml' }).click();
  await ann.page.getByText('You have read-only access to this config.').waitFor();
  await ann.page.getByLabel('Content of both.yaml').click();
  await ann.page.keyboard.type('x');
  assert.equal(await ann.page.getByText('xa: 1').count(), 0);
  assert.equal(await ann.page.getByRole('button', { name: 'Publish' }).count(), 0);
  await go(ann.page, 'cluster');
  await ann.page.getByText('Access denied').first().waitFor();
  assert.equal(await ann.page.getByText('Add a node').count(), 0);
  await shoot(ann.page, 'refused');
  for (const path of ['access', 'clients/limits', 'access/roles', 'webhooks', 'access/tokens', 'backups']) {
    await go(ann.page, path);
    await ann.page.reload();
    await ann.page.getByText('Access denied').waitFor();
    assert.deepEqual(await ann.page.locator('main .button').allInnerTexts(), ['Retry'], path);
  }
  assert.equal(await ann.page.getByRole('checkbox').count(), 0);

  // What was given is taken away again.
  await go(page, 'access/roles');
  await page.getByRole('row', { name: /^readers.*\*:g:\*/ }).waitFor();
  await shoot(page, 'roles');
  await page.getByRole('button', { name: 'Remove…' }).click();
  await page
    .getByRole('dialog')
    .getByText('Applications are not affected until client authentication is enabled.')
    .waitFor();
  await confirm(page, 'Remove');
  await page.getByText('*:g:*').waitFor({ state: 'detached' });
  assert.deepEqual(await listed('permission', 'role'), []);
  const given = page.getByRole('row').filter({ hasText: 'readers' });
  await given.getByRole('button', { name: 'Revoke' }).click();
  await given.waitFor({ state: 'detached' });
  assert.ok(!(await listed('role', 'role')).includes('readers'));
  await page.getByRole('button', { name: 'Undo' }).click();
  await given.waitFor();
  await given.getByRole('button', { name: 'Revoke' }).click();
  await given.waitFor({ state: 'detached' });
  assert.deepEqual([...wrong, ...ann.wrong], []);
});

test('a user gets another password and is deleted', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'bob', password: PASSWORD });
  const { page, wrong } = await visit(at, 'access?username=bob');
  const row = page.getByRole('row').filter({ hasText: 'bob' });
  await row.getByRole('button', { name: 'Reset password…' }).click();
  const field = page.getByRole('textbox', { name: 'Password' });
  await field.fill('password');
  await page.getByRole('button', { name: 'Change password' }).click();
  await page.getByRole('alert').waitFor();
  await field.fill('battery staple');
  await confirm(page, 'Change password');
  assert.deepEqual([await canLogIn('bob', PASSWORD), await canLogIn('bob', 'battery staple')], [false, true]);

  await row.getByRole('button', { name: 'Delete…' }).click();
  await confirm(page, 'Delete bob');
  await page.getByText('No matching users').waitFor();
  assert.ok(!(await listed('user', 'username')).includes('bob'));
  assert.deepEqual(wrong, []);
});

test('people change their own password, and stay logged in', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'eve', password: PASSWORD });
  const { page, wrong } = await openPage(at.browser, at.server.address);
  await page.goto(`${at.server.address}/nacos/#/settings`);
  await login(page, 'eve');
  await page.getByRole('button', { name: 'Change your password…' }).click();
  await page.getByLabel('Current password').fill('not this one');
  await page.getByLabel('New password').fill('battery staple');
  await page.getByLabel('Confirm password').fill('battery staple');
  await page.getByRole('button', { name: 'Change password' }).click();
  await page.getByRole('dialog').getByRole('alert').waitFor();
  await page.getByLabel('Current password').fill(PASSWORD);
  await confirm(page, 'Change password');
  await page.getByText('Changed your password.').waitFor();
  await page.reload();
  await page.getByRole('heading', { name: 'Settings' }).waitFor();
  assert.equal(await canLogIn('eve', 'battery staple'), true);
  assert.equal(await canLogIn('eve', PASSWORD), false);
  assert.deepEqual(wrong, []);
});

test('a token is created, used and revoked', async () => {
  const { page, wrong } = await visit(at, 'access/tokens');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New token' }).click();
  await dialog.getByRole('textbox', { name: /^Name/ }).fill('jenkins');
  await dialog.getByLabel(/^Namespace/).selectOption('public');
  await dialog.getByLabel('Access level').selectOption('rw');
  await dialog.getByLabel('Valid for (days)').fill('7');
  await dialog.getByRole('button', { name: 'Create token' }).click();
  const token = await page.getByRole('dialog', { name: 'Copy the token now' }).locator('code').innerText();
  await shoot(page, 'token');
  // A click beside the dialog does not lose the token.
  await page.mouse.click(5, 5);
  await confirm(page, 'Done');
  const asked = async () =>
    (
      await at.server.call(
        'GET',
        '/v3/console/cs/config/list',
        { pageNo: 1, pageSize: 1, namespaceId: 'public' },
        { accessToken: token },
      )
    ).status;
  assert.equal(await asked(), 200);
  assert.deepEqual(await listed('permission', 'role', 'resource', 'action'), ['public-write public:*:* rw']);
  assert.ok(!(await listed('role', 'role')).includes('public-write'), 'the administrator does not keep the role');
  await page.getByRole('row').filter({ hasText: 'jenkins' }).getByRole('button', { name: 'Revoke…' }).click();
  await confirm(page, 'Revoke');
  await page.getByText('No tokens yet').waitFor();
  assert.equal(await asked(), 403);
  assert.deepEqual(wrong, []);
});

test('client authentication is enabled and disabled', async () => {
  await at.server.publish('open.txt', 'hello');
  assert.equal(await at.server.read('open.txt'), 'hello');
  const { page, wrong } = await visit(at, 'access/refused');
  const dialog = page.getByRole('dialog');
  // The read above is on the list.
  await page.getByRole('row').filter({ hasText: '127.0.0.1' }).first().waitFor();
  await shoot(page, 'who-is-refused');
  await page.getByRole('button', { name: 'Enable authentication…' }).click();
  await dialog.getByRole('button', { name: 'Enable authentication' }).click();
  await dialog.getByRole('alert').waitFor();
  assert.equal(await at.server.read('open.txt'), 'hello');
  await dialog.getByLabel('Also reject the clients on this list').check();
  await confirm(page, 'Enable authentication');
  await page.getByText('Client authentication is enabled.').waitFor();
  assert.notEqual(await at.server.read('open.txt'), 'hello');
  await page.getByRole('button', { name: 'Disable authentication…' }).click();
  await confirm(page, 'Disable authentication');
  await page.getByText('Anyone who can reach this server can read and change configs without logging in.').waitFor();
  assert.equal(await at.server.read('open.txt'), 'hello');
  assert.deepEqual(wrong, []);
});

test('client authentication is enabled again, although its only listed client was rejected before', async () => {
  const node = await makeNode(at.folder, { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD });
  at.nodes.push(node);
  await node.start();
  await until('the administrator can log in', async () => {
    const { status } = await node.call('POST', '/nacos/v1/auth/login', { username: 'nacos', password: PASSWORD });
    return status === 200;
  });
  await node.ask('PUT', '/v3/console/rnacos/access/required', { required: true });
  await node.read('closed.txt');
  await node.ask('PUT', '/v3/console/rnacos/access/required', { required: false });

  const { page, wrong } = await visit({ ...at, server: node }, 'access/refused');
  await page.getByRole('rowheader', { name: '127.0.0.1' }).waitFor();
  await page.getByRole('button', { name: 'Enable authentication…' }).click();
  await page.getByLabel('Also reject the clients on this list').check();
  await confirm(page, 'Enable authentication');
  await page.getByText('Client authentication is enabled.').waitFor();
  assert.deepEqual(wrong, []);
  await page.context().close();
  await node.end('SIGKILL');
});

test('assigning a role to several users reports each result', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'carol', password: PASSWORD });
  const { page, wrong } = await visit(at, 'access/roles');
  await page.getByRole('button', { name: 'Assign a role' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(/^Role/).fill('night');
  await dialog.getByLabel(/^User/).fill('carol, nobody-here');
  await dialog.getByRole('button', { name: 'Assign' }).click();
  const told = dialog.getByRole('alert').getByRole('listitem');
  await told.first().waitFor();
  assert.match((await told.allInnerTexts()).join('\n'), /^carol: assigned\nnobody-here: (?!assigned).+$/);
  assert.ok((await listed('role', 'role', 'username')).includes('night carol'));
  assert.deepEqual(wrong, []);
});

test('a role is created by its first permission, for a user', async () => {
  for (const username of ['dora', 'emil'])
    await at.server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
  const { page, wrong } = await visit(at, 'access/roles');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Add a permission', exact: true }).click();
  await dialog.getByLabel(/^Role/).fill('painters');
  await dialog.getByLabel(/^First member of this role/).fill('dora');
  await dialog.getByLabel('Namespace').selectOption('*');
  await dialog.getByLabel('Group').fill('no group of AI');
  await dialog.getByLabel('Resource type').selectOption('ai');
  await shoot(page, 'new-role');
  await confirm(page, 'Add permission');
  await page.getByRole('row').filter({ hasText: 'painters' }).waitFor();
  assert.ok((await listed('role', 'role', 'username')).includes('painters dora'));
  assert.ok((await listed('permission', 'role', 'resource')).includes('painters *:*:ai/*'));
  await go(page, 'access?username=emil');
  await page.getByRole('button', { name: 'Grant access…' }).click();
  await dialog.getByLabel('By role').check();
  await dialog.getByLabel(/^Role/).fill('painters');
  await shoot(page, 'first-role');
  await confirm(page, 'Grant access');
  await page.getByRole('row').filter({ hasText: 'emil' }).getByText('painters').waitFor();
  assert.deepEqual(wrong, []);
});

test('a colleague gets read access to one namespace in one dialog', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'prod', namespaceName: 'Production' });
  // A role with the obvious name, which allows more.
  await at.server.ask('POST', '/v3/auth/role', { role: 'prod-read', username: 'nacos' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'prod-read', resource: '*:*:*', action: 'rw' });
  await at.server.ask('POST', '/v3/auth/user', { username: 'gus', password: PASSWORD });
  const { page, wrong } = await visit(at, 'access');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New user' }).click();
  await dialog.getByLabel('Username').fill('fay');
  await dialog.getByRole('textbox', { name: 'Password' }).fill(PASSWORD);
  await dialog.getByLabel(/^Namespace/).selectOption({ label: 'Production' });
  await isAccessible(page);
  await dialog.getByText(/^Client authentication is disabled/).waitFor();
  await shoot(page, 'new-user');
  await confirm(page, 'Create');
  await page.getByText('Granted fay read access to Production.').waitFor();
  await page.getByRole('row', { name: /^gus/ }).getByRole('button', { name: 'Grant access…' }).click();
  await dialog.getByLabel(/^Namespace/).selectOption({ label: 'Production' });
  await confirm(page, 'Grant access');
  await page.getByText('Granted gus read access to Production.').waitFor();
  assert.deepEqual((await listed('role', 'username', 'role')).filter(one => /^(fay|gus) /.test(one)).sort(), [
    'fay prod-read-2',
    'gus prod-read-2',
  ]);
  assert.deepEqual(
    (await listed('permission', 'role', 'resource', 'action')).filter(one => one.startsWith('prod-read-2')),
    ['prod-read-2 prod:*:* r'],
  );
  assert.deepEqual(wrong, []);
});

test('a grant revives no token, and says if the user can still write', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'test', namespaceName: 'test' });
  await at.server.addUser('hal', 'test:*:*');
  // A token whose role has neither users nor permissions.
  await at.server.ask('POST', '/v3/auth/role', { role: 'test-read', username: 'hal' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'test-read', resource: 'test:*:*', action: 'r' });
  await at.server.ask('POST', '/v3/console/rnacos/access/tokens', { name: 'old', role: 'test-read', days: 1 });
  await at.server.ask('DELETE', '/v3/auth/role', { role: 'test-read', username: 'hal' });
  await at.server.ask('DELETE', '/v3/auth/permission', { role: 'test-read', resource: 'test:*:*', action: 'r' });

  const { page, wrong } = await visit(at, 'access?username=hal');
  await page.getByRole('button', { name: 'Grant access…' }).click();
  await page
    .getByRole('dialog')
    .getByLabel(/^Namespace/)
    .selectOption('test');
  await confirm(page, 'Grant access');
  await page.getByText(/hal can still write there.*role-hal/).waitFor();
  const roles = await listed('permission', 'role');
  assert.deepEqual(
    roles.filter(role => role.startsWith('test-read')),
    ['test-read-2'],
  );
  assert.deepEqual(wrong, []);
});

test('the last administrator is not offered what the server refuses', async () => {
  const { page, wrong } = await visit(at, 'access');
  const row = page.getByRole('row', { name: /^nacos / });
  await row.getByText('The only administrator cannot be locked or deleted.').waitFor();
  assert.equal(await row.getByRole('button', { name: /Delete|Lock/ }).count(), 0);
  await go(page, 'access/roles?role=ROLE_ADMIN');
  await page.getByRole('button', { name: 'Revoke…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('nacos is the only administrator').waitFor();
  assert.equal(await dialog.getByRole('button', { name: 'Revoke' }).count(), 0);
  assert.deepEqual(wrong, []);
});

test('a second administrator can be created', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'deputy', password: PASSWORD });
  const { page, wrong } = await visit(at, 'access/roles?role=ROLE_ADMIN');
  await page.getByRole('button', { name: 'Add a user…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Administrators have all permissions.').waitFor();
  await dialog.getByLabel('User').fill('deputy');
  await confirm(page, 'Assign');
  await page.getByRole('link', { name: 'deputy' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a locked administrator is not offered for deletion, or as a contact', async () => {
  for (const username of ['retired', 'newcomer'])
    await at.server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
  await at.server.ask('POST', '/v3/console/rnacos/access/administrators', { username: 'retired' });
  await at.server.ask('PUT', '/v3/console/rnacos/access/users/lock', { username: 'retired', locked: true });

  const { page, wrong } = await visit(at, 'access?username=retired');
  await page.getByRole('link', { name: 'To delete an administrator, revoke its role first' }).waitFor();
  assert.equal(await page.getByRole('button', { name: 'Delete…' }).count(), 0);
  const newcomer = await visit(at, '', { user: 'newcomer' });
  assert.doesNotMatch(await newcomer.page.getByText(/^Ask an administrator/).innerText(), /retired/);
  assert.deepEqual([...wrong, ...newcomer.wrong], []);
});

test('a user with API tokens is deleted after they are revoked or kept', async () => {
  const TOKENS = '/v3/console/rnacos/access/tokens';
  for (const [username, choice, remains] of [
    ['leaver', 'Revoke the tokens', false],
    ['mover', 'Keep the tokens', true],
  ]) {
    await at.server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
    await at.server.ask('POST', '/v3/console/rnacos/access/administrators', { username });
    const login = await at.server.call('POST', '/nacos/v1/auth/login', { username, password: PASSWORD });
    const { accessToken } = JSON.parse(login.text);
    await at.server.call('POST', TOKENS, { name: `by-${username}`, role: 'jobs' }, { accessToken });
    await at.server.ask('DELETE', '/v3/auth/role', { role: 'ROLE_ADMIN', username });

    const { page, wrong } = await visit(at, `access?username=${username}`);
    await page.getByRole('button', { name: 'Delete…' }).click();
    await page.getByText(`API tokens that this user has created: by-${username}`).waitFor();
    await page.getByLabel(choice).check();
    await confirm(page, `Delete ${username}`);
    await page.getByText('No matching users').waitFor();
    const tokens = await at.server.ask('GET', TOKENS);
    assert.equal(
      tokens.some(token => token.name === `by-${username}`),
      remains,
    );
    assert.deepEqual(wrong, []);
  }
});
