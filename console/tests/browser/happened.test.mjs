// What happened: changes, lost services and load on one time axis, with the way back.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, fits, isAccessible, setUp, shoot, until, visit } from './server.mjs';
import { looksRight } from './sight.mjs';

const at = setUp();

test('a change is found by its pin, and taken back', async () => {
  await at.server.publish('shop.yaml', 'size: 10', { type: 'yaml' });
  await at.server.publish('shop.yaml', 'size: 20', { type: 'yaml', changeMessage: 'For the sale' });
  const { page, wrong } = await visit(at, '');
  const lost = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', name: 'payment', subscribers: 12 };
  await page.route('**/v3/console/rnacos/services/lost?*', route => route.fulfill({ json: { code: 0, data: [{ ...lost, atMs: Date.now() - 20 * 60_000, endMs: Date.now() - 10 * 60_000 }] } }));
  await page.reload();
  await page.getByRole('link', { name: 'What happened' }).click();
  await page.getByRole('heading', { name: 'What happened' }).waitFor();
  await page.getByText('12 clients call it').waitFor();
  await page.getByText('Has an instance again').waitFor();
  await page.getByText('For the sale').waitFor();
  await isAccessible(page);
  await looksRight(page, 'happened');
  await shoot(page, 'happened');
  assert.equal(await page.locator('.pins a.x').innerText(), '1');
  await page.locator('.pins a.x').click();
  await page.getByText('For the sale').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Show everything' }).click();
  const row = page.getByRole('row').filter({ hasText: 'For the sale' });
  await row.getByRole('button', { name: 'Difference' }).click();
  await page.getByRole('dialog').getByText('size: 20').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
  await row.getByRole('button', { name: 'Roll back…' }).click();
  await page.getByText(/^It goes back to the version of .* by nacos/).waitFor();
  await confirm(page, 'Roll back shop.yaml');
  await until('the old text is back', async () => (await at.server.read('shop.yaml')) === 'size: 10');
  await page.getByLabel('Only about').fill('no such thing');
  await page.getByText('No event matches “no such thing”').waitFor();
  assert.deepEqual(wrong, []);
});

test('last night, on a phone, about one config', async () => {
  const { page, wrong } = await visit(at, 'happened?range=night&part=shop', { viewport: { width: 400, height: 800 }, colorScheme: 'dark' });
  await page.getByRole('radio', { name: 'Last night' }).waitFor();
  await page.getByText('Last hour', { exact: true }).first().click();
  await page.getByText('For the sale').waitFor();
  await page.getByRole('row').filter({ hasText: 'Config published' }).getByText('nacos', { exact: true }).filter({ visible: true }).first().waitFor();
  await fits(page, 'happened on a phone');
  await isAccessible(page);
  await shoot(page, 'happened-phone');
  assert.deepEqual(wrong, []);
});
