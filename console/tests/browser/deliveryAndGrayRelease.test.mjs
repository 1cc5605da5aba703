// Clients fill in after a publish, and a new text goes to one of them, to more, and to everybody.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import http from 'node:http';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import {
  PASSWORD,
  confirm,
  fits,
  go,
  isAccessible,
  publish,
  published,
  release,
  releaseAtOnce,
  releasing,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

const GROUP = 'DEFAULT_GROUP';

/**
 * An application at an address of its own: it listens, reads what has changed, and listens again. After a notification,
 * it is no listener for `reloadMs`.
 */
function application(localAddress, dataId, { reloadMs = 0 } = {}) {
  let open = true;
  const ask = (method, path, headers = {}, body = '') =>
    new Promise((resolve, reject) => {
      const request = http.request(
        `${at.server.address}${path}`,
        { method, headers, localAddress, agent: false },
        response => {
          let text = '';
          response.on('data', part => (text += part));
          response.on('end', () => resolve(text));
        },
      );
      request.on('error', reject);
      request.end(body);
    });
  const live = async () => {
    const read = () => ask('GET', `/nacos/v1/cs/configs?dataId=${dataId}&group=${GROUP}`);
    for (let text = await read(); open; text = await read()) {
      const md5 = createHash('md5').update(text).digest('hex');
      const body = new URLSearchParams({ 'Listening-Configs': `${dataId}\u0002${GROUP}\u0002${md5}\u0001` }).toString();
      const changed = await ask(
        'POST',
        '/nacos/v1/cs/configs/listener',
        { 'Long-Pulling-Timeout': '10000', 'Content-Type': 'application/x-www-form-urlencoded' },
        body,
      );
      if (changed.trim()) await pause(reloadMs);
    }
  };
  live().catch(() => null);
  return { read: () => ask('GET', `/nacos/v1/cs/configs?dataId=${dataId}&group=${GROUP}`), end: () => (open = false) };
}

releasing('a new version is released to one client, then to all clients', async () => {
  await at.server.publish('shop.yaml', 'size: 10', { type: 'yaml' });
  const all = ['127.0.0.11', '127.0.0.12', '127.0.0.13'].map(address => application(address, 'shop.yaml'));
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'shop.yaml' };
  await until(
    'all listen',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', name)).listening === all.length,
  );
  const { page, wrong } = await visit(at, 'configs');
  await page.getByLabel('Data ID, group or application').fill('shop');
  await page.waitForURL(/name=shop/);
  await page.getByRole('link', { name: 'shop.yaml' }).click();
  await page.getByRole('link', { name: 'Listeners' }).click();
  await page.getByText('3 of 3 listeners are up to date').waitFor();
  await page.getByRole('row', { name: /^127\.0\.0\.12 .*Latest/ }).waitFor();
  await page.getByRole('link', { name: 'Content', exact: true }).click();
  await page.getByRole('textbox', { name: 'Content of shop.yaml' }).click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('0');
  await page.getByLabel('Reason for change').fill('SHOP-7');
  await page.getByRole('button', { name: 'Start gray release (10%)…' }).click();
  await page.getByText('Reaches 1 of 3 listening addresses.').waitFor();
  if (!(await release(page, 'Start gray release'))) await page.getByRole('link', { name: 'Listeners' }).click();
  await page.getByRole('heading', { name: 'Gray release running on 10% of clients' }).waitFor();
  await page.getByRole('group', { name: 'Gray version' }).getByText('1 client', { exact: true }).waitFor();
  await page.getByRole('group', { name: 'Stable version' }).getByText('2 clients').waitFor();
  const contents = async () => (await Promise.all(all.map(one => one.read()))).sort();
  assert.deepEqual(await contents(), ['size: 10', 'size: 10', 'size: 100']);
  assert.equal(await page.getByText(/\d of \d/).count(), 0, 'there is no second way to count');
  await isAccessible(page);
  await looksRight(page, 'release');
  await shoot(page, 'release');
  // The list, the overview and the page of a listener lead back to the release.
  await go(page, 'configs');
  await page.getByRole('rowheader', { name: 'shop.yaml Gray release' }).waitFor();
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Find by client IP' }).click();
  await page.getByRole('heading', { name: 'Machines', level: 1 }).waitFor();
  await page.getByRole('searchbox').fill('127.0.0.12');
  await page
    .getByRole('table', { name: 'Configs that this address listens to' })
    .getByRole('link', { name: 'shop.yaml' })
    .waitFor();
  await go(page, '');
  await page
    .getByRole('status')
    .filter({ hasText: 'Running gray releases: 1' })
    .getByRole('link', { name: 'shop.yaml' })
    .click();
  await page.getByRole('button', { name: 'Expand…' }).click();
  await page.getByText('Reaches 2 of 3 listening addresses.').waitFor();
  await page.getByRole('dialog').getByLabel('Reason for change').fill('no errors');
  await release(page, 'Expand');
  await page.getByRole('group', { name: 'Gray version' }).getByText('2 clients').waitFor();
  await page.getByRole('button', { name: 'Release to all clients…' }).click();
  await page
    .getByRole('dialog')
    .getByText(/1 more client/)
    .waitFor();
  await page.getByRole('dialog').locator('.cm-merge-b').getByText('100').waitFor();
  assert.deepEqual(await contents(), ['size: 10', 'size: 100', 'size: 100']);
  await release(page, 'Release to all clients', { isOwn: true });
  await page.getByText('Gray release running on').waitFor({ state: 'detached' });
  await until('all have it', async () =>
    (await Promise.all(all.map(one => one.read()))).every(text => text === 'size: 100'),
  );
  await releaseAtOnce(page, 'Undo');
  await page.getByRole('heading', { name: 'Gray release running on 50% of clients' }).waitFor();
  await page.getByRole('button', { name: 'Stop gray release…' }).click();
  await release(page, 'Stop gray release');
  await until('all have the old text', async () =>
    (await Promise.all(all.map(one => one.read()))).every(text => text === 'size: 10'),
  );
  await go(page, `config/public/${GROUP}/shop.yaml/history`);
  const started = page.getByRole('row').filter({ hasText: 'started a gray release' });
  await started.filter({ hasText: 'SHOP-7' }).waitFor();
  await started.filter({ hasText: /Reverted release \d+/ }).waitFor();
  // Under a rule, the reasons of the steps can have additions.
  await page
    .getByRole('row')
    .filter({ hasText: /SHOP-7.*no errors.*Gray release on 50% of clients/ })
    .first()
    .waitFor();

  // Only the change whose text is published has an effect, also when a filter hides that change.
  await go(page, 'activity');
  await page
    .getByRole('row')
    .filter({ hasText: 'Reverted release' })
    .getByText(/are up to date/)
    .waitFor();
  await page.getByLabel('Name, address or reason').fill('SHOP-7');
  await page.getByRole('row').filter({ hasText: 'Reverted release' }).first().waitFor({ state: 'detached' });
  await page
    .getByRole('row')
    .filter({ hasText: 'Gray release on' })
    .filter({ hasNotText: /gray version|ended/i })
    .getByRole('button', { name: 'Show diff' })
    .first()
    .click();
  await page.getByRole('dialog').getByText('size: 100').waitFor();
  assert.equal(await page.getByText(/are up to date/).count(), 0);
  for (const one of all) one.end();
  assert.deepEqual(wrong, []);
});

releasing('a fix during a gray release excludes the gray client, and is kept on release to all clients', async () => {
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'fixed.yaml' };
  await at.server.publish(name.dataId, 'pool: 1\nname: shop\nhost: old', { type: 'yaml' });
  await at.server.ask('POST', '/v3/console/cs/config/gray', {
    ...name,
    type: 'yaml',
    content: 'pool: 2\nname: shop\nhost: old',
    grayName: 'beta',
    grayType: 'beta',
    grayRuleExp: '127.0.0.21',
    grayPriority: 1,
  });
  // The first count after the publish misses the second client, and the page must not stop at it.
  const all = [application('127.0.0.21', name.dataId), application('127.0.0.22', name.dataId, { reloadMs: 2_000 })];
  await until(
    'both listen',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', name)).listening === all.length,
  );
  const trying = await visit(at, `config/public/${GROUP}/fixed.yaml/readers`);
  await trying.page.getByRole('heading', { name: 'Gray release running on 127.0.0.21' }).waitFor();

  const { page, context, wrong } = await visit(at, `config/public/${GROUP}/fixed.yaml`);
  await page.locator('.aside').getByText('These clients stay on their gray version: 127.0.0.21').waitFor();
  await typeAtEnd(page, name.dataId, 'er');
  await published(page, /1 of 2 clients updated\. These clients stay on their gray version: 127\.0\.0\.21\./, {
    isOwn: true,
  });
  await isAccessible(page);
  await shoot(page, 'apart');
  await context.close();

  await trying.page.getByText('After this gray release started, nacos published a new stable version.').waitFor();
  await trying.page.getByRole('button', { name: 'Release to all clients' }).click();
  await trying.page.getByRole('button', { name: 'Merge into the gray version…' }).click();
  await shoot(trying.page, 'together');
  await release(trying.page, 'Update gray version');
  await until(
    'the gray client has both changes',
    async () => (await all[0].read()) === 'pool: 2\nname: shop\nhost: older',
  );
  await trying.page.getByRole('button', { name: 'Release to all clients' }).click();
  await release(trying.page, 'Release to all clients');
  await until('both have both changes', async () =>
    (await Promise.all(all.map(one => one.read()))).every(text => text === 'pool: 2\nname: shop\nhost: older'),
  );
  for (const one of all) one.end();
  assert.deepEqual([...wrong, ...trying.wrong], []);
});

test('an expansion stops at a newer stable version, and the history shows the share of each step', async () => {
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'steps.txt' };
  await at.server.publish(name.dataId, 'stable');
  const { expression } = await at.server.ask('GET', '/v3/console/rnacos/gray/plan', {
    ...name,
    grayName: 'percent',
    percent: 10,
  });
  await at.server.ask('POST', '/v3/console/cs/config/gray', {
    ...name,
    content: 'gray',
    grayName: 'percent',
    grayType: 'percent',
    grayRuleExp: expression,
    grayPriority: 1,
  });
  const { page, wrong } = await visit(at, `config/public/${GROUP}/steps.txt/readers`);
  await page.getByRole('button', { name: 'Expand…' }).waitFor();
  await at.server.publish(name.dataId, 'hotfix');
  await page.getByRole('button', { name: 'Expand…' }).click();
  await page
    .getByRole('dialog', { name: 'The gray version is missing a change' })
    .getByRole('button', { name: 'Cancel' })
    .click();
  await at.server.publish(name.dataId, 'stable');
  for (const percent of [50, 100]) {
    await page.getByRole('button', { name: 'Expand…' }).click();
    await confirm(page, 'Expand');
    await page.getByRole('heading', { name: `Gray release running on ${percent}% of clients` }).waitFor();
  }
  await at.server.publish(name.dataId, 'hotfix');
  await page.reload();
  await page.getByText('After this gray release started, nacos published a new stable version.').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Expand…' }).count(), 0);
  await page.getByRole('link', { name: 'History' }).click();
  const shares = page.getByRole('table', { name: 'Versions, newest first' }).getByText(/^Gray version for/);
  await shares.first().waitFor();
  assert.deepEqual(
    await shares.allInnerTexts(),
    [100, 50, 10].map(percent => `Gray version for ${percent}% of clients`),
  );
  assert.deepEqual(wrong, []);
});

test('releasing to all clients starts from the current version, and its undo shows which clients get which version', async () => {
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'stale.yaml' };
  await at.server.publish(name.dataId, 'pool: 1\nname: shop\nhost: old', { type: 'yaml' });
  await at.server.ask('POST', '/v3/console/cs/config/gray', {
    ...name,
    type: 'yaml',
    content: 'pool: 2\nname: shop\nhost: old',
    grayName: 'beta',
    grayType: 'beta',
    grayRuleExp: '127.0.0.41',
    grayPriority: 1,
  });
  const { page, wrong } = await visit(at, `config/public/${GROUP}/stale.yaml`);
  await page.getByRole('radio', { name: '127.0.0.41' }).check();
  await at.server.publish(name.dataId, 'pool: 1\nname: shop\nhost: new', { type: 'yaml' });
  await page.getByRole('button', { name: 'Release to all clients…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Merge into the gray version…' }).click();
  await confirm(page, 'Update gray version');
  await page.getByRole('button', { name: 'Release to all clients…' }).click();
  await dialog.locator('.cm-merge-a').getByText('new').waitFor();
  await dialog.getByRole('button', { name: 'Propose or schedule…' }).click();
  await confirm(page, 'Propose');
  await page.getByRole('button', { name: 'Publish…' }).click();
  await confirm(page, 'Publish');
  await page.getByRole('button', { name: 'Undo…' }).click();
  await dialog
    .getByText(
      '127.0.0.41 will stay on the gray version until you stop it. All other clients return to the previous stable version.',
    )
    .waitFor();
  await confirm(page, 'Undo');
  await page.getByRole('region', { name: 'Gray release' }).getByRole('button', { name: 'Stop gray release' }).waitFor();
  await page.getByText('The gray release is running again').waitFor();
  assert.equal(await at.server.read(name.dataId), 'pool: 1\nname: shop\nhost: new');
  assert.deepEqual(wrong, []);
});

releasing('a rollback can start as a gray release to one client', async () => {
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'careful.yaml' };
  for (const size of [1, 2]) await at.server.publish(name.dataId, `size: ${size}`, { type: 'yaml' });
  const all = ['127.0.0.31', '127.0.0.32'].map(address => application(address, name.dataId));
  await until(
    'both listen',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', name)).listening === all.length,
  );
  const { page, wrong } = await visit(at, `config/public/${GROUP}/careful.yaml/history`);
  await page.getByRole('button', { name: /^Roll back to / }).click();
  await page.getByLabel('Gray release to 10% of clients first').check();
  if (await release(page, 'Start gray release'))
    await page.getByRole('heading', { name: 'Gray release running on 10% of clients' }).waitFor();
  assert.deepEqual((await Promise.all(all.map(one => one.read()))).sort(), ['size: 1', 'size: 2']);
  for (const one of all) one.end();
  assert.deepEqual(wrong, []);
});

test('no gray release is offered if all clients share one address', async () => {
  await at.server.publish('shared.yaml', 'size: 10');
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'shared.yaml' };
  const all = ['127.0.0.15', '127.0.0.15'].map(address => application(address, name.dataId));
  await until(
    'both listen',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', name)).listening === all.length,
  );
  const { page, wrong } = await visit(at, `config/public/${GROUP}/shared.yaml`);
  await typeAtEnd(page, 'shared.yaml', '0');
  await page.getByText('A gray release by percent is not possible: all clients have the same address.').waitFor();
  assert.equal(await page.getByRole('button', { name: /^Start gray release/ }).count(), 0);
  for (const one of all) one.end();
  assert.deepEqual(wrong, []);
});

releasing('a gray release to an unused address reaches no client', async () => {
  await at.server.publish('nobody.yaml', 'size: 10');
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'nobody.yaml' };
  await at.server.ask('POST', '/v3/console/cs/config/gray', {
    ...name,
    content: 'size: 20',
    grayName: 'beta',
    grayType: 'beta',
    grayRuleExp: '10.0.0.1',
    grayPriority: 1,
  });
  const one = application('127.0.0.14', name.dataId);
  await until(
    'it listens',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', name)).listening === 1,
  );
  const { page, wrong } = await visit(at, `config/public/${GROUP}/nobody.yaml`);
  await page.getByRole('radio', { name: 'Gray version for 10.0.0.1 (0 clients)' }).check();
  await page.getByRole('textbox', { name: 'Content of nobody.yaml' }).click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('0');
  await publish(page, { isOwn: true });
  await page.getByText('No connected client matches this gray release.').waitFor();
  await shoot(page, 'nobody');
  await go(page, `config/public/${GROUP}/nobody.yaml/readers`);
  await page.getByRole('group', { name: 'Stable version' }).getByText('1 client', { exact: true }).waitFor();
  one.end();
  assert.deepEqual(wrong, []);
});

test('outdated clients are listed with the reason, notified again, and filtered by status', async () => {
  const { page, wrong } = await visit(at, 'settings', { viewport: { width: 400, height: 800 }, colorScheme: 'dark' });
  const client = (ip, more) => ({
    ip,
    id: `1_${ip}_4`,
    md5: 'a',
    variant: '',
    isCurrent: true,
    agent: 'Nacos-Java-Client:v2.5.1',
    app: 'order',
    heardMs: Date.now(),
    ...more,
  });
  const clients = [
    client('10.0.0.1', { isCurrent: false, heardMs: Date.now() - 60_000 }),
    client('10.0.0.2', { isCurrent: false }),
    client('10.0.0.3'),
  ];
  let notified = 0;
  await page.route('**/v3/console/rnacos/configs/listeners*', route => {
    if (route.request().method() === 'PUT') notified += 1;
    return route.fulfill({
      json: {
        code: 0,
        data: route.request().method() === 'PUT' ? { count: 2 } : { listening: 3, current: 1, clients, silent: [] },
      },
    });
  });
  await go(page, `config/public/${GROUP}/shop.yaml/readers`);
  await page.getByText('1 of 3 listeners are up to date').waitFor();
  await page.getByText('The client may be down. Last message:').waitFor();
  await page.getByText('Notified, but has not fetched the new version.').waitFor();
  await fits(page, 'late clients');
  await isAccessible(page);
  await shoot(page, 'late');
  await page.getByRole('button', { name: 'Notify again' }).click();
  await page.getByText('Notified 2 clients again.').waitFor();
  assert.equal(notified, 1);
  for (const [label, shown, hidden] of [
    ['Up to date (1)', '10.0.0.3', '10.0.0.1'],
    ['Not up to date (2)', '10.0.0.1', '10.0.0.3'],
  ]) {
    await page.getByLabel('Filter by status').selectOption({ label });
    await page.getByText(hidden).waitFor({ state: 'detached' });
    await page.getByText(shown).waitFor();
  }
  await page.getByLabel('Filter by status').selectOption('gray');
  await page.getByText('No matching listeners').waitFor();
  assert.deepEqual(wrong, []);
});

test('the focus stays in the page when a gray release starts and stops', async () => {
  const name = { namespaceId: 'public', groupName: GROUP, dataId: 'focus.yaml' };
  await at.server.publish(name.dataId, 'size: 1');
  const all = ['127.0.0.51', '127.0.0.52'].map(address => application(address, name.dataId));
  await until(
    'both listen',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', name)).listening === all.length,
  );
  const { page, wrong } = await visit(at, `config/public/${GROUP}/focus.yaml`);
  const stop = page.getByRole('button', { name: 'Stop gray release…' });
  await typeAtEnd(page, name.dataId, '0');
  await page.getByRole('button', { name: 'Start gray release (10%)…' }).click();
  await confirm(page, 'Start gray release');
  await stop.waitFor();
  await page.locator('main:focus-within').waitFor();
  await stop.click();
  await confirm(page, 'Stop gray release');
  await stop.waitFor({ state: 'detached' });
  await page.locator('main:focus-within').waitFor();
  for (const one of all) one.end();
  assert.deepEqual(wrong, []);
});

test('a listener is shown with its user and the services that it provides', async () => {
  await at.server.publish('orders.yaml', 'size: 1');
  await at.server.addUser('orders-app');
  const login = await at.server.call('POST', '/nacos/v1/auth/login', { username: 'orders-app', password: PASSWORD });
  const { accessToken } = JSON.parse(login.text);
  await at.server.register('orders', '127.0.0.1', {
    ephemeral: true,
    metadata: '{"preserved.heart.beat.timeout":"120000","preserved.ip.delete.timeout":"120000"}',
  });
  const md5 = createHash('md5').update('size: 1').digest('hex');
  const listening = { 'Listening-Configs': `orders.yaml\u0002${GROUP}\u0002${md5}\u0001` };
  const poll = at.server.call('POST', '/nacos/v1/cs/configs/listener', listening, {
    'Long-Pulling-Timeout': '120000',
    accessToken,
  });

  const { page, wrong } = await visit(at, `config/public/${GROUP}/orders.yaml/readers`);
  const listener = page.getByRole('rowheader', { name: /^127\.0\.0\.1 / });
  await listener.getByText('logged in as orders-app').waitFor();
  await listener.getByText(`Provides public/${GROUP}/orders`).waitFor();
  await shoot(page, 'listener-identity');
  await at.server.publish('orders.yaml', 'size: 2');
  await poll;
  assert.deepEqual(wrong, []);
});
