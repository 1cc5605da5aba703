// Versions of a config: which text each of them shows, and going back to it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configPage, confirm, release, releaseAtOnce, releasing, setUp, shoot, visit } from './server.mjs';

const at = setUp();

const path = name => `config/public/DEFAULT_GROUP/${name}/history`;

/** Publishes a text for each size, with a message that names it. */
const publish = async (name, ...sizes) => {
  for (const size of sizes)
    await at.server.publish(name, `size: ${size}`, { type: 'yaml', changeMessage: `size ${size}.` });
};

/** Chooses a version by its message, and waits for its text. */
const compare = async (page, message, text, label = 'Compare from this version', side = /^Older: /) => {
  await page.getByRole('row').filter({ hasText: message }).getByRole('radio', { name: label }).check();
  await page.getByLabel(side).getByText(text, { exact: true }).waitFor();
};

const rollBack = async (page, options) => {
  await page.getByRole('button', { name: /^Roll back to / }).click();
  if (await release(page, /^Roll back to /, options)) await page.getByText('Published to public.').waitFor();
};

releasing('a version shows its content and reason, and can be republished', async () => {
  await publish('sizes.yaml', 1, 2, 3, 4);
  const { page, wrong } = await visit(at, path('sizes.yaml'));
  // At first the newest change is shown.
  const older = page.getByLabel(/^Older: /);
  await older.getByText('size: 3').waitFor();
  for (const size of [1, 2, 3]) await compare(page, `size ${size}.`, `size: ${size}`);
  // The published text is compared with the one before it.
  await compare(page, 'size 4.', 'size: 4', 'Compare from this version', /^Newer: current version/);
  await older.getByText('size: 3').waitFor();
  // A press anywhere in the row chooses it. Whichever is chosen first, the older text is on the left.
  await page.getByRole('rowheader', { name: /size 3\./ }).click();
  await older.getByText('size: 3').waitFor();
  await compare(page, 'size 1.', 'size: 1', 'Compare to this version');
  await page
    .getByLabel(/^Newer: \d/)
    .getByText('size: 3')
    .waitFor();
  await compare(page, 'size 1.', 'size: 1');
  await compare(page, 'size 3.', 'size: 3', 'Compare to this version', /^Newer: \d/);
  await shoot(page, 'versions');
  await compare(page, 'size 2.', 'size: 2');
  await rollBack(page);
  assert.equal(await at.server.read('sizes.yaml'), 'size: 2');

  await page.getByRole('button', { name: 'Delete…' }).click();
  await release(page, 'Delete sizes.yaml');
  await compare(page, 'deleted', 'size: 2');
  await compare(page, 'size 4.', 'size: 4');
  await page.getByRole('button', { name: /^Restore version from / }).click();
  await release(page, 'Restore');
  assert.equal(await at.server.read('sizes.yaml'), 'size: 4');
  assert.deepEqual(wrong, []);
});

releasing('republished content refers to the earlier version', async () => {
  await publish('back.yaml', 1, 2, 3);
  const { page, wrong } = await visit(at, path('back.yaml'));
  const older = page.getByLabel(/^Older: /);
  await older.getByText('size: 2').waitFor();
  await rollBack(page, { isOwn: true });
  assert.equal(await at.server.read('back.yaml'), 'size: 2');
  // What the roll-back has changed.
  await older.getByText('size: 3').waitFor();
  await page.getByText('The older version was rolled back.').waitFor();
  await page
    .getByRole('row')
    .filter({ hasText: 'current' })
    .getByText(/^same content as \d/)
    .waitFor();
  if (await releaseAtOnce(page, 'Undo')) await page.getByText('Reverted.').waitFor();
  assert.equal(await at.server.read('back.yaml'), 'size: 3');
  assert.deepEqual(wrong, []);
});

releasing('of two earlier versions, each can be published again', async () => {
  await publish('two.yaml', 1, 2, 3);
  const { page, wrong } = await visit(at, path('two.yaml'));
  await compare(page, 'size 1.', 'size: 1');
  await compare(page, 'size 2.', 'size: 2', 'Compare to this version', /^Newer: \d/);
  const buttons = page.getByRole('button', { name: /^Roll back to / });
  assert.equal(await buttons.count(), 2);
  await buttons.last().click();
  if (await release(page, /^Roll back to /)) await page.getByText('Published to public.').waitFor();
  assert.equal(await at.server.read('two.yaml'), 'size: 2');
  assert.deepEqual(wrong, []);
});

test('the next version can be on another history page', async () => {
  await publish('long.yaml', ...Array.from({ length: 33 }, (_, at) => at + 1));
  const { page, wrong } = await visit(at, `${path('long.yaml')}?page=2`);
  for (const size of [3, 2, 1]) await compare(page, `size ${size}.`, `size: ${size}`);
  assert.deepEqual(wrong, []);
});

test('gray versions are distinguished from stable versions', async () => {
  const variant = (name, size) =>
    at.server.ask('POST', '/v3/console/cs/config/gray', {
      namespaceId: 'public',
      groupName: 'DEFAULT_GROUP',
      dataId: 'mixed.yaml',
      type: 'yaml',
      content: `size: ${size}`,
      changeMessage: `${name} ${size}.`,
      grayName: `tag_${name}`,
      grayType: 'tag',
      grayRuleExp: name,
      grayPriority: 1,
    });
  await publish('mixed.yaml', 1, 2);
  await variant('red', 10);
  await variant('blue', 20);
  await variant('red', 11);
  await publish('mixed.yaml', 3);
  await variant('blue', 21);
  await variant('red', 12);
  const { page, wrong } = await visit(at, path('mixed.yaml'));
  await page
    .getByLabel(/^Older: /)
    .getByText('size: 2')
    .waitFor();
  await page.getByRole('row').filter({ hasText: 'blue 20.' }).getByText('Gray version for Tag blue').waitFor();
  for (const message of ['red 10.', 'red 11.', 'red 12.', 'blue 20.', 'blue 21.', 'size 1.', 'size 2.']) {
    const side = message.startsWith('size')
      ? /^Older: /
      : new RegExp(`^Gray version for Tag ${message.split(' ')[0]}: `);
    await compare(page, message, `size: ${parseInt(message.split(' ')[1])}`, 'Compare from this version', side);
  }
  assert.deepEqual(wrong, []);
});

test('the only version is shown, and compared with nothing', async () => {
  await at.server.publish('single.txt', 'all there is');
  const { page, wrong } = await visit(at, path('single.txt'));
  await page.getByText('all there is').waitFor();
  await page.getByText('This is the only version.').waitFor();
  assert.equal(await page.getByText('The versions are identical').count(), 0);
  assert.deepEqual(wrong, []);
});

test('an open page updates when other users publish', async () => {
  await publish('followed.yaml', 1, 2);
  const { page, wrong } = await visit(at, path('followed.yaml'));
  await page
    .getByLabel(/^Older: /)
    .getByText('size: 1')
    .waitFor();
  await publish('followed.yaml', 3);
  await page
    .getByLabel(/^Newer: current version/)
    .getByText('size: 3')
    .waitFor({ timeout: 20_000 });
  await page
    .getByLabel(/^Older: /)
    .getByText('size: 2')
    .waitFor();
  await page.getByRole('link', { name: 'Content', exact: true }).click();
  await publish('followed.yaml', 4);
  await page.getByLabel('Content of followed.yaml').getByText('size: 4').waitFor({ timeout: 20_000 });
  assert.deepEqual(wrong, []);
});

test('a change of attributes is reviewed, shown in the history, and rolled back', async () => {
  await at.server.publish('typed', 'a: 1', { type: 'yaml', configTags: 'pci' });
  const { page, context, wrong } = await visit(at, configPage('typed'));
  const changes = page.locator('.changed-attributes');
  await page.getByLabel('Type', { exact: true }).selectOption('text');
  await page.getByLabel('Tags').fill('');
  await page.keyboard.press('Control+Enter');
  await changes.getByText('yaml → text').waitFor();
  await shoot(page, 'attribute-review');
  await page.keyboard.press('Control+Enter');
  await page.getByText('Published to public.').waitFor();

  await page.getByRole('link', { name: 'History' }).click();
  await changes.getByText('pci → (none)').waitFor();
  await shoot(page, 'attribute-history');
  await rollBack(page);
  const { type, configTags } = await at.server.config('typed');
  assert.deepEqual([type, configTags], ['yaml', 'pci']);
  assert.deepEqual(wrong, []);
  await context.close();
});

test('an open rollback dialog does not revert a newer publish without a second confirmation', async () => {
  await publish('hotfix.yaml', 1, 2);
  const { page, context, wrong } = await visit(at, path('hotfix.yaml'));
  await page.getByRole('button', { name: /^Roll back to / }).click();
  const dialog = page.getByRole('dialog');
  await publish('hotfix.yaml', 3);
  await dialog.getByText('Another user changed this after you opened this dialog.').waitFor();
  await shoot(page, 'outdated-dialog');
  await dialog.getByRole('button', { name: /^Roll back to / }).click();
  await dialog.getByText('Nothing was published').waitFor();
  assert.equal(await at.server.read('hotfix.yaml'), 'size: 3');
  await confirm(page, /^Roll back to /);
  assert.equal(await at.server.read('hotfix.yaml'), 'size: 1');
  assert.deepEqual(wrong, []);
  await context.close();
});
