// All stages in one table, what differs by key, and bringing configs from one stage to another.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fits, isAccessible, release, releaseAtOnce, releasing, setUp, shoot, until, visit } from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

const TEST = 'spring:\n  datasource:\n    url: db-test\n    password: of-test\npool:\n  max: 32\n';
const PROD = '# by hand\nspring:\n  datasource:\n    url: db-prod\n    password: of-prod\npool:\n  max: 10\n';
const [URL_KEY, PASSWORD_KEY] = ['spring.datasource.url', 'spring.datasource.password'];
const SETTINGS = '/v3/console/rnacos/namespaces';

const put = (namespaceId, groupName, dataId, content, more) =>
  at.server.publish(dataId, content, { namespaceId, groupName, type: 'yaml', ...more });
const mayDiffer = async id =>
  (await at.server.ask('GET', SETTINGS)).find(one => one.namespaceId === id).mayDiffer.toSorted();
const has = (groupName, dataId, text, id = 'prod') =>
  until(`${dataId} is ${text}`, async () => (await at.server.read(dataId, groupName, id)) === text);
const make = (customNamespaceId, namespaceName) =>
  at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId, namespaceName });

let made;
const stages = () => (made ??= Promise.all([make('dev', 'Dev'), make('test', 'Test'), make('prod', 'Production')]));

releasing('promotion by key preserves environment-specific values', async () => {
  await stages();
  for (const [place, text] of [
    ['dev', TEST],
    ['test', TEST],
    ['prod', PROD],
  ])
    await put(place, 'one', 'shop.yaml', text);
  for (const place of ['dev', 'test', 'prod']) await put(place, 'one', 'same.yaml', 'a: 1');
  const { page, wrong } = await visit(at, 'configs/stages');
  const row = page.getByRole('row').filter({ hasText: 'shop.yaml' }).first();
  await row.getByText('pool.max').waitFor();
  assert.deepEqual(await row.locator('.letter').allInnerTexts(), ['A', 'A', 'B']);
  assert.equal(await page.getByText('same.yaml').count(), 0);
  await row.getByRole('button', { name: 'shop.yaml' }).click();
  await page.getByText('1 masked value changed.').waitFor();
  assert.doesNotMatch(await page.content(), /of-test|of-prod/);
  await page.getByRole('button', { name: 'Promote Test to Production…' }).click();
  await page
    .getByRole('dialog')
    .getByText('All values in Production are overwritten.')
    .getByRole('link', { name: 'Environment-specific keys' })
    .waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Cancel' }).click();
  for (const key of [URL_KEY, PASSWORD_KEY])
    await page.getByRole('checkbox', { name: `${key} is environment-specific` }).check();
  await row.getByText('2 expected differences').waitFor();
  await until(
    'all stages have the keys',
    async () => (await Promise.all(['test', 'prod'].map(mayDiffer))).flat().length === 4,
  );
  await page.getByLabel('Production after promotion').getByText('db-prod').waitFor();
  await isAccessible(page);
  await looksRight(page, 'stages');
  await fits(page, 'stages');
  await shoot(page, 'stages');
  await page.getByRole('button', { name: 'Show passwords' }).first().click();
  await page.getByRole('cell', { name: 'of-prod', exact: true }).waitFor();
  await page.getByRole('button', { name: 'Promote Test to Production…' }).click();
  await page.getByRole('dialog').getByText('These environment-specific keys keep their values:').waitFor();
  await release(page, 'Publish to Production', { isOwn: true });
  await has('one', 'shop.yaml', PROD.replace('10', '32'));
  await page.getByText(/^2 configs are identical.*only in environment-specific keys/).waitFor();
  await releaseAtOnce(page, 'Undo', { isOwn: true });
  await has('one', 'shop.yaml', PROD);
  assert.deepEqual(wrong, []);
});

releasing('selected configs are promoted in one release, with the keys chosen by another user', async () => {
  await stages();
  await put('test', 'many', 'grown.yaml', `${TEST}new: 1\n`, { desc: 'of the test' });
  await put('prod', 'many', 'grown.yaml', PROD, { desc: 'of production' });
  await put('test', 'many', 'fresh.yaml', 'a: 1', { desc: 'new' });
  await put('test', 'many', 'broken.yaml', 'spring: [');
  await put('prod', 'many', 'broken.yaml', PROD);
  const { page, wrong } = await visit(at, 'configs/stages?stages=test,prod&name=many');
  await page.getByRole('checkbox', { name: 'Select all' }).check();
  await at.server.ask('PUT', SETTINGS, { namespaceId: 'prod', allow: JSON.stringify([URL_KEY, PASSWORD_KEY]) });
  await page.getByRole('button', { name: 'Promote to Production…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog
    .getByRole('group', { name: 'many/broken.yaml' })
    .getByText(/cannot be parsed/)
    .waitFor();
  await dialog.getByLabel('After').getByText('db-prod').waitFor();
  await isAccessible(page);
  await shoot(page, 'stages-bring');
  await release(page, 'Publish to Production');
  await has('many', 'grown.yaml', `${TEST.replaceAll('-test', '-prod')}new: 1\n`);
  await has('many', 'fresh.yaml', 'a: 1');
  await has('many', 'broken.yaml', PROD);
  const descriptions = await Promise.all(
    ['grown.yaml', 'fresh.yaml'].map(
      async dataId =>
        (await at.server.ask('GET', '/v3/console/cs/config', { namespaceId: 'prod', groupName: 'many', dataId })).desc,
    ),
  );
  assert.deepEqual(descriptions, ['of production', 'new']);
  const { items } = await at.server.ask('GET', '/v3/console/rnacos/audit');
  const [last, before] = items.filter(one => one.action === 'config.publish');
  assert.ok(last.release > 0 && last.release === before.release, JSON.stringify([last, before]));
  assert.deepEqual(wrong, []);
});

test('a key that may differ only in the source keeps its value in the target', async () => {
  await stages();
  await put('test', 'source', 'queue.yaml', 'queue: of-test\nsize: 2\n');
  await put('prod', 'source', 'queue.yaml', 'queue: of-prod\nsize: 1\n');
  await at.server.ask('PUT', SETTINGS, { namespaceId: 'test', allow: '["queue"]' });
  const { page, wrong } = await visit(at, 'configs/stages?stages=test,prod&name=queue');
  await page.getByRole('button', { name: 'queue.yaml' }).click();
  await page.getByLabel('Production after promotion').getByText('of-prod').waitFor();
  await page.getByRole('button', { name: 'Promote Test to Production…' }).click();
  await page.getByRole('dialog').getByLabel('After').getByText('of-prod').waitFor();
  assert.deepEqual(wrong, []);
});

test('a config can count as both different and missing, and the filter is stored in the URL', async () => {
  await stages();
  await put('test', 'both', 'both.yaml', TEST);
  await put('prod', 'both', 'both.yaml', PROD);
  const { page, wrong } = await visit(at, 'configs/stages?name=both', {
    viewport: { width: 400, height: 800 },
    colorScheme: 'dark',
  });
  const row = page.getByRole('row').filter({ hasText: 'both.yaml' });
  for (const state of ['Different', 'Missing']) {
    await Promise.all([
      page.waitForResponse(/configs\/stages.*state=(differs|missing)/),
      page.getByRole('radio', { name: new RegExp(`^${state}( \\d+)?$`) }).click(),
    ]);
    await row.getByText('missing').waitFor();
  }
  await row.getByRole('button', { name: 'both.yaml' }).click();
  await page.locator('.cm-deletedChunk').first().waitFor();
  assert.doesNotMatch(await page.content(), /of-test|of-prod/);
  await fits(page, 'stages on a phone');
  await looksRight(page, 'stages on a phone');
  await isAccessible(page);
  await shoot(page, 'stages-phone');
  // The address has the choice, and the box follows it a moment later.
  await page.getByRole('checkbox', { name: 'Dev' }).click();
  await page.getByText('No matching configs').waitFor();
  await page.reload();
  await page.getByText('No matching configs').waitFor();
  assert.deepEqual(wrong, []);
});

test('keys previously saved in the browser are offered once', async () => {
  await stages();
  const { page, wrong } = await visit(at, 'configs/stages?stages=dev,test');
  const { cluster } = await at.server.ask('GET', '/v3/console/rnacos/session');
  await page.evaluate(key => window.localStorage.setItem(key, '["mail.host"]'), `differing keys:${cluster}`);
  await page.reload();
  const offer = page.getByRole('button', { name: 'Save for Dev, Test' });
  await offer.click();
  await offer.waitFor({ state: 'detached' });
  assert.ok((await mayDiffer('test')).includes('mail.host'));
  await page.reload();
  await page.getByLabel('Promote from').waitFor();
  assert.equal(await offer.count(), 0);
  assert.deepEqual(wrong, []);
});

test('a config that the user may not read is not called missing', async () => {
  await stages();
  for (const place of ['test', 'prod']) await put(place, 'closed', 'closed.yaml', 'a: 1');
  await at.server.addUser('tess', 'test:*:*');
  await at.server.ask('POST', '/v3/auth/permission', { role: 'role-tess', resource: 'prod:open:*', action: 'r' });
  const { page, wrong } = await visit(at, 'configs/stages?stages=test,prod&name=closed', { user: 'tess' });
  await page.locator('label', { hasText: 'No access 1' }).click();
  for (const name of ['Different or missing 0', 'Missing 0', 'Identical 0'])
    await page.getByRole('radio', { name, exact: true }).waitFor({ state: 'attached' });
  await page.getByRole('row', { name: /closed\.yaml.*no access/ }).waitFor();
  await page.getByRole('button', { name: 'closed.yaml' }).click();
  await page.getByLabel('Content of closed.yaml').waitFor();
  assert.equal(await page.getByRole('table').getByRole('checkbox').count(), 0);
  assert.deepEqual(wrong, []);
});

test('a target that is chosen right after the source keeps that source', async () => {
  await stages();
  const { page, wrong } = await visit(at, 'configs/stages?stages=public,dev,test');
  // In one task, so that the page is not drawn between them.
  await page.getByLabel('Promote from').evaluate(from => {
    const [, to] = from.closest('.stages').querySelectorAll('select');
    for (const [select, value] of [
      [from, 'public'],
      [to, 'dev'],
    ]) {
      select.value = value;
      select.dispatchEvent(new window.Event('change', { bubbles: true }));
    }
  });
  await page.waitForURL(/to=dev/);
  assert.match(page.url(), /from=public/);
  assert.deepEqual(wrong, []);
});

test('two choices in quick succession are both kept', async () => {
  await stages();
  const { page, wrong } = await visit(at, 'configs/stages?stages=dev,test');
  // In one task, so that the page is not drawn between them.
  await page.getByLabel('Promote from').evaluate(select => {
    select.value = 'test';
    select.dispatchEvent(new window.Event('change', { bubbles: true }));
    window.document.querySelector('.of-stages label:last-child input').click();
  });
  await page.getByLabel('Data ID or group').fill('a');
  await page.waitForURL(/name=a/);
  assert.match(page.url(), /from=test.*state=same/);
  assert.deepEqual(wrong, []);
});

test('all result pages are published together', async () => {
  await Promise.all([make('full', 'full'), make('empty', 'empty')]);
  for (let number = 10; number < 65; number += 1) await put('full', 'long', `long-${number}`, `limit: ${number}`);
  const { page, wrong } = await visit(at, 'configs/stages?stages=full,empty');
  for (const number of [10, 40]) {
    await page.getByRole('button', { name: `long-${number}`, exact: true }).click();
    await until(`the text of ${number} is in view`, () =>
      page
        .getByText(`limit: ${number}`, { exact: true })
        .evaluate(
          one => one.getBoundingClientRect().top >= 0 && one.getBoundingClientRect().bottom <= window.innerHeight - 40,
        ),
    );
  }
  await page.getByRole('checkbox', { name: 'Select all' }).click();
  await page.getByText('55 selected').waitFor();
  await page.getByRole('button', { name: 'Promote to empty…' }).click();
  await release(page, 'Publish to empty');
  await page.getByText('55 configs are identical in all selected namespaces.').waitFor();
  assert.equal(await page.getByText('55 selected').count(), 0);
  assert.deepEqual(wrong, []);
});
