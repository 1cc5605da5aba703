// Browser logins through an identity provider. The script `browser` sets up the test.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { PASSWORD, isAccessible, login, makeNode, openPage, shoot, startBrowser, until } from '../../../console/tests/browser/server.mjs';
import { AUDIENCE, People, SECRET, close, startProxy } from './provider.mjs';

const CALLBACK = '/nacos/v3/auth/oidc/callback';
const BUTTON = 'Log in with SSO';

const people = new People();
const at = { nodes: [] };

before(async () => {
  at.folder = mkdtempSync(join(tmpdir(), 'rnacos-sso-'));
  at.browser = await startBrowser();
  at.proxy = await startProxy();
  const common = {
    RNACOS_INIT_ADMIN_PASSWORD: PASSWORD,
    RNACOS_ENABLE_OPEN_API_AUTH: 'true',
    RNACOS_OIDC_CLIENT_ID: 'rnacos',
    RNACOS_OIDC_CLIENT_SECRET: SECRET,
    RNACOS_OIDC_REDIRECT_URL: `${at.proxy.address}${CALLBACK}`,
    RNACOS_OIDC_ROLES: 'ROLE_ADMIN=ops;shop=shop;shop=client:shop-ci',
    RNACOS_OIDC_AUDIENCE: AUDIENCE,
  };
  for (let id = 1; id <= 3; id += 1) {
    const node = await makeNode(at.folder, { ...common, RNACOS_RAFT_NODE_ID: String(id), RNACOS_CLUSTER_TOKEN: 'token-of-the-cluster' });
    at.nodes.push(node);
  }
  await people.start([at.proxy, ...at.nodes].map(({ address }) => `${address}${CALLBACK}`));
  for (const node of at.nodes) {
    node.settings.RNACOS_OIDC_ISSUER = people.issuer;
    if (node !== at.nodes[0]) node.settings.RNACOS_RAFT_JOIN_ADDR = at.nodes[0].grpc;
    await node.start();
  }
  at.proxy.nodes.push(...at.nodes);
  at.server = at.nodes[0];
  await until('the administrator can log in', async () => (await at.server.call('POST', '/nacos/v1/auth/login', { username: 'nacos', password: PASSWORD })).status === 200);
  await at.server.ask('POST', '/v3/auth/permission', { role: 'shop', resource: 'public:*:*', action: 'rw' });
  await at.server.publish('shop.yaml', 'port: 80');
});

after(async () => {
  await at.browser?.close();
  await Promise.all(at.nodes.map(node => node.process && node.end('SIGKILL')));
  if (people.server?.listening) await people.stop();
  if (at.proxy) await close(at.proxy.server);
  rmSync(at.folder, { recursive: true, force: true });
});

/** Completes the provider's login and consent pages. */
async function answerProvider(page, user) {
  await page.waitForURL(`${people.issuer}/interaction/**`);
  await page.locator('input[name=login]').fill(user);
  await page.locator('input[name=password]').fill('any');
  await page.locator('button[type=submit]').click();
  await page.getByRole('button', { name: 'Continue' }).click();
}

const isIn = page => page.getByRole('navigation', { name: 'Main' }).waitFor();

/** A separate, logged-in browser session. */
async function arrive(user, address = at.proxy.address, path = '') {
  const opened = await openPage(at.browser, address);
  await opened.page.goto(`${address}/nacos/#/${path}`);
  await opened.page.getByRole('link', { name: BUTTON }).click();
  await answerProvider(opened.page, user);
  await isIn(opened.page);
  return opened;
}

test('any node behind one address finishes a login, which leads back to the page', async () => {
  people.groups.set('ann', ['shop']);
  const { page, context } = await arrive('ann', at.proxy.address, 'configs?name=shop');
  await page.getByRole('link', { name: 'shop.yaml' }).waitFor();
  assert.equal(page.url(), `${at.proxy.address}/nacos/#/configs?name=shop`);
  assert.equal(await page.getByRole('link', { name: 'Access' }).count(), 0);
  // Each request goes to another node.
  for (let round = 0; round < 6; round += 1) {
    await page.reload();
    await page.getByRole('link', { name: 'shop.yaml' }).waitFor();
  }
  await context.close();
});

test('group changes update the permissions of a user', async () => {
  people.groups.set('bob', []);
  const { page, context } = await arrive('bob');
  await page.getByRole('heading', { name: 'bob has no permissions yet' }).waitFor();
  await shoot(page, 'outsider');
  for (const [groups, isAdministrator] of [[['ops'], true], [['shop'], false], [['ops', 'shop'], true], [[], false]]) {
    people.groups.set('bob', groups);
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByText('You are still logged in at your identity provider.').waitFor();
    // bob still has a session at the provider, so no form is shown.
    await page.getByRole('link', { name: BUTTON }).click();
    await isIn(page);
    await until(`bob with ${groups}`, async () => ((await page.getByRole('link', { name: 'Access' }).count()) > 0) === isAdministrator);
  }
  people.groups.delete('bob');
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('link', { name: BUTTON }).click();
  await page.getByText('did not send the group claim “groups”').waitFor();
  await context.close();
});

test('logout offers to log out of the provider', async () => {
  const { page, context } = await arrive('ann');
  await page.getByRole('button', { name: 'Log out' }).click();
  const there = page.getByRole('link', { name: 'Log out of the identity provider' });
  await there.waitFor();
  await isAccessible(page);
  await shoot(page, 'logged-out');
  await there.click();
  await page.waitForURL(`${people.issuer}/session/end**`);
  await page.getByRole('button', { name: /yes/i }).click();
  await page.goto(`${at.proxy.address}/nacos/`);
  await page.getByRole('link', { name: BUTTON }).click();
  await page.locator('input[name=login]').waitFor();
  await context.close();
});

test('administrators see where users come from, and link accounts', async () => {
  people.groups.set('carol', ['ops']);
  await at.server.ask('POST', '/v3/auth/user', { username: 'dave', password: PASSWORD });
  const other = await openPage(at.browser, at.proxy.address);
  await other.page.goto(`${at.proxy.address}/nacos/`);
  await other.page.getByRole('link', { name: BUTTON }).click();
  await answerProvider(other.page, 'dave');
  await other.page.getByText('Your username is already taken by another user.').waitFor();
  await shoot(other.page, 'taken');
  const { page, context } = await arrive('carol', at.proxy.address, 'access');
  const row = page.getByRole('row').filter({ hasText: 'carol' });
  await row.getByText(`localhost:${people.port}: Name of carol`).waitFor();
  await row.getByText('From groups: ROLE_ADMIN').waitFor();
  await row.getByText('Last login:').waitFor();
  await page.getByRole('button', { name: 'Link…' }).click();
  await shoot(page, 'link');
  await page.getByRole('dialog').getByRole('button', { name: 'Link' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await shoot(page, 'users');
  await other.page.getByRole('link', { name: BUTTON }).click();
  await isIn(other.page);
  await Promise.all([context.close(), other.context.close()]);
});

test('programs use tokens of the provider on every node', async () => {
  const authorization = `Bearer ${await people.programToken()}`;
  for (const node of at.nodes) {
    const found = await node.call('GET', '/nacos/v1/cs/configs', { dataId: 'shop.yaml', group: 'DEFAULT_GROUP' }, { authorization });
    assert.deepEqual(found, { status: 200, text: 'port: 80' });
  }
});

test('without the provider, sessions stay valid and local users log in', async () => {
  const ann = await arrive('ann', at.proxy.address, 'configs');
  const late = await openPage(at.browser, at.proxy.address);
  await late.page.goto(`${at.proxy.address}/nacos/`);
  await late.page.getByRole('link', { name: BUTTON }).click();
  // The provider stops while a user is redirected back with an authorization code.
  at.proxy.before = async url => {
    if (url.startsWith(`${CALLBACK}?`) && people.server.listening) await people.stop();
  };
  await answerProvider(late.page, 'ann');
  await late.page.getByText('The identity provider is unavailable.').waitFor();
  await shoot(late.page, 'silent');
  await late.page.getByRole('link', { name: BUTTON }).click();
  await late.page.getByText('The identity provider is unavailable.').waitFor();
  await login(late.page);
  await ann.page.reload();
  await ann.page.getByRole('link', { name: 'shop.yaml' }).waitFor();
  at.proxy.before = async () => {};
  await people.start([at.proxy, ...at.nodes].map(({ address }) => `${address}${CALLBACK}`), people.port);
  // Each node backs off from an unresponsive provider for a few seconds.
  for (const node of at.nodes) {
    await until('the provider is used again', async () => {
      const away = await fetch(`${node.address}/nacos/v3/auth/oidc/login?here=1`, { redirect: 'manual' });
      return away.headers.get('location').startsWith(people.issuer);
    });
  }
  await Promise.all([ann.context.close(), late.context.close()]);
});

test('a login started at a node finishes at the shared address', async () => {
  const { page, context } = await openPage(at.browser, at.nodes[1].address);
  await page.goto(`${at.nodes[1].address}/nacos/#/configs`);
  await page.getByRole('link', { name: BUTTON }).click();
  await answerProvider(page, 'ann');
  await isIn(page);
  assert.equal(page.url(), `${at.proxy.address}/nacos/#/configs`);
  await context.close();
});

test('each node may have an address of its own', async () => {
  for (const node of at.nodes) {
    await node.end();
    node.settings.RNACOS_OIDC_REDIRECT_URL = `${node.address}${CALLBACK}`;
    await node.start();
  }
  for (const node of at.nodes) {
    const { page, context } = await arrive('ann', node.address, 'configs');
    await page.getByRole('link', { name: 'shop.yaml' }).waitFor();
    assert.equal(page.url(), `${node.address}/nacos/#/configs`);
    await context.close();
  }
});

test('logs have no secrets', () => {
  for (const node of at.nodes) {
    const log = readFileSync(node.log, 'utf8');
    for (const secret of [SECRET, PASSWORD, 'eyJ', 'code=']) assert.ok(!log.includes(secret), `${secret} in the log`);
  }
});
