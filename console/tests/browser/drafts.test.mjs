// What is typed and not yet published, and what the editor does to a published text.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  PASSWORD,
  configPage,
  confirm,
  go,
  goOn,
  login,
  openPage,
  published as publish,
  review,
  releasing,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';

const at = setUp();

releasing('CRLF content opens without a draft and keeps its line endings', async () => {
  await at.server.publish('crlf.txt', 'one\r\ntwo\r\n');
  const { page, wrong } = await visit(at, configPage('crlf.txt'));
  const discard = page.getByRole('button', { name: 'Discard draft' });
  await page.getByText('No changes.').waitFor();
  await page.getByLabel('Content of crlf.txt').getByText('two').waitFor();
  assert.equal(await discard.count(), 0);
  await typeAtEnd(page, 'crlf.txt', 'x');
  await discard.click();
  await page.getByText('No changes.').waitFor();
  assert.equal(await discard.count(), 0);

  await typeAtEnd(page, 'crlf.txt', 'three\nfour');
  await publish(page);
  assert.equal(await at.server.read('crlf.txt'), 'one\r\ntwo\r\nthree\r\nfour');
  assert.equal(await discard.count(), 0);
  assert.deepEqual(wrong, []);
});

test('a large draft is saved and later fully cleaned up', async () => {
  const name = 'large.txt';
  const text = 'a line of a large text\n'.repeat(40_000);
  await at.server.publish(name, text);
  const { page, wrong } = await visit(at, configPage(name));
  const stored = () =>
    page.evaluate(() =>
      [window.sessionStorage, window.localStorage].map(one =>
        Object.keys(one).reduce((sum, key) => sum + one.getItem(key).length, 0),
      ),
    );
  for (const word of ['one', ' and two']) {
    await typeAtEnd(page, name, word);
    await page.reload();
    await page.getByRole('button', { name: 'Discard draft' }).waitFor();
  }
  for (const size of await stored()) assert.ok(size > text.length && size < text.length + 2_000, `${size}`);
  await page.getByLabel(`Content of ${name}`).click();
  await page.keyboard.press('Control+End');
  await page.getByText('one and two', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Discard draft' }).click();
  await until('nothing is stored', async () => (await stored()).every(size => size < 100));
  assert.deepEqual(wrong, []);
});

test('a draft is shown only to the user who has written it', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'ann', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { username: 'ann', role: 'writers' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'writers', resource: 'public:*:*', action: 'rw' });
  await at.server.publish('owned.txt', 'published');
  const { page, context, wrong } = await openPage(at.browser, at.server.address);
  await page.goto(`${at.server.address}/nacos/#/${configPage('owned.txt')}`);
  await login(page);
  const editor = page.getByLabel('Content of owned.txt');
  await typeAtEnd(page, 'owned.txt', ' and secret');

  // The session ends without a log-out, which would remove the draft.
  await context.clearCookies();
  await page.reload();
  await login(page, 'ann');
  await go(page, configPage('owned.txt'));
  await page.getByText('No changes.').waitFor();
  assert.equal(await editor.innerText(), 'published');
  await typeAtEnd(page, 'owned.txt', ' by ann');

  // The other user logs in again in another tab, whose cookies this one shares.
  const other = await context.newPage();
  await context.clearCookies();
  await other.goto(`${at.server.address}/nacos/#/settings`);
  await login(other);
  // This tab begins anew for the other user, too.
  await page
    .getByRole('heading', { name: /^(Overview|Welcome to rnacos|No problems reported|No service problems reported)$/ })
    .waitFor({ timeout: 20_000 });
  await go(page, configPage('owned.txt'));
  await editor.getByText('published and secret').waitFor();
  assert.equal(await at.server.read('owned.txt'), 'published');
  assert.deepEqual(wrong, []);
});

test('each tab has its own draft, and a new tab restores the latest', async () => {
  const name = 'tabs.txt';
  await at.server.publish(name, 'text');
  const { page: first, context, wrong } = await visit(at, configPage(name));
  const open = async () => {
    const page = await context.newPage();
    await page.goto(first.url());
    await page.getByLabel(`Content of ${name}`).waitFor();
    return page;
  };
  const shown = page => page.getByLabel(`Content of ${name}`).innerText();
  const reload = async page => {
    await page.reload();
    return shown(page);
  };
  const second = await open();
  await typeAtEnd(first, name, ' one');
  await typeAtEnd(second, name, ' two');
  assert.deepEqual([await reload(first), await reload(second)], ['text one', 'text two']);
  assert.equal(await shown(await open()), 'text two');

  await publish(second);
  assert.equal(await reload(first), 'text one');
  await first.getByText('Your draft is based on an outdated version.').waitFor();
  await first.getByText('Diff', { exact: true }).click();
  await first.locator('.cm-merge-a').getByText('text two').waitFor();
  assert.equal(await reload(second), 'text two');
  await second.getByText('No changes.').waitFor();
  const third = await open();
  assert.equal(await shown(third), 'text one');
  await third.getByRole('button', { name: 'Discard draft' }).click();
  await third.getByLabel(`Content of ${name}`).getByText('text two').waitFor();
  assert.equal(await shown(await open()), 'text two');
  assert.equal(await reload(first), 'text one');
  await first.getByRole('button', { name: 'Merge changes' }).click();
  await first.getByRole('button', { name: 'Use my changes' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a gray release from a draft keeps a concurrent publish', async () => {
  await at.server.publish('gray.txt', 'old\na\nb\n');
  const { page } = await visit(at, configPage('gray.txt'));
  await typeAtEnd(page, 'gray.txt', 'draft');
  await at.server.publish('gray.txt', 'new\na\nb\n');
  await page.getByRole('button', { name: /^New gray release/ }).click();
  await page.locator('[name=expression]').fill('127.0.0.1');
  const start = page.getByRole('dialog').getByRole('button', { name: /^Start gray release/ });
  // The first press only merges, unless the page has already noticed the publish.
  await until('the gray release starts', async () => {
    await start.evaluateAll(buttons => buttons[0]?.click());
    return (await start.count()) === 0;
  });
  await until('gray clients have both changes', async () => (await at.server.read('gray.txt')) === 'new\na\nb\ndraft');
  // A hotfix must not release the gray change to all clients.
  await page.getByRole('radio', { name: /^Gray version/, checked: true }).waitFor({ state: 'attached' });
  await page
    .getByText(/^Stable version/)
    .first()
    .click();
  await typeAtEnd(page, 'gray.txt', 'hotfix');
  assert.doesNotMatch(await page.getByLabel('Content of gray.txt').innerText(), /draft/);
});

test('the editor shows other publishes after its own', async () => {
  await at.server.publish('later.txt', 'one');
  const { page } = await visit(at, configPage('later.txt'));
  await typeAtEnd(page, 'later.txt', ' two');
  await publish(page);
  await at.server.publish('later.txt', 'three');
  await page.getByLabel('Content of later.txt').getByText('three').waitFor();
});

test('fields that two users have changed are conflicts, and their tags can be merged', async () => {
  const name = 'fields.txt';
  await at.server.publish(name, 'a\nb\n', { configTags: 'old' });
  const { page, context, wrong } = await visit(at, configPage(name));
  await page.getByLabel('Tags').fill('old, bob');
  await page.getByLabel('Config description').fill('by bob');
  await typeAtEnd(page, name, 'mine');
  await review(page);
  await at.server.publish(name, 'theirs\nb\n', { configTags: 'old,pci', desc: 'by ann' });
  await page.keyboard.press('Control+Enter');
  const conflict = field => page.getByRole('alert').filter({ hasText: `${field}: another value` });
  await conflict('Description').getByText('by ann').waitFor();
  await shoot(page, 'field-conflicts');

  await page.reload();
  await page.getByText('Resolve all conflicts first.').waitFor();
  await conflict('Tags').getByRole('button', { name: 'Keep both changes' }).click();
  await conflict('Description').getByRole('button', { name: 'Use published value' }).click();
  await until('both changes are published', async () => {
    await page.keyboard.press('Control+Enter');
    return (await at.server.read(name)) === 'theirs\nb\nmine';
  });
  const { configTags, desc } = await at.server.config(name);
  assert.deepEqual([configTags, desc], ['old,pci,bob', 'by ann']);
  assert.deepEqual(wrong, []);
  await context.close();
});

test('a publish keeps concurrent changes of the fields that the user has not edited', async () => {
  const name = 'untouched.txt';
  await at.server.publish(name, 'text', { desc: 'old' });
  const { page, context, wrong } = await visit(at, configPage(name));
  await typeAtEnd(page, name, ' one');
  await review(page);
  // The other publish arrives just before that of the page.
  const interfere = desc =>
    page.route(
      '**/rnacos/releases*',
      async route => {
        await at.server.publish(name, await at.server.read(name), { desc });
        await route.continue();
      },
      { times: 1 },
    );
  await interfere('newer');
  await goOn(page);
  await page.getByText('The changes were merged.').waitFor();
  await publish(page);
  assert.equal((await at.server.config(name)).desc, 'newer');

  await typeAtEnd(page, name, ' two');
  await page.getByRole('button', { name: 'Propose or schedule…' }).click();
  await page.getByRole('dialog').waitFor();
  await interfere('newest');
  await confirm(page, 'Propose');
  await page.getByText('The changes were merged.').waitFor();
  assert.equal(await page.getByLabel('Config description').inputValue(), 'newest');
  assert.deepEqual(wrong, []);
  await context.close();
});

test('a gray draft survives the end of its gray release, and can be moved to the stable version', async () => {
  const name = 'promoted.txt';
  await at.server.publish(name, 'stable\nb\n');
  await at.server.publish(name, 'gray\nb\n', { tag: 'blue' });
  const { page, context, wrong } = await visit(at, configPage(name));
  await page.getByText('Gray version for Tag blue').click();
  await page.getByLabel(`Content of ${name}`).getByText('gray').waitFor();
  await typeAtEnd(page, name, 'draft');
  await fetch(`${at.server.address}/v3/console/rnacos/releases`, {
    method: 'POST',
    headers: { accessToken: at.server.token, 'Content-Type': 'application/json' },
    body: JSON.stringify({ gray: { action: 'promote', groupName: 'DEFAULT_GROUP', dataId: name } }),
  });
  const move = page.getByRole('button', { name: 'Move my changes to the stable version' });
  await move.waitFor();
  await shoot(page, 'ended-gray-draft');
  await page.reload();
  await page.getByLabel(`Content of ${name}`).getByText('draft').waitFor();
  assert.ok(await page.locator('.aside [type=submit]').isDisabled());
  await move.click();
  await page.getByText('the editor now shows the stable version').waitFor();
  await publish(page);
  assert.equal(await at.server.read(name), 'gray\nb\ndraft');
  assert.deepEqual(wrong, []);
  await context.close();
});

test('a draft survives the deletion of its config, with the type and the other fields', async () => {
  const name = 'deleted';
  await at.server.publish(name, 'a: 1', { type: 'yaml', configTags: 'red' });
  const { page, context, wrong } = await visit(at, configPage(name));
  await typeAtEnd(page, name, '0');
  await at.server.delete(name);
  const notice = page.getByText('Publishing it creates the config again.');
  await notice.waitFor();
  await shoot(page, 'deleted-draft');
  await page.reload();
  await notice.waitFor();
  await goOn(page);
  await confirm(page, 'Publish to public');
  const { content, type, configTags } = await at.server.config(name);
  assert.deepEqual([content, type, configTags], ['a: 10', 'yaml', 'red']);

  await page.getByText('Published to public.').waitFor();
  await at.server.delete(name);
  await page.getByRole('link', { name: 'Restore…' }).waitFor();
  assert.deepEqual(wrong, []);
  await context.close();
});
