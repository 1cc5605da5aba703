// What somebody needs who opens the console at night: on a phone, with a failing service, or for the first time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fits, go, isAccessible, setUp, shoot, visit } from './server.mjs';

const at = setUp();

/** Changes an answer of the server, as later versions of it give more. */
const adding = (page, path, change) =>
  page.route(`**/v3/console/${path}*`, async route => {
    const response = await route.fetch();
    const json = await response.json();
    change(json.data);
    await route.fulfill({ response, json });
  });

test('an empty server shows how to connect an application, with its own address', async () => {
  const { page, wrong } = await visit(at, '');
  const host = new URL(at.server.address).host;
  await page.getByRole('heading', { name: 'Welcome to rnacos' }).waitFor();
  await page.getByText(`spring.cloud.nacos.server-addr=${host}`).waitFor();
  for (const [name, text] of [
    ['Go', `NewServerConfig("127.0.0.1", ${host.split(':')[1]})`],
    ['Python', `"${host}"`],
    ['Node', `'${host}'`],
    ['curl', `http://${host}/nacos/v1/cs/configs`],
  ]) {
    await page.getByText(name, { exact: true }).click();
    await page.locator('pre').filter({ hasText: text }).waitFor();
  }
  await shoot(page, 'connect');
  await isAccessible(page);
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.getByRole('button', { name: 'Copy' }).last().click();
  await page.getByText('Copied').waitFor();
  assert.match(await page.evaluate(() => window.navigator.clipboard.readText()), /^curl /);
  // The examples use a config that exists, and do not overwrite it.
  await at.server.publish('mine.yaml', 'a: 1', { groupName: 'shop' });
  await page.reload();
  await page.getByText('optional:nacos:mine.yaml?group=shop').waitFor();
  await page.getByText('curl', { exact: true }).click();
  assert.doesNotMatch(await page.locator('pre').filter({ hasText: 'dataId=mine.yaml' }).innerText(), /content=/);
  assert.deepEqual(wrong, []);
});

test('a phone has everything: log-out, theme, language, cluster, and namespaces in lists', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'p', namespaceName: 'Production' });
  await at.server.ask('POST', '/v3/admin/ns/instance', {
    namespaceId: 'p',
    serviceName: 'pay',
    groupName: 'DEFAULT_GROUP',
    ip: '10.20.0.23',
    port: 8083,
    ephemeral: false,
  });
  const { page, wrong } = await visit(at, 'services', { viewport: { width: 390, height: 780 } });
  await page.getByText('Production, DEFAULT_GROUP').filter({ visible: true }).waitFor();
  await go(page, 'machines?address=10.20.0.23');
  const address = page.getByText('10.20.0.23:8083');
  await address.waitFor();
  const lines = await address.evaluate(one => {
    const range = document.createRange();
    range.selectNodeContents(one);
    return new Set([...range.getClientRects()].map(part => Math.round(part.top))).size;
  });
  assert.equal(lines, 1, 'the address is broken');
  await page.getByRole('button', { name: 'More' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Theme').selectOption('dark');
  assert.equal(await page.evaluate(() => document.documentElement.dataset.theme), 'dark');
  await dialog.getByRole('button', { name: '中文' }).waitFor();
  await fits(page, 'the menu');
  await isAccessible(page);
  await shoot(page, 'phone-more');
  await dialog.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('heading', { name: 'Log in to rnacos' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('services are filtered by problems and sorted by severity', async () => {
  const healthy = { sound: [true, true], half: [true, false], dead: [false, false] };
  for (const [name, both] of Object.entries(healthy))
    for (const [number, is] of both.entries()) await at.server.register(name, `10.9.0.${number + 1}`, { healthy: is });
  const { page, wrong } = await visit(at, 'services');
  await page.getByLabel('Only with problems').click();
  await page.getByRole('link', { name: 'sound' }).waitFor({ state: 'detached' });
  assert.deepEqual(await page.locator('tbody th a').allInnerTexts(), ['dead', 'half']);
  assert.deepEqual(wrong, []);
});

test('failure reasons, lost services and the cluster identity are shown if the server reports them', async () => {
  await at.server.register('ledger', '10.9.0.3');
  const { page, wrong } = await visit(at, 'settings');
  const atMs = Date.now() - 41_000;
  await adding(page, 'rnacos/session', data =>
    Object.assign(data, { clusterName: 'shanghai-prod', clusterColour: '#b8252b' }),
  );
  await adding(page, 'ns/instance/list', data =>
    Object.assign(data.pageItems[0], {
      healthy: false,
      check: { atMs, error: 'connection refused', failures: 3 },
      sinceMs: atMs,
    }),
  );
  await adding(page, 'rnacos/services', data =>
    Object.assign(data, {
      pageItems: [],
      troubled: 0,
      lost: [{ namespaceId: 'public', groupName: 'DEFAULT_GROUP', name: 'payment', atMs, subscribers: 12 }],
      lostCount: 1,
    }),
  );
  await go(page, 'service/public/DEFAULT_GROUP/ledger');
  await page.reload();
  await page.getByText('connection refused, 3 times').waitFor();
  await page.getByText('shanghai-prod').first().waitFor();
  assert.match(await page.title(), /ledger · shanghai-prod/);
  const band = await page
    .locator('.band')
    .evaluate(one => [one.getBoundingClientRect().width, window.getComputedStyle(one).backgroundColor]);
  assert.deepEqual(band, [1280, 'rgb(184, 37, 43)']);
  await shoot(page, 'why');
  await go(page, '');
  await page.getByRole('heading', { name: 'payment lost all instances' }).waitFor();
  await page.getByText('It had 12 subscribers at the time.').waitFor();
  await isAccessible(page);
  await shoot(page, 'lost');
  // The registry has forgotten it, and it is found all the same.
  await go(page, 'services?state=troubled');
  await page.getByText('No other matching services').waitFor();
  await page.getByText('payment lost all instances:').waitFor();
  await go(page, 'services?state=troubled&name=other');
  await page.getByText('payment lost all instances:').waitFor({ state: 'detached' });
  await go(page, 'services');
  await page.getByText('payment lost all instances:').waitFor();
  await page.route('**/v3/console/rnacos/services/lost?*', route =>
    route.fulfill({
      json: {
        code: 0,
        data: [{ namespaceId: 'public', groupName: 'DEFAULT_GROUP', name: 'payment', atMs, subscribers: 12 }],
      },
    }),
  );
  await page.unroute('**/v3/console/ns/instance/list*');
  await page.getByRole('button', { name: /^Search everything/ }).click();
  await page.getByRole('dialog').getByRole('combobox').fill('PAYM');
  await page.getByRole('option', { name: /^payment/ }).click();
  await page.getByText('The last instance was not deregistered').waitFor();
  assert.deepEqual(wrong, []);
});

test('many lost services take a few rows, and all are counted', async () => {
  const { page, wrong } = await visit(at, 'settings');
  const lost = Array.from({ length: 20 }, (_, number) => ({
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    name: `night-${number}`,
    atMs: Date.now(),
    subscribers: 0,
  }));
  await adding(page, 'rnacos/services', data =>
    Object.assign(data, { pageItems: [], troubled: 0, lost, lostCount: 24 }),
  );
  await go(page, '');
  await page.getByRole('heading', { name: '24 problems need attention' }).waitFor();
  assert.equal(await page.getByRole('article', { name: /^night-/ }).count(), 4);
  await page.getByRole('button', { name: 'Show 16 more' }).click();
  await page.getByText('Showing the latest 20 of 24.').waitFor();
  await isAccessible(page);
  assert.deepEqual(wrong, []);
});

test('a connected application is one row, and has a page', async () => {
  const { page, wrong } = await visit(at, 'settings');
  const connection = (id, module) => ({
    node: 1,
    client: {
      id,
      clientIp: '10.0.0.7',
      remote: `10.0.0.7:${id}`,
      version: 'Nacos-Java-Client:v2.5.1',
      appName: 'unknown',
      namespace: '',
      labels: [
        ['module', module],
        ['env', 'blue'],
      ],
      registeredMs: Date.now(),
      heardMs: Date.now(),
    },
  });
  const answer = (path, data) => page.route(path, route => route.fulfill({ json: { code: 0, data } }));
  const service = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', publisherInfo: null };
  const connections = [connection('1', 'naming'), connection('2', 'config')];
  const [{ client }] = connections;
  const process = {
    ip: client.clientIp,
    application: '',
    sdk: client.version,
    count: 1,
    begunMs: client.registeredMs,
    connections,
  };
  await answer('**/v3/console/rnacos/clients/processes?*', { silent: [], totalCount: 1, processes: [process] });
  await answer('**/v3/admin/ns/client/publish/list?*', [
    { ...service, serviceName: 'order', publisherInfo: { ip: '10.0.0.7', port: 8080, clusterName: 'DEFAULT' } },
  ]);
  await answer('**/v3/admin/ns/client/subscribe/list?*', [{ ...service, serviceName: 'stock' }]);
  await answer('**/v3/admin/cs/listener?*all=true', {
    listenersStatus: { 'order.yaml+DEFAULT_GROUP': '' },
    queryType: 'ip',
  });
  await go(page, 'clients');
  await page.getByRole('link', { name: 'order' }).waitFor();
  assert.equal(await page.locator('tbody tr').count(), 1);
  await page.getByText('10.0.0.7:8080').waitFor();
  await page.getByText('env=blue').waitFor();
  await page.getByRole('link', { name: 'order' }).click();
  await page.getByRole('heading', { name: 'order', level: 1 }).waitFor();
  for (const name of ['stock', 'order.yaml']) await page.getByRole('link', { name, exact: true }).waitFor();
  await isAccessible(page);
  await shoot(page, 'client');

  await answer('**/v3/console/rnacos/clients/processes?*', {
    silent: [],
    totalCount: 1,
    processes: [{ ...process, application: 'cart, shop', count: 3 }],
  });
  await go(page, 'clients?part=10.0');
  await page.locator('.foot').getByText('3 processes').waitFor();
  assert.deepEqual(wrong, []);
});
