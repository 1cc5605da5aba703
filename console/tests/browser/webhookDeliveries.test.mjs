// Webhooks with a real receiver: their form keeps what it has read, and the console tells when messages do not arrive.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { confirm, fits, isAccessible, setUp, shoot, until, visit } from './server.mjs';

const at = setUp({ settings: { RNACOS_WEBHOOK_NETWORKS: '127.0.0.1/32' } });

const HOOKS = '/v3/console/rnacos/webhooks';

/** It answers with its `status` once `delay` has resolved, lists the `messages`, and ends with the test. */
async function receiver(context) {
  const state = { status: 200, messages: [] };
  const server = createServer(async (request, response) => {
    const body = await text(request);
    const { status } = state;
    state.messages.push({ body, status, id: request.headers['webhook-id'] });
    await state.delay;
    response.writeHead(status).end('ok');
  });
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

test('the overview names a webhook that fails, and its pending message is delivered later', async context => {
  const chat = await receiver(context);
  chat.status = 500;
  await at.server.ask('POST', HOOKS, { name: 'Chat', url: chat.url, filter: JSON.stringify({ kinds: ['config'] }) });
  await at.server.publish('pending.yaml', 'a: 1');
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
  await confirm(page, 'Close');
  await page.getByRole('button', { name: 'Retry now' }).click();
  await page.getByText('Sending the pending events of Chat again.').waitFor();

  // The pending message survives an edit that disables the webhook.
  await page.getByRole('button', { name: 'Edit…' }).click();
  await page.getByRole('textbox', { name: 'Name', exact: true }).fill('Team chat');
  await page.getByLabel('Enabled').uncheck();
  await confirm(page, 'Save');
  chat.status = 200;
  await page.getByRole('button', { name: 'Edit…' }).click();
  await page.getByLabel('Enabled').check();
  await confirm(page, 'Save');
  await until('the change is delivered', () =>
    chat.messages.some(one => one.status === 200 && one.body.includes('pending.yaml')),
  );
  const attempts = chat.messages.filter(one => one.body.includes('pending.yaml'));
  assert.equal(new Set(attempts.map(one => one.id)).size, 1);

  await page.getByRole('button', { name: 'Deliveries' }).click();
  await page
    .getByRole('cell', { name: /^Delivered/ })
    .first()
    .waitFor();
  await fits(page, 'deliveries');
  await isAccessible(page);
  await shoot(page, 'deliveries');
  assert.deepEqual(wrong, []);
});

test('a repeated Create adds one webhook, a test is sent once, and the JSON format shows its secret', async context => {
  const chat = await receiver(context);
  const { page, wrong } = await visit(at, 'webhooks');
  const dialog = page.getByRole('dialog');
  const row = page.getByRole('row', { name: /^Build/ });
  await page.getByRole('button', { name: 'New webhook' }).click();
  await dialog.getByRole('textbox', { name: 'Name', exact: true }).fill('Build');
  await dialog.getByRole('textbox', { name: /^Address/ }).fill(chat.url);
  let isLost = false;
  await page.route(`**${HOOKS}`, async route => {
    if (isLost || route.request().method() !== 'POST') return route.continue();
    isLost = true;
    await route.fetch();
    return route.abort();
  });
  await dialog.getByRole('button', { name: 'Create' }).click();
  await dialog.getByRole('alert').waitFor();
  await dialog.getByRole('button', { name: 'Create' }).click();
  await page.getByText(/^whsec_/).waitFor();
  await page.getByRole('button', { name: 'Done' }).click();
  const created = (await at.server.ask('GET', HOOKS)).filter(one => one.name === 'Build');
  assert.equal(created.length, 1);

  let respond;
  chat.delay = new Promise(resolve => (respond = resolve));
  await row.getByRole('button', { name: 'Send test' }).click();
  await row.getByRole('button', { name: 'Sending…', disabled: true }).waitFor();
  respond();
  await confirm(page, 'Close');

  await at.server.ask('PUT', HOOKS, { number: created[0].number, form: 'slack', secret: '' });
  await row.getByText('Slack').waitFor();
  await row.getByRole('button', { name: 'Edit…' }).click();
  await dialog.getByLabel('Message format').selectOption('plain');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText(/^whsec_/).waitFor();
  assert.deepEqual(wrong, []);
});
