// Who calls a service, what it calls, and what was changed just before it began to fail.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { fits, go, isAccessible, setUp, shoot, until, visit } from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

const of = name => ({ namespaceId: 'public', groupName: 'DEFAULT_GROUP', name });
const config = dataId => ({ namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId });

const NEIGHBOURS = {
  callerCount: 13,
  callers: [
    {
      services: [of('order')],
      application: '',
      sdk: 'Nacos-Java-Client:v2.5.1',
      count: 12,
      addresses: ['10.0.0.1', '10.0.0.2'],
      configs: [config('order.yaml')],
    },
    { services: [], application: '', sdk: 'Nacos-Go-Client:v2.3.5', count: 1, addresses: ['10.0.0.9'], configs: [] },
  ],
  called: [{ ...of('bank'), instances: 2, healthy: 0 }],
  configs: [config('bank-urls.yaml')],
  isCertain: false,
  silent: [],
};

test('a service is shown between its callers and dependencies', async () => {
  await at.server.publish('bank-urls.yaml', 'url: a', { type: 'yaml' });
  await at.server.publish('bank-urls.yaml', 'url: b', { type: 'yaml', changeMessage: 'New certificate' });
  await at.server.register('payment', '10.9.0.1', { healthy: false });
  const { page, wrong } = await visit(at, 'settings');
  await page.route('**/v3/console/rnacos/services/neighbours?*', route =>
    route.fulfill({ json: { code: 0, data: NEIGHBOURS } }),
  );
  await page.route('**/v3/console/ns/instance/list?*', async route => {
    const response = await route.fetch();
    const json = await response.json();
    Object.assign(json.data.pageItems[0], {
      sinceMs: Date.now(),
      check: { atMs: Date.now(), error: 'connection refused', failures: 3 },
    });
    await route.fulfill({ response, json });
  });
  await go(page, 'service/public/DEFAULT_GROUP/payment/callers');
  for (const name of ['order', 'bank', 'order.yaml']) await page.getByRole('link', { name, exact: true }).waitFor();
  await page.getByText('connection refused, 3 times').waitFor();
  await page.getByText('Multiple processes run at these addresses.').waitFor();
  await page.getByText(/was changed by nacos .* before the failure/).waitFor();
  await page.getByText('Possible cause: a process on the same host as payment listens to this config.').waitFor();
  await isAccessible(page);
  await looksRight(page, 'callers');
  await shoot(page, 'callers');
  await page.setViewportSize({ width: 400, height: 800 });
  await fits(page, 'callers on a phone');
  await shoot(page, 'callers-phone');
  await page.getByRole('button', { name: 'Roll back…' }).click();
  await page.getByRole('dialog', { name: 'Roll back bank-urls.yaml in public?' }).waitFor();
  await page.keyboard.press('Escape');
  await page.setViewportSize({ width: 1280, height: 800 });
  await go(page, 'service/public/DEFAULT_GROUP/payment');
  await page.getByRole('button', { name: 'Take offline…' }).click();
  await page.getByRole('dialog').getByText('This instance currently receives no traffic.').waitFor();
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /Called by|will receive/);
  await at.server.register('payment', '10.9.0.2');
  await page.reload();
  await page
    .getByRole('row', { name: /10\.9\.0\.2/ })
    .getByRole('button', { name: 'Take offline…' })
    .click();
  await page.getByText('Called by 13 clients: order, 10.0.0.9').waitFor();
  assert.deepEqual(wrong, []);
});

test('a service page lists its changes', async () => {
  await at.server.ask('POST', '/v3/admin/ns/service', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    serviceName: 'kept',
  });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/kept/changes');
  await page.getByText('Service created').filter({ visible: true }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a failing service without a suspect links to the preceding config changes', async () => {
  await at.server.publish('unrelated.yaml', 'url: a');
  await at.server.register('checkout', '10.9.0.2', { healthy: false });
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/checkout');
  await page.getByText('It is unknown whether checkout uses them.').waitFor();
  await page.getByRole('link', { name: 'Show config changes' }).click();
  await page.getByRole('link', { name: 'unrelated.yaml' }).waitFor();
  assert.equal(await page.getByRole('row', { name: /Service created/ }).count(), 0);
  assert.deepEqual(wrong, []);
});

test('an HTTP client that shuts down after a config change is shown with that change', async () => {
  const instance = { serviceName: 'billing', ip: '127.0.0.1', port: 80 };
  await at.server.call('POST', '/nacos/v1/ns/instance', instance);
  await at.server.publish('pool.yaml', 'url: broken');
  const shutdown = new AbortController();
  const body = new URLSearchParams({
    'Listening-Configs': `pool.yaml\x02DEFAULT_GROUP\x02${createHash('md5').update('url: broken').digest('hex')}\x01`,
  });
  const poll = fetch(`${at.server.address}/nacos/v1/cs/configs/listener`, {
    method: 'POST',
    headers: { 'Long-Pulling-Timeout': '30000' },
    body,
    signal: shutdown.signal,
  });
  await until(
    'the client listens',
    async () =>
      (await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', config('pool.yaml'))).listening === 1,
  );
  shutdown.abort();
  await assert.rejects(poll);
  await at.server.call('DELETE', '/nacos/v1/ns/instance', instance);
  const { page, wrong } = await visit(at, '');
  await page.getByRole('heading', { name: 'billing has no instances' }).waitFor();
  await page
    .getByText('Possible cause: the last instance of billing listened to this config.')
    .waitFor({ timeout: 90_000 });
  await isAccessible(page);
  await go(page, 'service/public/DEFAULT_GROUP/billing');
  await page.getByText('The last instance, 127.0.0.1:80, was deregistered').waitFor();
  await page.getByText('Possible cause: the last instance of billing').waitFor();
  await go(page, '');
  await page.getByRole('button', { name: 'Dismiss billing' }).click();
  await page.getByRole('heading', { name: 'billing has no instances' }).waitFor({ state: 'detached' });
  assert.deepEqual(wrong, []);
});
