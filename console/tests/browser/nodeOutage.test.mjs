// A node that is killed while somebody works: nothing typed is lost, and the page goes on when the node is back.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, go, goOn, published, releasing, setUp, shoot, until, visit } from './server.mjs';

const at = setUp();

const isSilent = page => page.getByText('Node 1 is not responding.').waitFor({ timeout: 30_000 });
const isBack = async page => {
  await at.server.start();
  await page.getByText('Node 1 is not responding.').waitFor({ state: 'detached', timeout: 30_000 });
};

releasing('a config is written and published across an outage', async () => {
  await at.server.publish('shop.yaml', 'size: 1', { type: 'yaml' });
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/shop.yaml');
  const editor = page.getByLabel('Content of shop.yaml');
  const add = async text => {
    await editor.click();
    await page.keyboard.press('Control+End');
    await page.keyboard.type(text);
  };
  await add('\nname: before');
  await at.server.end('SIGKILL');
  await add(' and during');
  await page.getByLabel('Reason for change').fill('while it was away');
  await isSilent(page);
  await goOn(page);
  await page.getByText('Publish not confirmed:').waitFor({ timeout: 30_000 });
  await shoot(page, 'outage');
  // What the page has asked for in vain is no mistake in the text.
  assert.equal(await page.getByRole('button', { name: 'Publish anyway…' }).count(), 0);
  await isBack(page);
  assert.equal(await page.getByLabel('Reason for change').inputValue(), 'while it was away');
  await published(page);
  assert.equal(await at.server.read('shop.yaml'), 'size: 1\nname: before and during');
  assert.deepEqual(wrong, []);
});

test('a dialog keeps what was typed', async () => {
  const { page, wrong } = await visit(at, 'namespaces');
  await page.getByRole('button', { name: 'New namespace' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name', { exact: true }).fill('Typed before');
  await at.server.end('SIGKILL');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await dialog.getByText('The server is not responding.').waitFor();
  await isBack(page);
  await confirm(page, 'Create');
  await page.getByRole('link', { name: 'Typed before' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a page that was never open appears when the node is back', async () => {
  const { page, wrong } = await visit(at, 'settings');
  await at.server.end('SIGKILL');
  await go(page, 'services');
  await isSilent(page);
  await page.getByRole('navigation', { name: 'Main' }).waitFor();
  await at.server.start();
  await page.getByRole('heading', { name: 'Services', level: 1 }).waitFor({ timeout: 30_000 });
  await until('the list is there', async () => (await page.getByText('No services yet').count()) === 1);
  assert.deepEqual(wrong, []);
});
