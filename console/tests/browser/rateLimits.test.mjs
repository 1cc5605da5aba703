// A busy client gets a limit, and loses it again.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, go, isAccessible, setUp, shoot, visit } from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

test('a limit is added for a busy client, shows the affected clients, and is removed', async () => {
  const { page, wrong } = await visit(at, 'clients/busiest');
  await page.getByRole('button', { name: 'Set limit…' }).first().click();
  const dialog = page.getByRole('dialog');
  assert.equal(await dialog.getByRole('textbox', { name: /^Address/ }).inputValue(), '127.0.0.1');
  await dialog.getByRole('spinbutton', { name: 'Requests per second' }).fill('0');
  await dialog.getByLabel('When exceeded').selectOption({ label: 'Monitor only' });
  await isAccessible(page);
  await shoot(page, 'limit');
  await confirm(page, 'Add limit');
  await page.getByText('Added limit 1.').waitFor();
  await go(page, 'clients/limits');
  await page.getByRole('row', { name: /monitor only.*127\.0\.0\.1.*Requests per second: 0/ }).waitFor();
  await looksRight(page, 'limits');

  await fetch(`${at.server.address}/nacos/v1/cs/configs?dataId=a&group=g`);
  await go(page, 'clients/busiest');
  await page
    .getByText(/over limit 1/)
    .first()
    .waitFor();
  await shoot(page, 'busiest');
  await go(page, 'clients/limits');
  await page.getByRole('button', { name: 'Remove…' }).click();
  await confirm(page, 'Remove');
  await page.getByText('No limits').waitFor();
  await go(page, 'activity');
  await page.getByRole('row', { name: /address=127\.0\.0\.1.*Limit removed/ }).waitFor();
  assert.deepEqual(wrong, []);
});
