// Services, their instances, and machines.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { PASSWORD, confirm, fits, go, isAccessible, makeNode, setUp, shoot, until, visit } from './server.mjs';

const at = setUp();

const described = serviceName =>
  at.server.ask('GET', '/v3/admin/ns/service', { serviceName, groupName: 'DEFAULT_GROUP', namespaceId: 'public' });

/** Instances by address, as operators see them. */
const instances = async serviceName => {
  const found = await at.server.ask('GET', '/v3/console/ns/instance/list', {
    serviceName,
    groupName: 'DEFAULT_GROUP',
    namespaceId: 'public',
    pageNo: 1,
    pageSize: 100,
  });
  return Object.fromEntries(found.pageItems.map(one => [one.ip, one]));
};

const servicePage = name => `service/public/DEFAULT_GROUP/${name}`;

async function selectAction(page, address, name) {
  await page.getByRole('row').filter({ hasText: address }).getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name }).click();
}

/** Takes an instance offline without a time limit. */
const takeOffline = (server, serviceName, ip) =>
  server.ask('PUT', '/v3/console/rnacos/instances', {
    enabled: false,
    instances: JSON.stringify([
      { namespaceId: 'public', groupName: 'DEFAULT_GROUP', serviceName, ip, port: 80, clusterName: 'DEFAULT' },
    ]),
  });

let checkingNode;

/** A second server. It checks persistent instances, so those must be listeners of these tests. */
async function startCheckingNode() {
  const server = await makeNode(at.folder, {
    RNACOS_INIT_ADMIN_PASSWORD: PASSWORD,
    RNACOS_NAMING_HEALTH_CHECK_NETWORKS: '127.0.0.1/32',
    RNACOS_NAMING_HEALTH_CHECK_PORTS: '1-65535',
  });
  at.nodes.push(server);
  await server.start();
  const login = { username: 'nacos', password: PASSWORD };
  await until('a login', async () => (await server.call('POST', '/nacos/v1/auth/login', login)).status === 200);
  return { browser: at.browser, server };
}

test('a service is created, gets a persistent instance, is configured and deleted', async () => {
  const { page, wrong } = await visit(at, 'services');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New service…' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('orders');
  await confirm(page, 'Create');
  await page.getByRole('heading', { name: 'orders', level: 1 }).waitFor();
  assert.equal((await described('orders')).protectThreshold, 0);

  await page.getByRole('link', { name: 'Settings' }).last().click();
  await page.getByLabel('Protection threshold').fill('0.5');
  await page.getByLabel('Metadata').fill('team=red\nurl=http://x/?a=b');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Saved.').waitFor();
  const { protectThreshold, metadata } = await described('orders');
  assert.deepEqual([protectThreshold, metadata], [0.5, { team: 'red', url: 'http://x/?a=b' }]);

  await page.getByLabel('Protection threshold').fill('0.6');
  await page.getByText('Saved.').waitFor({ state: 'detached' });

  await page.getByRole('button', { name: 'Add instance…' }).click();
  await dialog.getByLabel('IP address or host name').fill('10.0.0.9');
  await dialog.getByLabel('Port').fill('80');
  await dialog.getByLabel('Metadata').fill('zone=a');
  await isAccessible(page);
  await confirm(page, 'Add instance');
  const added = (await instances('orders'))['10.0.0.9'];
  assert.deepEqual([added.port, added.ephemeral, added.metadata], [80, false, { zone: 'a' }]);
  await page.getByText('Only a service without instances can be deleted.').waitFor();
  await page.getByRole('row').filter({ hasText: 'DEFAULT' }).getByRole('button', { name: 'Edit…' }).click();
  await dialog.getByLabel('Health check for persistent instances').selectOption('HTTP');
  await dialog.getByLabel('Use the instance port').uncheck();
  await dialog.getByLabel('Custom port').fill('');
  assert.equal(await dialog.getByLabel('Custom port').evaluate(field => field.validity.valueMissing), true);
  await dialog.getByLabel('Custom port').fill('8081');
  await confirm(page, 'Save');
  const cluster = (await described('orders')).clusterMap.DEFAULT;
  assert.deepEqual(
    [cluster.healthChecker.type, cluster.healthyCheckPort, cluster.useInstancePortForCheck],
    ['HTTP', 8081, false],
  );
  await shoot(page, 'service-settings');

  await go(page, servicePage('orders'));
  await selectAction(page, '10.0.0.9', 'Remove…');
  await confirm(page, 'Remove instance');
  await page.getByText('Callers of this service get an empty list.').waitFor();
  await page.setViewportSize({ width: 320, height: 700 });
  const tab = await page.locator('.tabs').getByRole('link', { name: 'Settings' }).boundingBox();
  assert.ok(tab.x + tab.width <= 320, 'the last tab is visible on a phone');
  await go(page, `${servicePage('orders')}/settings`);
  await page.getByRole('button', { name: 'Delete service…' }).click();
  await confirm(page, 'Delete orders');
  await page.getByRole('heading', { name: 'Services', level: 1 }).waitFor();
  const { text } = await at.server.call('GET', '/nacos/v1/ns/service/list', { pageNo: 1, pageSize: 100 });
  assert.ok(!JSON.parse(text).doms.includes('orders'), text);
  assert.deepEqual(wrong, []);
});

test('instances get weights and metadata, and are taken offline individually or in bulk', async () => {
  for (const ip of ['10.1.0.1', '10.1.0.2', '10.1.0.3']) await at.server.register('pay', ip, { metadata: 'zone=a' });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/pay');
  const dialog = page.getByRole('dialog');
  const row = ip => page.getByRole('row').filter({ hasText: ip });
  await row('10.1.0.1').getByRole('button', { name: 'Edit…' }).click();
  await dialog.getByLabel('Weight').fill('2.5');
  for (const [typed, line] of [
    ['zone=b\nversion 2', 2],
    ['=2', 1],
  ]) {
    await dialog.getByLabel('Metadata').fill(typed);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.getByText(`Line ${line} of the metadata is not name=value.`).waitFor();
  }
  await dialog.getByLabel('Metadata').fill('zone=b\nversion=2');
  await confirm(page, 'Save');
  const first = (await instances('pay'))['10.1.0.1'];
  assert.deepEqual([first.weight, first.metadata, first.enabled], [2.5, { zone: 'b', version: '2' }, true]);

  await row('10.1.0.1').getByText('version=2').waitFor();
  await row('10.1.0.1').getByRole('button', { name: 'Edit…' }).click();
  await dialog.getByText('Deleting a line restores the registered value').waitFor();
  await dialog.getByLabel('Metadata').fill('');
  await confirm(page, 'Save');
  assert.deepEqual((await instances('pay'))['10.1.0.1'].metadata, { zone: 'a' });
  await page.getByText(/Not removed, because the instance has registered it: zone\.?\s*$/).waitFor();

  const out = async () =>
    Object.values(await instances('pay'))
      .filter(one => !one.enabled)
      .map(one => one.ip)
      .sort();
  await row('10.1.0.1').getByRole('button', { name: 'Take offline…' }).click();
  await dialog.getByLabel('Duration').selectOption('1800');
  await confirm(page, 'Take offline');
  assert.deepEqual(await out(), ['10.1.0.1']);
  await row('10.1.0.1').getByRole('button', { name: 'Bring online' }).click();
  await page.getByText('3 of 3 instances receive traffic.').waitFor();
  assert.deepEqual(await out(), []);

  for (const ip of ['10.1.0.2', '10.1.0.3']) await page.getByLabel(`Select ${ip}:80`).check();
  await page.getByRole('button', { name: 'Take offline…' }).last().click();
  await dialog.getByText('1 other instance will receive the traffic.').waitFor();
  // A chosen instance that changes while the dialog is open is still no other one.
  await at.server.ask('PUT', '/v3/console/ns/instance', {
    serviceName: 'pay',
    groupName: 'DEFAULT_GROUP',
    namespaceId: 'public',
    ip: '10.1.0.2',
    port: 80,
    metadata: '{"seen":"again"}',
  });
  await page.getByText('seen=again').waitFor({ state: 'attached', timeout: 20_000 });
  await dialog.getByText('1 other instance will receive the traffic.').waitFor();
  await confirm(page, 'Take offline');
  assert.deepEqual(await out(), ['10.1.0.2', '10.1.0.3']);
  await shoot(page, 'instances-out');
  for (const ip of ['10.1.0.2', '10.1.0.3']) await page.getByLabel(`Select ${ip}:80`).check();
  await page.getByRole('button', { name: 'Bring online' }).last().click();
  await page.getByText('3 of 3 instances receive traffic.').waitFor();
  assert.deepEqual(await out(), []);
  assert.deepEqual(wrong, []);
});

test('a machine is taken offline in all its services and brought online', async () => {
  for (const [service, ip] of [
    ['cart', '10.0.0.1'],
    ['cart', '10.0.0.2'],
    ['stock', '10.0.0.1'],
  ])
    await at.server.register(service, ip);
  const { page, wrong } = await visit(at, 'machines?address=10.0.0.1');
  await page.getByRole('button', { name: 'Take 2 offline…' }).click();
  await page.getByText('These services would have no instances left:').waitFor();
  await shoot(page, 'machine');
  await page.getByRole('button', { name: 'Take offline', exact: true }).click();
  await page.getByRole('button', { name: 'Bring 1 online' }).waitFor();
  const list = async service =>
    JSON.parse((await at.server.call('GET', '/nacos/v1/ns/instance/list', { serviceName: service })).text).hosts.length;
  assert.deepEqual([await list('cart'), await list('stock')], [1, 1], 'the last one of stock stays in');
  await page.getByRole('button', { name: 'Bring 1 online' }).click();
  await page.getByRole('button', { name: 'Take 2 offline…' }).waitFor();
  assert.equal(await list('cart'), 2);
  await page.getByText('Brought online:').waitFor();
  await page.getByRole('link', { name: 'cart' }).click();
  await page.getByText('2 of 2 instances receive traffic.').waitFor();
  await isAccessible(page);
  await shoot(page, 'service');
  assert.deepEqual(wrong, []);
});

test('two people who change an instance at the same time keep both changes', async () => {
  await at.server.register('shared', '10.0.0.5', { metadata: JSON.stringify({ version: '1', zone: 'a' }) });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/shared');
  await page.getByRole('button', { name: 'Edit…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Weight').fill('5');
  await dialog.getByLabel('Metadata').fill('version=2\nzone=a');
  const place = {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    serviceName: 'shared',
    ip: '10.0.0.5',
    port: 80,
    ephemeral: false,
  };
  await at.server.ask('PUT', '/v3/admin/ns/instance/partial', {
    ...place,
    enabled: false,
    metadata: JSON.stringify({ version: '1', zone: 'b' }),
  });
  // The page has seen it.
  await page.getByText('Bring online').waitFor({ state: 'attached' });
  await confirm(page, 'Save');
  const { enabled, weight, metadata } = (await instances('shared'))['10.0.0.5'];
  assert.deepEqual({ enabled, weight, metadata }, { enabled: false, weight: 5, metadata: { version: '2', zone: 'b' } });
  assert.deepEqual(wrong, []);
});

test('the settings of a service keep what their form does not show', async () => {
  const service = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', serviceName: 'selective' };
  const [selector, metadata] = [
    { type: 'label', expression: 'CONSUMER.label.zone = PROVIDER.label.zone' },
    { note: 'two\nlines', 'a=b': 'c' },
  ];
  await at.server.ask('POST', '/v3/console/ns/service', {
    ...service,
    protectThreshold: 0,
    selector: JSON.stringify(selector),
    metadata: JSON.stringify(metadata),
  });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/selective/settings');
  await page.getByLabel('Protection threshold').fill('0.5');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Saved.').waitFor();
  const now = await at.server.ask('GET', '/v3/console/ns/service', service);
  assert.deepEqual([now.protectThreshold, now.selector.expression, now.metadata], [0.5, selector.expression, metadata]);
  assert.deepEqual(wrong, []);
});

test('a large service is paged, and the filter searches all pages', async () => {
  // Ephemeral instances register faster. These need no heartbeat during the test.
  const metadata = JSON.stringify({
    'preserved.heart.beat.timeout': '600000',
    'preserved.ip.delete.timeout': '600000',
  });
  for (let port = 1001; port <= 1501; port += 1)
    await at.server.register('large', '127.0.9.1', { port, ephemeral: true, metadata });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/large?page=3');
  await page.getByText('501 instances', { exact: true }).waitFor();
  const addresses = page.locator('tbody th[scope=row]');
  assert.equal(await addresses.count(), 101);
  const [last] = /[\d.]+:\d+/.exec(await addresses.last().innerText());
  // The actions of a selection do not cover the pager.
  await page.locator('tbody [type=checkbox]').first().check();
  const [pager, actions] = await Promise.all((await page.locator('.foot').all()).map(one => one.boundingBox()));
  assert.ok(pager.y + pager.height <= actions.y + 1);
  await page.getByText('Previous').click();
  await page.getByText('2 of 3', { exact: true }).waitFor();
  await page.getByLabel('Filter instances').fill(last);
  await page.getByText('1 instance', { exact: true }).waitFor();
  await page.getByRole('button', { name: /^Edit/ }).click();
  await page.getByRole('dialog').getByText('Namespace public').waitFor();
  await page.getByRole('dialog').getByLabel('Weight').fill('7');
  await confirm(page, 'Save');
  await page.getByRole('cell', { name: '7', exact: true }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a machine stays online if its service has lost the other instance since the page was loaded', async () => {
  for (const ip of ['10.7.0.1', '10.7.0.2']) await at.server.register('drained', ip);
  const { page, wrong } = await visit(at, 'machines?address=10.7.0.1');
  await page.getByRole('button', { name: 'Take 1 offline…' }).click();
  await page.getByText('Every service has other instances').waitFor();
  await at.server.register('drained', '10.7.0.2', { weight: 0 });
  await page.getByRole('button', { name: 'Take offline', exact: true }).click();
  await page.getByText('A service has lost its other instances in the meantime.').waitFor();
  await page.getByText('These services would have no instances left:').waitFor();
  assert.deepEqual(wrong, []);
});

test('traffic follows the protection threshold, and a time limit spares an open-ended maintenance', async () => {
  await at.server.register('guarded', '10.8.0.1');
  await at.server.register('guarded', '10.8.0.2', { healthy: false });
  await at.server.register('guarded', '10.8.0.3');
  await takeOffline(at.server, 'guarded', '10.8.0.3');
  await at.server.call('PUT', '/nacos/v1/ns/service', { serviceName: 'guarded', protectThreshold: 0.6 });
  const { page, wrong } = await visit(at, servicePage('guarded'));
  const dialog = page.getByRole('dialog');
  await page.getByText('The protection threshold is reached').waitFor();
  await page.getByText('2 of 3 instances receive traffic.').waitFor();
  assert.equal(await page.getByRole('cell', { name: '50 %' }).count(), 2);

  await page.getByRole('button', { name: 'Add instance…' }).click();
  await dialog.getByLabel('IP address or host name').fill('10.8.0.2');
  await dialog.getByLabel('Port').fill('80');
  await dialog.getByRole('button', { name: 'Add instance' }).click();
  await dialog.getByText('The service already has an instance at 10.8.0.2:80.').waitFor();
  await confirm(page, 'Cancel');

  for (const ip of ['10.8.0.2', '10.8.0.3']) await page.getByLabel(`Select ${ip}:80`).check();
  await page.getByRole('button', { name: 'Take offline…' }).last().click();
  await dialog.getByText('Already offline: 1.').waitFor();
  await dialog.getByLabel('Duration').selectOption('1800');
  await confirm(page, 'Take offline');
  await page.getByText('left unchanged: 10.8.0.3:80').waitFor();
  const now = await instances('guarded');
  assert.ok(now['10.8.0.2'].untilMs);
  assert.deepEqual([now['10.8.0.3'].enabled, now['10.8.0.3'].untilMs ?? null], [false, null]);
  await page.setViewportSize({ width: 390, height: 780 });
  await fits(page, 'the instances');
  assert.deepEqual(wrong, []);
});

test('the health of a persistent instance is checked, and can be set once its check is removed', async context => {
  const checking = await (checkingNode ??= startCheckingNode());
  const { server } = checking;
  // The server may check only the first address.
  for (const ip of ['127.0.0.1', '127.0.0.2']) {
    const listener = createServer((_, response) => response.writeHead(500).end()).listen(0, ip);
    context.after(() => listener.close());
    await once(listener, 'listening');
    await server.register('database', ip, { port: listener.address().port });
  }
  const { page, wrong } = await visit(checking, servicePage('database'));
  const dialog = page.getByRole('dialog');
  const row = page.getByRole('row').filter({ hasText: '127.0.0.1' });
  const setCheck = async kind => {
    await selectAction(page, '127.0.0.1', 'Edit health check…');
    await dialog.getByLabel('Health check for persistent instances').selectOption(kind);
    await confirm(page, 'Save');
  };
  await setCheck('HTTP');
  await row.getByText('500', { exact: false }).and(page.locator('.under')).waitFor({ timeout: 60_000 });
  await page.getByText('this server is not allowed to check it').waitFor({ timeout: 60_000 });
  await go(page, `${servicePage('database')}/settings`);
  await page.getByText('Instances that this server is not allowed to check: 1.').waitFor();

  await go(page, servicePage('database'));
  await selectAction(page, '127.0.0.1', 'Set health…');
  await dialog.getByRole('button', { name: 'Set health' }).click();
  await dialog.getByRole('alert').waitFor();
  await confirm(page, 'Cancel');

  await setCheck('NONE');
  await row.getByText('500', { exact: false }).and(page.locator('.under')).waitFor({ state: 'detached' });
  await selectAction(page, '127.0.0.1', 'Set health…');
  await dialog.getByLabel('Status').selectOption('Healthy');
  await confirm(page, 'Set health');
  await page.getByText('2 of 2 instances receive traffic.').waitFor();
  assert.deepEqual(wrong, []);
});

test('only online instances count for an outage, and a restart keeps its start', async () => {
  const checking = await (checkingNode ??= startCheckingNode());
  const { server } = checking;
  const setTimeouts = (method, serviceName, ip, ms) =>
    server.call(method, '/nacos/v1/ns/instance', {
      serviceName,
      ip,
      port: 80,
      metadata: `preserved.heart.beat.interval=500,preserved.heart.beat.timeout=${ms},preserved.ip.delete.timeout=${ms}`,
    });
  const register = (serviceName, ip) => setTimeouts('POST', serviceName, ip, 600_000);
  const crash = (serviceName, ip) => setTimeouts('POST', serviceName, ip, 2_000);
  await register('checkout', '10.6.0.2');
  for (const service of ['rebooted', 'checkout']) {
    await register(service, '10.6.0.1');
    await takeOffline(server, service, '10.6.0.1');
  }
  await crash('rebooted', '10.6.0.1');
  await crash('checkout', '10.6.0.2');
  const lostServices = () => server.ask('GET', '/v3/console/rnacos/services/lost');
  const outage = await until('an outage', async () => (await lostServices())[0], 60);

  const { page, wrong } = await visit(checking, '');
  const card = page.getByRole('article', { name: 'checkout lost all online instances' });
  await card.getByText('Its last instance was 10.6.0.2:80.').waitFor();
  assert.equal(await page.getByRole('article', { name: /checkout|rebooted/ }).count(), 1);
  assert.equal(await page.locator('.tile.is-bad').count(), 2);
  await go(page, 'activity');
  await page.getByRole('row', { name: /checkout.*10\.6\.0\.2/ }).waitFor();
  await go(page, servicePage('checkout'));
  await page.getByText('Lost all online instances').waitFor();

  await server.end();
  await server.start();
  const restored = await until('the outage', async () => (await lostServices())[0], 60);
  assert.equal(restored.name, 'checkout');
  assert.ok(Math.abs(restored.atMs - outage.atMs) < 2_500, `${restored.atMs} is not ${outage.atMs}`);

  await page.getByRole('button', { name: 'Bring online' }).click();
  await until('the recovery', async () => (await lostServices())[0].endMs);
  assert.deepEqual(wrong, []);
});
