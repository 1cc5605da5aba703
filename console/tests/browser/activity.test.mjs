// Activity: changes, lost services and logins, as far as each user may read them, with the difference and the way back.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  PASSWORD,
  fits,
  go,
  isAccessible,
  login,
  openPage,
  release,
  releasing,
  setUp,
  shoot,
  until,
  visit,
} from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

releasing('a change is found by its pin and reverted', async () => {
  await at.server.publish('shop.yaml', 'size: 10', { type: 'yaml' });
  await at.server.publish('shop.yaml', 'size: 20', { type: 'yaml', changeMessage: 'For the sale' });
  const { page, wrong } = await visit(at, '');
  const lost = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', name: 'payment', subscribers: 12 };
  await page.route('**/v3/console/rnacos/services/lost?*', route =>
    route.fulfill({
      json: { code: 0, data: [{ ...lost, atMs: Date.now() - 20 * 60_000, endMs: Date.now() - 10 * 60_000 }] },
    }),
  );
  await page.reload();
  await page.getByRole('link', { name: 'Timeline' }).click();
  await page.getByRole('heading', { name: 'Activity', level: 1 }).waitFor();
  await page.getByText('12 callers').waitFor();
  await page.getByText('Instances recovered').waitFor();
  await page.getByText('For the sale').waitFor();
  await isAccessible(page);
  await looksRight(page, 'happened');
  await shoot(page, 'happened');
  assert.equal(await page.locator('.pins a.x').innerText(), '1');
  await page.locator('.pins a.x').click();
  await page.getByText('For the sale').waitFor({ state: 'detached' });
  await page.getByRole('radio', { name: 'Last hour' }).click();
  const row = page.getByRole('row').filter({ hasText: 'For the sale' });
  await row.getByRole('button', { name: 'Show diff' }).click();
  await page.getByRole('dialog').getByText('size: 20').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Roll back…' }).click();
  await page.getByText(/^Restores the version from .* by nacos/).waitFor();
  await release(page, 'Roll back shop.yaml');
  await until('the old text is back', async () => (await at.server.read('shop.yaml')) === 'size: 10');
  await page.getByLabel('Name, address or reason').fill('no such thing');
  await page.getByText('No events match “no such thing”').waitFor();
  assert.deepEqual(wrong, []);
});

test('Activity is filtered by last night and one config on a phone', async () => {
  const { page, wrong } = await visit(at, 'activity?range=night&part=shop', {
    viewport: { width: 400, height: 800 },
    colorScheme: 'dark',
  });
  await page.getByRole('radio', { name: 'Last night' }).waitFor();
  await page.getByText('Last hour', { exact: true }).first().click();
  await page.getByText('For the sale').waitFor();
  await page
    .getByRole('row')
    .filter({ hasText: 'Config published' })
    .getByText('nacos', { exact: true })
    .filter({ visible: true })
    .first()
    .waitFor();
  await looksRight(page, 'Activity on a phone');
  await fits(page, 'Activity on a phone');
  await isAccessible(page);
  await shoot(page, 'happened-phone');
  assert.deepEqual(wrong, []);
});

test('Activity shows change details within the selected time range', async () => {
  for (const size of [10, 20]) await at.server.publish('changed.yaml', `size: ${size}\n`, { type: 'yaml' });
  const { page, wrong } = await visit(at, 'activity?part=changed.yaml');
  const rows = page.getByRole('rowheader', { name: /changed\.yaml/ });
  await rows.nth(1).waitFor();
  await page.getByRole('button', { name: 'Show diff' }).first().click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('size: 10').waitFor();
  await dialog.getByText('size: 20').waitFor();
  await shoot(page, 'audit-difference');
  await dialog.getByRole('button', { name: 'Close' }).click();
  const minute = Math.floor(Date.now() / 60_000) * 60_000;
  await go(page, `activity?part=changed.yaml&from=${minute - 60_000}&to=${minute + 60_000}`);
  await rows.nth(1).waitFor();
  const hour = 3_600_000;
  await go(page, `activity?part=changed.yaml&from=${Date.now() - 2 * hour}&to=${Date.now() - hour}`);
  await page.getByText('No matching events').waitFor();
  await page.getByLabel('Until', { exact: true }).fill('');
  await rows.first().waitFor();
  await rows.first().getByRole('link').click();
  await page.getByRole('heading', { name: 'changed.yaml', level: 1 }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a change is found from Activity in the history of its config', async () => {
  for (let size = 1; size <= 33; size += 1) await at.server.publish('undone.yaml', `size: ${size}`, { type: 'yaml' });
  const { page, wrong } = await visit(at, 'activity?part=undone.yaml');
  const dialog = page.getByRole('dialog');
  // The version before the first one that is tried stands on the next page of the history.
  for (const [place, size] of [
    [29, 4],
    [30, 3],
    [0, 33],
  ]) {
    await go(page, 'activity?part=undone.yaml');
    await page.getByRole('button', { name: 'Show diff' }).nth(place).click();
    await dialog.getByText(`size: ${size}`, { exact: true }).waitFor();
    await dialog.getByRole('link', { name: 'Open history' }).click();
    await page
      .getByLabel(/^Older: /)
      .getByText(`size: ${size - 1}`, { exact: true })
      .waitFor();
    await page
      .getByLabel(/^Newer: /)
      .getByText(`size: ${size}`, { exact: true })
      .waitFor();
    await page
      .getByRole('button', { name: size === 33 ? /^Revert this change: / : /^Revert this and all later changes: / })
      .waitFor();
  }
  assert.deepEqual(wrong, []);
});

test('Activity is searched and saved', async () => {
  await at.server.publish('audited.txt', 'x');
  const { page, wrong } = await visit(at, 'activity?part=audited.txt');
  await page
    .getByRole('rowheader', { name: /audited\.txt/ })
    .first()
    .waitFor();
  const [saved] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Export' }).click(),
  ]);
  const rows = readFileSync(await saved.path(), 'utf8')
    .trim()
    .split('\n')
    .map(line => JSON.parse(line));
  assert.equal(rows.length, 1);
  assert.match(rows[0].target, /audited\.txt/);
  assert.equal(rows[0].user, 'nacos');
  assert.deepEqual(wrong, []);
});

test('the export has every row of the list, also outages and failed logins', async () => {
  await at.server.publish('exported.txt', 'x');
  await at.server.call('POST', '/nacos/v1/auth/login', { username: 'exported', password: 'wrong' });
  const { page, wrong } = await visit(at, 'settings');
  const outage = {
    namespaceId: 'public',
    groupName: 'g',
    name: 'exported',
    subscribers: 2,
    lastAddress: '',
    configs: [],
  };
  await page.route('**/v3/console/rnacos/services/lost?*', route =>
    route.fulfill({ json: { code: 0, data: [{ ...outage, atMs: Date.now() - 60_000, endMs: Date.now() - 30_000 }] } }),
  );
  await go(page, 'activity?part=exported');
  await until('four rows are listed', async () => (await page.locator('table.events tbody tr').count()) === 4);
  const [saved] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Export' }).click(),
  ]);
  const lines = readFileSync(await saved.path(), 'utf8')
    .trim()
    .split('\n');
  assert.deepEqual(
    lines.map(line => JSON.parse(line).action),
    ['login.refused', 'service.recovered', 'service.lost', 'config.publish'],
  );
  assert.deepEqual(wrong, []);
});

test('rows name the version that was taken offline, and accounts with spaces and parentheses', async () => {
  await at.server.ask('POST', '/v3/admin/ai/prompt', { promptKey: 'retired', version: '1.0.0', template: 'Hello' });
  await at.server.ask('POST', '/v3/admin/ai/prompt/offline', { promptKey: 'retired', version: '1.0.0' });
  await at.server.ask('POST', '/v3/auth/user', { username: 'Li Wei (retired)', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { username: 'Li Wei (retired)', role: 'night shift' });
  const { page, wrong } = await visit(at, 'activity?part=retired');
  await page.getByRole('row', { name: /retired 1\.0\.0.*Prompt version taken offline/ }).waitFor();
  await page
    .getByRole('row', { name: /Role assigned, night shift/ })
    .getByRole('link', { name: 'Li Wei (retired)', exact: true })
    .waitFor();
  assert.deepEqual(wrong, []);
});

test('reasons that the product has written are translated, and those of users are not', async () => {
  const reasons = ['Its texts were published in an emergency.', 'undo: copied from http://old:8848', 'for the sale'];
  for (const changeMessage of reasons) await at.server.publish('reasons.txt', changeMessage, { changeMessage });
  const { page, wrong } = await visit(at, 'activity?part=reasons.txt', { locale: 'zh-CN' });
  for (const shown of [reasons[0], '撤销：同步自 http://old:8848', 'for the sale'])
    await page.getByText(shown, { exact: true }).waitFor();
  assert.deepEqual(wrong, []);
});

test('pins do not overlap on a phone', async () => {
  const { page, wrong } = await visit(at, 'settings', { viewport: { width: 400, height: 800 } });
  // A server cannot be given a past.
  const items = Array.from({ length: 120 }, (_, number) => ({
    number,
    atMs: Date.now() - number * 29_000 - 5_000,
    user: 'ann',
    address: '',
    action: 'user.create',
    target: `user-${number}`,
    subject: { kind: 'user', type: 'user', namespaceId: null, groupName: null, name: `user-${number}`, notes: [] },
  }));
  await page.route('**/v3/console/rnacos/activity?*', route =>
    route.fulfill({ json: { code: 0, data: { items, next: null } } }),
  );
  await go(page, 'activity?range=hour');
  await page.locator('.pins a').nth(5).waitFor({ state: 'attached' });
  const boxes = await page
    .locator('.pins a span')
    .evaluateAll(all => all.map(one => one.getBoundingClientRect().toJSON()));
  for (const [place, box] of boxes.slice(1).entries()) assert.ok(box.right <= boxes[place].left, `pin ${place + 1}`);
  await shoot(page, 'pins-phone');
  assert.deepEqual(wrong, []);
});

/** A page of a new user with these permissions and roles. */
async function asUser(username, permissions, ...roles) {
  await at.server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
  for (const role of [username, ...roles]) await at.server.ask('POST', '/v3/auth/role', { username, role });
  for (const [resource, action] of permissions)
    await at.server.ask('POST', '/v3/auth/permission', { role: username, resource, action });
  const opened = await openPage(at.browser, at.server.address);
  await opened.page.goto(`${at.server.address}/nacos/#/activity`);
  await login(opened.page, username);
  const { accessToken } = JSON.parse(
    (await at.server.call('POST', '/nacos/v1/auth/login', { username, password: PASSWORD })).text,
  );
  return { ...opened, accessToken };
}

test('Activity respects read permissions and labels emergencies and settings changes', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'prod', namespaceName: 'Production' });
  await at.server.publish('pay.yaml', 'password: first-secret\nsize: 1', { namespaceId: 'prod', type: 'yaml' });
  await at.server.publish('closed.yaml', 'a: 1');
  await at.server.ask('PUT', '/v3/console/rnacos/syntax', { namespaceId: 'prod', mode: 'refuse', patterns: '[]' });
  await at.server.ask('POST', '/v3/console/ns/service', {
    namespaceId: 'prod',
    groupName: 'DEFAULT_GROUP',
    serviceName: 'pay',
    protectThreshold: 0,
  });
  const { page, wrong, accessToken } = await asUser('oncall', [['prod:*:*', 'rw']], 'ROLE_EMERGENCY');
  const refused = [];
  page.on('response', answer => answer.status() === 403 && refused.push(answer.url()));
  await at.server.ask('PUT', '/v3/console/rnacos/approvals', {
    namespaceId: 'prod',
    rules: JSON.stringify([{ groupName: '*', dataId: '*', approvals: 1, approverRole: '*' }]),
  });
  const change = {
    namespaceId: 'prod',
    groupName: 'DEFAULT_GROUP',
    dataId: 'pay.yaml',
    type: 'yaml',
    content: 'password: second-secret\nsize: 2',
    emergencyReason: 'Checkout is down',
  };
  assert.equal((await at.server.call('POST', '/v3/console/cs/config', change, { accessToken })).status, 200);
  await page.reload();
  const emergency = page.getByRole('row', { name: /pay\.yaml.*Emergency.*Emergency publish.*Checkout is down/ });
  await emergency.waitFor();
  await page.getByRole('row', { name: /Production.*Syntax check changed, syntax errors are rejected/ }).waitFor();
  assert.doesNotMatch(await page.locator('table').innerText(), /closed\.yaml|User created|Role assigned|syntax:prod/);
  await page.getByRole('radio', { name: 'Last hour' }).click();
  await page.locator('.pins a').first().waitFor({ state: 'attached' });
  assert.equal(await page.getByText('Server errors').count(), 0);
  await isAccessible(page);
  await shoot(page, 'activity-oncall');
  await page.getByLabel('Only emergency publishes').click();
  await until('only the emergency is left', async () => (await page.locator('tbody tr').count()) === 1);
  await emergency.getByRole('button', { name: 'Show diff' }).click();
  await page.getByRole('dialog').getByText('size: 2').waitFor();
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /-secret/);
  await page.keyboard.press('Escape');
  await go(page, 'activity?kind=services&namespaceId=prod&user=nacos');
  await until('only the service is left', async () =>
    /^pay\s+Service created/.test((await page.getByRole('rowheader').allInnerTexts()).join()),
  );
  await go(page, 'service/prod/DEFAULT_GROUP/pay/changes');
  await page.getByRole('row', { name: /Service created/ }).waitFor();
  await at.server.register('pay', '10.9.0.1', { namespaceId: 'prod', healthy: false });
  await go(page, '');
  // No instance of the service listens to the changed config, so the overview names no cause.
  await page.getByText('It is unknown whether pay uses them.').waitFor();
  assert.deepEqual([...wrong, ...refused], []);

  const reader = await asUser('reader', [['prod:*:*', 'r']]);
  await reader.page.getByRole('button', { name: 'Show diff' }).first().waitFor();
  assert.equal(await reader.page.getByRole('button', { name: 'Roll back…' }).count(), 0);
});

test('administrators see failed logins among the changes, and all logins by themselves', async () => {
  await at.server.call('POST', '/nacos/v1/auth/login', { username: 'nobody', password: 'wrong' });
  const { page, wrong } = await visit(at, 'activity');
  await page.getByRole('row', { name: /nobody.*Login failed/ }).waitFor();
  assert.equal(await page.getByRole('row', { name: /Logged in/ }).count(), 0);
  await page.getByLabel('Category').selectOption({ label: 'Logins' });
  await page
    .getByRole('row', { name: /nacos.*Logged in/ })
    .first()
    .waitFor();
  assert.equal(await page.getByRole('button', { name: 'Show diff' }).count(), 0);
  assert.deepEqual(wrong, []);
});

test('a release of an MCP server is one row, and the palette finds it instead of its configs', async () => {
  const server = version => ({
    namespaceId: 'public',
    serverSpecification: JSON.stringify({ name: 'weather', protocol: 'stdio', versionDetail: { version } }),
  });
  await at.server.ask('POST', '/v3/admin/ai/mcp', server('1.0.0'));
  await at.server.ask('PUT', '/v3/admin/ai/mcp', server('1.1.0'));
  const { page, wrong } = await visit(at, 'activity?part=weather');
  await page.getByRole('row', { name: /weather 1\.1\.0.*MCP server released/ }).waitFor();
  assert.equal(await page.locator('tbody tr').count(), 2);
  await page.keyboard.press('Control+k');
  await page.getByRole('dialog').getByRole('combobox').fill('mcp-server');
  await page.getByRole('option', { name: 'Configs with “mcp-server” in the Data ID' }).waitFor();
  await page.locator('.hits[aria-busy=false]').waitFor();
  assert.equal(await page.getByRole('group', { name: 'Configs', exact: true }).count(), 0);
  await page.getByRole('dialog').getByRole('combobox').fill('weath');
  await page
    .getByRole('group', { name: 'AI' })
    .getByRole('option', { name: /^weather.*MCP server/ })
    .click();
  await page.waitForURL(/#\/ai\/mcp\/public\/weather$/);
  assert.deepEqual(wrong, []);
});

test('older events are paginated without duplicates', async () => {
  await Promise.all(Array.from({ length: 130 }, (_, number) => at.server.publish(`many-${number}`, 'x')));
  const { page, wrong } = await visit(at, 'activity?part=many-');
  const names = async count => {
    await until(`${count} rows`, async () => (await page.locator('tbody tr').count()) === count);
    return page.locator('tbody th a').allInnerTexts();
  };
  const first = await names(100);
  await page.getByRole('button', { name: 'Older' }).click();
  assert.equal(new Set([...first, ...(await names(30))]).size, 130);
  await page.getByRole('button', { name: 'Newest' }).click();
  await names(100);
  assert.deepEqual(wrong, []);
});

test('an AI row without a version leads to the versions, and an undo names no stored config', async () => {
  await at.server.ask('POST', '/v3/admin/ai/prompt', { promptKey: 'tagged', version: '1.0.0', template: 'Hello' });
  await at.server.ask('PUT', '/v3/console/ai/prompt/description', { promptKey: 'tagged', description: 'Greets' });
  const { page, wrong } = await visit(at, 'activity?part=tagged');
  await page
    .getByRole('row', { name: /tagged 1\.0\.0/ })
    .getByRole('link', { name: 'Show diff' })
    .waitFor();
  await page.getByRole('row').filter({ hasNotText: '1.0.0' }).getByRole('link', { name: 'Versions' }).waitFor();

  const server = version => ({
    namespaceId: 'public',
    serverSpecification: JSON.stringify({
      name: 'tides',
      protocol: 'stdio',
      versionDetail: { version, is_latest: true },
    }),
  });
  for (const version of ['1.0.0', '1.1.0']) await at.server.ask('POST', '/v3/admin/ai/mcp/version', server(version));
  await go(page, 'ai/mcp/public/tides/versions');
  await page.getByRole('button', { name: 'Delete version 1.1.0…' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete version 1.1.0' }).click();
  const undo = page.getByRole('button', { name: 'Undo', exact: true });
  await undo.waitFor();
  // A rule makes Undo ask first.
  await at.server.addUser('approver-of-tides');
  await at.server.guard('public');
  await undo.click();
  await page.getByRole('dialog').getByText('will return to its previous state').waitFor();
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /[\da-f]{8}-[\da-f]{4}/);
  assert.deepEqual(wrong, []);
});
