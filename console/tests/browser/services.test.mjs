// Services, their instances, and machines.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, isAccessible, setUp, shoot, visit } from './server.mjs';

const at = setUp({ settings: { RNACOS_NAMING_KEEP_EMPTY_SERVICES: 'true' } });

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

test('a service is created, configured and deleted', async () => {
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

  await at.server.register('orders', '10.0.0.9');
  await page.reload();
  await page.getByText('Only a service without instances can be deleted.').waitFor();
  await page.getByRole('row').filter({ hasText: 'DEFAULT' }).getByRole('button', { name: 'Edit…' }).click();
  await dialog.getByLabel('Health check for persistent instances').selectOption('HTTP');
  await dialog.getByLabel('Use the instance port').uncheck();
  await dialog.getByLabel('Custom port').fill('8081');
  await confirm(page, 'Save');
  const cluster = (await described('orders')).clusterMap.DEFAULT;
  assert.deepEqual(
    [cluster.healthChecker.type, cluster.healthyCheckPort, cluster.useInstancePortForCheck],
    ['HTTP', 8081, false],
  );
  await shoot(page, 'service-settings');

  await at.server.call('DELETE', '/nacos/v1/ns/instance', {
    serviceName: 'orders',
    ip: '10.0.0.9',
    port: 80,
    ephemeral: false,
  });
  await page.getByText('Only a service without instances can be deleted.').waitFor({ state: 'detached' });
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
