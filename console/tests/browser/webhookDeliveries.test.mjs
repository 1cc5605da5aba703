// Webhooks with a real receiver: their form keeps what it has read, and the console tells when messages do not arrive.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { confirm, fits, isAccessible, setUp, shoot, until, visit } from './server.mjs';

const at = setUp({ settings: { RNACOS_WEBHOOK_NETWORKS: '127.0.0.1/32' } });

const HOOKS = '/v3/console/rnacos/webhooks';

/** It answers with its `status`, and ends with the test. */
async function receiver(context) {
  const state = { status: 200 };
  const server = createServer((request, response) =>
    request.resume().on('end', () => response.writeHead(state.status).end('ok')),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => server.close().closeAllConnections());
  return Object.assign(state, { url: `http://127.0.0.1:${server.address().port}/hook` });
}

test('renaming a webhook changes nothing else', async context => {
  const filter = { kinds: ['service', 'node', 'backup'], namespaceId: 'prod-*', groupName: 'shop', dataId: 'cart*' };
  const { number } = await at.server.ask('POST', HOOKS, {
    name: 'Alarms',
    url: (await receiver(context)).url,
    form: 'slack',
    language: 'zh',
    filter: JSON.stringify(filter),
  });
  const stored = async () => (await at.server.ask('GET', HOOKS)).find(one => one.number === number);
  const before = await stored();
  const { page, wrong } = await visit(at, 'webhooks');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Edit…' }).click();
  assert.equal(await dialog.getByLabel('Message language').inputValue(), 'zh');
  await dialog.getByRole('textbox', { name: 'Name', exact: true }).fill('Pager');
  await isAccessible(page);
  await shoot(page, 'webhook-kinds');
  // Somebody else changes it meanwhile.
  await at.server.ask('PUT', HOOKS, { number, filter: JSON.stringify({ ...filter, groupName: 'pay' }) });
  await confirm(page, 'Save');
  const settings = hook =>
    ['name', 'form', 'language', 'kinds', 'namespaceId', 'groupName', 'dataId', 'isOn'].map(name => hook[name]);
  assert.deepEqual(settings(await stored()), settings({ ...before, name: 'Pager', groupName: 'pay' }));

  await page.getByRole('button', { name: 'Edit…' }).click();
  for (const name of ['Services that lose all instances', 'Unreachable nodes', 'Failed backups'])
    await dialog.getByLabel(name).uncheck();
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.getByText('Select at least one event type.').waitFor();
  for (const name of ['Configs', 'Proposals']) await dialog.getByRole('checkbox', { name, exact: true }).check();
  await confirm(page, 'Save');
  assert.deepEqual((await stored()).kinds, ['config', 'proposal']);
  await at.server.ask('DELETE', HOOKS, { number });
  assert.deepEqual(wrong, []);
});

test('the overview names a webhook that fails, and its attempts are listed', async context => {
  const chat = await receiver(context);
  chat.status = 500;
  await at.server.ask('POST', HOOKS, { name: 'Chat', url: chat.url });
  await at.server.publish('told.yaml', 'a: 1');
  await until(
    'it fails',
    async () => (await at.server.ask('GET', HOOKS)).some(one => one.name === 'Chat' && one.error),
    40,
  );
  const { page, wrong } = await visit(at, '', { viewport: { width: 400, height: 800 } });
  await page.getByText('Webhook Chat is failing.').waitFor();
  await shoot(page, 'webhook-notice');
  await page.getByRole('link', { name: 'Open webhooks' }).click();
  await page.getByRole('button', { name: 'Deliveries' }).waitFor();
  await page.getByText('Delivery is retried within 10 minutes.').waitFor();
  await fits(page, 'webhooks');
  await shoot(page, 'webhooks-phone');
  await page.getByRole('button', { name: 'Deliveries' }).click();
  await page
    .getByRole('row', { name: /\d changes?.*Failed.*500/ })
    .first()
    .waitFor();
  chat.status = 200;
  await page
    .getByRole('cell', { name: /^Delivered/ })
    .first()
    .waitFor({ timeout: 50_000 });
  await fits(page, 'deliveries');
  await isAccessible(page);
  await shoot(page, 'deliveries');
  assert.deepEqual(wrong, []);
});
