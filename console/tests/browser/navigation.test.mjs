// The menu, what the overview tells unasked, and the addresses of the pages.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import {
  PASSWORD,
  configPage,
  fits,
  go,
  isAccessible,
  login,
  openPage,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';

const at = setUp();

const menu = page => page.getByRole('navigation', { name: 'Main' });
const entries = page => menu(page).getByRole('listitem').filter({ visible: true }).allInnerTexts();

test('behind a port mapping, the examples use the mapped port', async t => {
  const mapping = createServer(client => {
    const server = connect(new URL(at.server.address).port, '127.0.0.1');
    pipeline(client, server, client, () => client.destroy());
  });
  await once(mapping.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${mapping.address().port}`;
  const { page, context, wrong } = await openPage(at.browser, `http://${address}`);
  t.after(() => context.close().then(() => mapping.close()));
  await page.goto(`http://${address}/nacos/`);
  await login(page);
  await page.getByText(`server-addr=${address}`).waitFor();
  await page.getByText('curl', { exact: true }).click();
  await page.getByText(`http://${address}/nacos/v1/ns/instance`).waitFor();
  assert.deepEqual(wrong, []);
});

test('connection instructions are shown until an application connects', async () => {
  await at.server.publish('shop.yaml', 'size: 1');
  const { page, wrong } = await visit(at, '');
  const help = page.getByRole('heading', { name: 'Connect your first application' });
  await help.waitFor();
  await page.getByRole('link', { name: 'shop.yaml' }).last().waitFor();
  await shoot(page, 'connect');
  const md5 = createHash('md5').update('size: 1').digest('hex');
  const listening = at.server.call(
    'POST',
    '/nacos/v1/cs/configs/listener',
    { 'Listening-Configs': `shop.yaml\u0002DEFAULT_GROUP\u0002${md5}\u0001` },
    { 'Long-Pulling-Timeout': '60000' },
  );
  await help.waitFor({ state: 'detached' });
  // The client gets its answer and leaves.
  await at.server.publish('shop.yaml', 'size: 2');
  await listening;
  await page.reload();
  await page.getByRole('heading', { name: 'Since startup' }).waitFor();
  assert.equal(await help.count(), 0);
  assert.deepEqual(wrong, []);
});

test('an administrator sees twelve menu entries, with other pages as tabs', async () => {
  const { page, wrong } = await visit(at, '');
  assert.deepEqual(await entries(page), [
    'Overview',
    'Configs',
    'Services',
    'Machines',
    'Clients',
    'Proposals',
    'AI',
    'Activity',
    'Namespaces',
    'Access',
    'Backups',
    'Administration',
  ]);
  const tabs = {
    Configs: ['Configs', 'Secrets'],
    Access: ['Users', 'Roles', 'API tokens'],
    Administration: ['Cluster', 'Webhooks', 'Migration'],
  };
  for (const [name, pages] of Object.entries(tabs)) {
    await menu(page).getByRole('link', { name }).click();
    const links = page.getByRole('navigation', { name }).getByRole('link');
    await links.last().click();
    await links.last().and(page.locator('[aria-current]')).waitFor();
    assert.deepEqual(await links.allInnerTexts(), pages);
    assert.equal(await menu(page).locator('[aria-current]:visible').innerText(), name);
    await shoot(page, `menu-${name}`);
  }
  await menu(page).getByRole('link', { name: 'Settings' }).click();
  await page.getByRole('heading', { name: 'Settings' }).waitFor();
  await page.setViewportSize({ width: 400, height: 800 });
  assert.deepEqual(await entries(page), ['Overview', 'Configs', 'Services', 'Search', 'More']);
  assert.deepEqual(wrong, []);
});

const CONFIG = configPage('shop.yaml');
const SERVICE = 'service/public/DEFAULT_GROUP/cart';

/** An address, the heading of its page, and the address that it redirects to, if any. */
const ADDRESSES = [
  ['activity?range=hour', 'Activity'],
  ['activity?kind=logins', 'Activity'],
  ['access/effective?user=nacos&kind=config&name=shop.yaml', 'Effective permissions'],
  ['access/refused', 'Client authentication'],
  ...['access?username=nac', 'access/roles?role=ADMIN', 'access/tokens'].map(path => [path, 'Access']),
  ['configs?name=shop&namespaceId=public', 'Configs'],
  ['configs/deleted', 'Deleted configs'],
  ['configs/stages', 'Compare namespaces', /^configs\/stages/],
  ...['', '/readers', '/history', '/details'].map(tab => [CONFIG + tab, 'shop.yaml']),
  ['services?state=troubled', 'Services'],
  ...['', '/callers', '/subscribers', '/changes', '/settings'].map(tab => [SERVICE + tab, 'cart']),
  ['machines?address=10.0.0.1&state=out', 'Machines'],
  ...['clients?part=10.', 'clients/busiest'].map(path => [path, 'Clients']),
  ['client/gone', 'Client'],
  ...['ai', 'ai/agents', 'ai/prompts', 'ai/skills'].map(path => [`${path}?namespaceId=test`, 'AI']),
  ['namespaces', 'Namespaces'],
  ['proposals?show=all', 'Proposals'],
  ['cluster', 'Cluster'],
  ['backups', 'Backups'],
  ['webhooks', 'Webhooks'],
  ...['migration', 'migration/following'].map(path => [path, 'Migration']),
  ['settings', 'Settings'],
];

test('each URL opens its page, and keeps its parameters', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'test', namespaceName: 'test' });
  await at.server.publish('shop.yaml', 'size: 2');
  await at.server.register('cart', '10.0.0.1');
  // The first one is opened as a bookmark is.
  const { page, wrong } = await visit(at, ADDRESSES[0][0]);
  const here = () => page.url().split('#/')[1];
  for (const [address, name, now = address] of ADDRESSES) {
    await go(page, address);
    await until(
      () => `${address} leads to ${now}, not to ${here()}`,
      () => (typeof now === 'string' ? here() === now : now.test(here())),
    );
    await page.getByRole('heading', { name, level: 1, exact: true }).waitFor();
  }
  await go(page, 'activity?part=shop');
  await until(
    'the search is filled in',
    async () => (await page.getByLabel('Name, address or reason').inputValue()) === 'shop',
  );
  await page.goBack();
  await page.getByRole('heading', { name: 'Settings' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('an outage ranks above authentication advice, and a lost service shows its last instance', async () => {
  const { page, wrong } = await visit(at, 'settings');
  // A real loss takes half a minute and a client over gRPC.
  const config = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'pool.yaml' };
  await at.server.publish('pool.yaml', 'size: 9');
  await at.server.publish('pool.yaml', 'size: 0');
  await at.server.publish('unrelated.yaml', 'size: 1');
  const lost = {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    name: 'checkout',
    atMs: Date.now(),
    subscribers: 0,
    lastAddress: '10.0.0.7:8080',
    configs: [config],
  };
  await page.route('**/v3/console/rnacos/services?*', route =>
    route.fulfill({
      json: { code: 0, data: { totalCount: 1, pageItems: [], troubled: 0, out: 0, lost: [lost], lostCount: 1 } },
    }),
  );
  await go(page, '');
  await page.getByText('just before the failure').waitFor();
  const notes = await page.locator('.problems > *').allInnerTexts();
  assert.match(
    notes[0],
    /checkout lost all instances.*Its last instance was 10\.0\.0\.7:8080\. Configs it used: pool\.yaml/s,
  );
  assert.match(
    notes[0],
    /pool\.yaml was changed by nacos just before.*the last instance of checkout listened to this config/s,
  );
  assert.match(notes.at(-1), /without logging in/);
  await isAccessible(page);
  await shoot(page, 'lost');
  const cause = page.locator('.note').filter({ hasText: 'just before the failure' });
  // Changes up to a second after the loss count as its cause.
  await until('the loss is older than that', () => Date.now() > lost.atMs + 1_100);
  await cause.getByRole('button', { name: 'Roll back…' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Roll back pool.yaml' }).click();
  await cause.getByText('This change has been rolled back.').waitFor();
  assert.equal(await cause.getByRole('button', { name: 'Roll back…' }).count(), 0);
  assert.deepEqual(wrong, []);
});

async function logInAs(username, options) {
  const opened = await openPage(at.browser, at.server.address, options);
  await opened.page.goto(`${at.server.address}/nacos/`);
  await login(opened.page, username);
  return opened;
}

test('a proposal that waits is counted in the menu, named on the overview, and found by the palette', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'ann', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { username: 'ann', role: 'writers' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'writers', resource: 'public:*:config/*', action: 'rw' });
  await at.server.ask('PUT', '/v3/console/rnacos/approvals', {
    namespaceId: 'public',
    rules: JSON.stringify([{ groupName: 'ruled', dataId: '*', approvals: 1, approverRole: '*' }]),
  });
  const body = JSON.stringify({
    reason: 'More room for the sale',
    changes: [{ namespaceId: 'public', groupName: 'ruled', dataId: 'limits.yaml', content: 'a: 1' }],
  });
  const proposed = await fetch(`${at.server.address}/v3/console/rnacos/proposals`, {
    method: 'POST',
    headers: { accessToken: at.server.token, 'Content-Type': 'application/json' },
    body,
  });
  assert.equal(proposed.status, 200, await proposed.text());
  const { page, wrong } = await logInAs('ann');
  await page.getByRole('main').getByText('1 proposal needs your attention.').waitFor();
  assert.deepEqual(
    (await entries(page)).map(text => text.replace(/\s+/, ' ')),
    ['Overview', 'Configs', 'Proposals 1', 'Activity', 'Namespaces'],
  );
  await page.getByRole('link', { name: 'More room for the sale' }).waitFor();
  await page.locator('.note').getByText('limits.yaml, nacos').waitFor();
  await page.getByRole('row', { name: /limits\.yaml.*Change proposed/ }).waitFor();
  await isAccessible(page);
  await shoot(page, 'waiting');
  await page.setViewportSize({ width: 400, height: 800 });
  await fits(page, 'the overview');
  await shoot(page, 'waiting-phone');
  await page.keyboard.press('Control+k');
  await page.getByRole('dialog').getByRole('combobox').fill('sale limits');
  await page
    .getByRole('group', { name: 'Proposals' })
    .getByRole('option', { name: /More room/ })
    .click();
  await page.waitForURL(/#\/proposals\/\d+$/);
  assert.deepEqual(wrong, []);
});

test('logging out asks about drafts, and removes them from the browser', async () => {
  await at.server.publish('draft.yaml', 'a: 1');
  const { page, wrong } = await logInAs('nacos');
  const stored = () => page.evaluate(() => JSON.stringify([{ ...localStorage }, { ...window.sessionStorage }]));
  await go(page, configPage('draft.yaml'));
  await typeAtEnd(page, 'draft.yaml', ' unpublished');
  await until('the draft is kept', async () => (await stored()).includes('unpublished'));
  await page.getByRole('button', { name: 'Log out' }).click();
  const dialog = page.getByRole('dialog', { name: 'Log out and discard 1 draft?' });
  await dialog.getByRole('link', { name: 'draft.yaml' }).waitFor();
  await dialog.getByRole('button', { name: 'Discard and log out' }).click();
  await page.getByRole('button', { name: 'Log in' }).waitFor();
  assert.doesNotMatch(await stored(), /unpublished/);
  assert.deepEqual(wrong, []);
});
