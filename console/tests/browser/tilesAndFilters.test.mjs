// The tiles of the overview, and the filters of the lists that they lead to.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fits, go, isAccessible, setUp, until, visit } from './server.mjs';

const at = setUp();

async function hasTexts(locator, expected) {
  let texts;
  await until(
    () => `${expected}, but found ${texts}`,
    async () => {
      texts = (await locator.allInnerTexts()).map(text => text.replace(/\s+/g, ' ').trim());
      return texts.join('\n') === expected.join('\n');
    },
  );
}

test('the tiles show counts and status, and lead to the services with problems', async () => {
  const { page, context, wrong } = await visit(at, '');
  const tiles = page.getByRole('list', { name: 'Status' }).getByRole('link');
  await hasTexts(tiles, [
    'Nodes 1 All healthy',
    'Services 0 None yet',
    'Instances 0 None yet',
    'Configs 0 None yet',
    'Clients 0 No gRPC connections',
  ]);
  await at.server.publish('shop.yaml', 'size: 1');
  await at.server.register('cart', '10.0.0.1');
  await at.server.register('pay', '10.0.0.2', { healthy: false });
  await page.reload();
  await hasTexts(page.locator('.tile.is-bad'), ['Services 2 1 with problems', 'Instances 2 1 unhealthy']);
  await page.getByRole('link', { name: 'Configs 1 Last change' }).waitFor();
  await isAccessible(page);
  await tiles.filter({ hasText: 'Services' }).click();
  await hasTexts(page.locator('tbody').getByRole('link'), ['pay']);
  assert.deepEqual(wrong, []);
  await context.close();
});

test('the selected namespace follows from page to page, and each tab has its own', async () => {
  for (const namespaceId of ['dev', 'test']) {
    await at.server.ask('POST', '/v3/admin/core/namespace', {
      customNamespaceId: namespaceId,
      namespaceName: namespaceId,
    });
    await at.server.publish(`${namespaceId}.yaml`, 'size: 1', { namespaceId });
  }
  const selector = tab => tab.getByRole('combobox', { name: 'Namespace', exact: true });
  const configs = tab => tab.getByRole('link', { name: /^(dev|test)\.yaml$/ });
  const open = async (tab, name) => {
    await tab.getByRole('navigation', { name: 'Main' }).getByRole('link', { name, exact: true }).click();
    await tab.getByRole('heading', { name, level: 1 }).waitFor();
  };
  const { page, context, wrong } = await visit(at, 'configs');
  await selector(page).selectOption('dev');
  await hasTexts(configs(page), ['dev.yaml']);
  for (const name of ['Services', 'Proposals', 'AI', 'Activity']) {
    await open(page, name);
    assert.equal(await selector(page).inputValue(), 'dev', name);
  }
  // The URL of this page has no namespace.
  await open(page, 'Machines');
  const other = await context.newPage();
  await other.goto(`${at.server.address}/nacos/#/configs?namespaceId=test`);
  await hasTexts(configs(other), ['test.yaml']);
  await open(page, 'Namespaces');
  await open(page, 'Configs');
  await hasTexts(configs(page), ['dev.yaml']);
  await open(other, 'Services');
  assert.equal(await selector(other).inputValue(), 'test');
  await go(page, 'configs');
  await hasTexts(configs(page), ['test.yaml', 'dev.yaml']);
  assert.deepEqual(wrong, []);
  await context.close();
});

test('unhealthy and offline instances come first, and can be filtered by status', async () => {
  await at.server.register('order', '10.1.0.1');
  await at.server.register('order', '10.1.0.2', { enabled: false });
  await at.server.register('order', '10.1.0.3', { healthy: false });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/order');
  const addresses = page.getByRole('table').getByText(/^10\.1\.0\.\d:80$/);
  await hasTexts(addresses, ['10.1.0.3:80', '10.1.0.2:80', '10.1.0.1:80']);
  for (const [label, address] of [
    ['Healthy (1)', '10.1.0.1:80'],
    ['Offline (1)', '10.1.0.2:80'],
    ['Unhealthy (1)', '10.1.0.3:80'],
  ]) {
    await page.getByLabel('Filter by status').selectOption({ label });
    await hasTexts(addresses, [address]);
  }
  assert.deepEqual(wrong, []);
});

for (const [locale, counts] of [
  ['en-US', '9997 of 10000'],
  ['zh-CN', '9997 / 10000'],
]) {
  test(`the service list fits 375 px with five-digit instance counts: ${locale}`, async () => {
    await at.server.register('recommendation', '10.2.0.1');
    const { page, wrong } = await visit(at, 'settings', { locale, viewport: { width: 375, height: 800 } });
    await page.route('**/v3/console/rnacos/services?*', async route => {
      const response = await route.fetch();
      const json = await response.json();
      for (const service of json.data.pageItems)
        Object.assign(service, { instances: 10_000, healthy: 9_997, failing: 3, out: 0 });
      await route.fulfill({ response, json });
    });
    await go(page, 'services');
    await page.getByText(counts).first().waitFor();
    await fits(page, 'the service list');
    assert.deepEqual(wrong, []);
  });
}
