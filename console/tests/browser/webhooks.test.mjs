// Systems that are told of changes: what can be one, and what the audit log says of it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, go, isAccessible, setUp, shoot, visit } from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

test('a blocked webhook URL is rejected on save, and audit entries name the webhook', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'shop', namespaceName: 'The shop' });
  const { page, wrong } = await visit(at, 'webhooks', { viewport: { width: 1024, height: 700 } });
  await page.getByRole('button', { name: 'New webhook' }).click();
  const dialog = page.getByRole('dialog');
  const [box, button] = [
    await dialog.boundingBox(),
    await dialog.getByRole('button', { name: 'Create' }).boundingBox(),
  ];
  assert.ok(button.y + button.height <= box.y + box.height, 'the button is in sight without scrolling');
  await dialog.getByRole('textbox', { name: 'Name', exact: true }).fill('Chat');
  // The server itself would be the receiver.
  await dialog.getByRole('textbox', { name: /^Address/ }).fill(`${at.server.address}/hook`);
  await dialog.getByLabel('Namespace filter').selectOption({ label: 'The shop' });
  await dialog.getByRole('button', { name: 'Create' }).click();
  await dialog.getByRole('alert').waitFor();
  await isAccessible(page);
  await looksRight(page, 'webhook');
  await shoot(page, 'webhook');
  // The address of a name is looked up, and refused, when a message is sent.
  await dialog
    .getByRole('textbox', { name: /^Address/ })
    .fill(`${at.server.address.replace('127.0.0.1', 'localhost')}/hook`);
  await dialog.getByRole('button', { name: 'Create' }).click();
  await page.getByRole('button', { name: 'Done' }).click();
  await page.getByRole('rowheader', { name: /^Chat/ }).getByText('The shop').waitFor();
  await page.getByRole('button', { name: 'Delete…' }).click();
  await confirm(page, 'Delete Chat');
  await go(page, 'activity');
  await page.getByRole('row', { name: /Chat.*Webhook deleted/ }).waitFor();
  await page.getByRole('row', { name: /Chat.*Webhook added/ }).waitFor();
  assert.deepEqual(wrong, []);
});
