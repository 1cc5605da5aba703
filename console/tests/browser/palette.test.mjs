// One field finds everything, and offers what can be done with it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  confirm,
  fits,
  isAccessible,
  release,
  releaseAtOnce,
  releasing,
  setUp,
  shoot,
  until,
  visit,
} from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

const open = async page => {
  await page.keyboard.press('Control+k');
  await page.getByRole('combobox', { name: 'Search everything' }).waitFor();
};

const option = (page, name) => page.getByRole('option', { name });

test('results update while typing, and Enter opens the best match', async () => {
  for (const name of ['gateway-main.yaml', 'gateway.yaml'])
    await at.server.publish(name, `url: http://${name}`, { type: 'yaml' });
  await at.server.register('gateway', '10.20.0.19');
  const { page, wrong } = await visit(at, '');
  await open(page);
  await page.keyboard.type('gateway');
  await option(page, /^gateway\.yaml/)
    .first()
    .waitFor();
  await page.getByRole('group', { name: 'Services' }).getByRole('option', { name: 'gateway' }).waitFor();
  await page.getByRole('group', { name: 'Config content' }).getByRole('option').first().waitFor();
  await isAccessible(page);
  await looksRight(page, 'palette');
  await shoot(page, 'palette');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'gateway.yaml', level: 1 }).waitFor();
  await open(page);
  // Before the answers are there, Enter waits for them.
  await page.keyboard.type('gateway-main');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'gateway-main.yaml', level: 1 }).waitFor();
  await open(page);
  await page.getByRole('group', { name: 'Recently opened' }).getByRole('option', { name: 'gateway.yaml' }).waitFor();
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowUp');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'gateway.yaml', level: 1 }).waitFor();
  assert.deepEqual(wrong, []);
});

releasing('a config is rolled back from anywhere, and that is undone', async () => {
  for (const size of [10, 20]) await at.server.publish('pool.yaml', `size: ${size}`, { type: 'yaml' });
  const { page, wrong } = await visit(at, 'services');
  await open(page);
  await page.keyboard.type('roll back pool');
  await option(page, 'Roll back pool.yaml in public').click();
  const dialog = page.getByRole('dialog', { name: 'Roll back pool.yaml in public?' });
  await dialog.getByText('After').waitFor();
  await isAccessible(page);
  await shoot(page, 'roll-back');
  await release(page, 'Roll back pool.yaml', { isOwn: true });
  await until('the old text is back', async () => (await at.server.read('pool.yaml')) === 'size: 10');
  await releaseAtOnce(page, 'Undo');
  await until('the new text is back', async () => (await at.server.read('pool.yaml')) === 'size: 20');
  assert.deepEqual(wrong, []);
});

test('a rollback during a gray release leads to that release', async () => {
  for (const content of ['old', 'hotfix']) await at.server.publish('canary.txt', content);
  await at.server.publish('canary.txt', 'gray', { tag: 'blue' });
  const { page, wrong } = await visit(at, 'services');
  await open(page);
  await page.keyboard.type('roll back canary');
  await option(page, 'Roll back canary.txt in public').click();
  await page.getByRole('link', { name: 'View gray release' }).click();
  await page.getByRole('button', { name: /^Stop/ }).waitFor();
  assert.equal(await at.server.read('canary.txt'), 'hotfix');
  assert.deepEqual(wrong, []);
});

test('a machine is taken offline for 30 minutes and brought online', async () => {
  for (const ip of ['10.20.0.19', '10.20.0.20']) await at.server.register('pay', ip);
  const enabled = async () => {
    const { hosts } = JSON.parse(
      (await at.server.call('GET', '/nacos/v1/ns/instance/list', { serviceName: 'pay' })).text,
    );
    return hosts
      .map(one => one.ip)
      .sort()
      .join();
  };
  const { page, wrong } = await visit(at, 'settings', { viewport: { width: 400, height: 800 } });
  await open(page);
  await page.keyboard.type('10.20.0.19');
  await option(page, /^Take 10\.20\.0\.19 offline for 30 minutes/).waitFor();
  await fits(page, 'palette on a phone');
  await shoot(page, 'palette-phone');
  await option(page, /^Take 10\.20\.0\.19 offline for 30 minutes/).click();
  assert.equal(await page.getByLabel('Duration').inputValue(), '1800');
  await confirm(page, 'Take offline');
  await until('it is out', async () => (await enabled()) === '10.20.0.20');
  await page.getByRole('button', { name: 'Undo' }).click();
  await until('it is back', async () => (await enabled()) === '10.20.0.19,10.20.0.20');
  assert.deepEqual(wrong, []);
});

test('words are matched one by one, and tabs are found by other names', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'n-17', namespaceName: 'Production' });
  for (const namespaceId of ['public', 'n-17'])
    await at.server.publish('router.yaml', 'a: 1', { namespaceId, groupName: 'edge' });
  await at.server.publish('prod-router.yaml', 'a: 1');
  const { page, wrong } = await visit(at, 'settings');
  await open(page);
  const configs = page.getByRole('group', { name: 'Configs', exact: true }).getByRole('option');
  const found = {
    'router prod': ['router.yaml Production, edge', 'prod-router.yaml public, DEFAULT_GROUP'],
    'edge public ROUTER': ['router.yaml public, edge'],
  };
  for (const [text, lines] of Object.entries(found)) {
    await page.getByRole('dialog').getByRole('combobox').fill(text);
    await until(text, async () => (await configs.allInnerTexts()).join().replace(/\s+/g, ' ') === lines.join());
  }
  await page.keyboard.press('Escape');
  const pages = [
    ['audit', 'activity', 'Activity'],
    ['token', 'access/tokens', 'Access'],
    ['备份', 'backups', 'Backups'],
    ['change password', 'settings?change=password', 'Settings'],
  ];
  for (const [text, path, title] of pages) {
    await open(page);
    await page.getByRole('dialog').getByRole('combobox').fill(text);
    await page.keyboard.press('Enter');
    await page.locator('h1', { hasText: title }).waitFor();
    assert.equal(new URL(page.url()).hash, `#/${path}`);
  }
  await page.getByRole('dialog', { name: 'Change your password' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a search for passwords shows none, and offers to change the own one', async () => {
  await at.server.publish('db.yaml', 'db:\n  password: hunter2-of-prod\n', { type: 'yaml' });
  const { page, wrong } = await visit(at, 'settings');
  await open(page);
  await page.keyboard.type('password');
  await page
    .getByRole('group', { name: 'Config content' })
    .getByRole('option', { name: /^db\.yaml.*password: •+$/ })
    .waitFor();
  assert.doesNotMatch(await page.content(), /hunter2/);
  assert.match(await page.getByRole('option', { selected: true }).last().innerText(), /^Change your password/);
  await shoot(page, 'palette-password');
  assert.deepEqual(wrong, []);
});

test('a config reader gets no actions or service lists', async () => {
  await at.server.publish('closed.yaml', 'a: 1');
  await at.server.publish('closed.yaml', 'a: 2');
  const { page, wrong } = await visit(at, 'settings');
  await page.route('**/v3/console/rnacos/session?*', async route => {
    const response = await route.fetch();
    const json = await response.json();
    Object.assign(json.data, { isAdministrator: false, permissions: [{ resource: 'public:*:config/*', action: 'r' }] });
    await route.fulfill({ response, json });
  });
  await page.reload();
  await page.getByRole('heading', { name: 'Settings', level: 1 }).waitFor();
  await open(page);
  await page.keyboard.type('closed');
  await option(page, /^closed\.yaml/)
    .first()
    .waitFor();
  assert.equal(await option(page, /Roll back/).count(), 0);
  await option(page, /^Configs with .* in the Data ID/).waitFor();
  assert.equal(await option(page, /^(Services with|Machines with)/).count(), 0);
  assert.deepEqual(wrong, []);
});

test('content is searched for a short Chinese word, and for a text that begins like a command', async () => {
  await at.server.publish('seata.txt', '# 超时\n# undo log');
  const { page, context, wrong } = await visit(at, 'settings');
  await open(page);
  await page.keyboard.type('undo log');
  await page.getByRole('group', { name: 'Config content' }).getByRole('option', { name: 'seata.txt' }).waitFor();
  await shoot(page, 'palette-command-and-search');
  await page.getByRole('combobox', { name: 'Search everything' }).fill('超时');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'seata.txt', level: 1 }).waitFor();
  assert.deepEqual(wrong, []);
  await context.close();
});
