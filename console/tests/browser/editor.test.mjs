// Writing a config: both halves of a difference can be read, nothing typed is lost, and nothing is published by accident.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  PASSWORD,
  configPage,
  confirm,
  go,
  goOn,
  isAccessible,
  login,
  openPage,
  published,
  releaseAtOnce,
  releasing,
  review,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';
import { areHalves } from './visualChecks.mjs';

const at = setUp();

const LONG = `url: jdbc:mysql://db-prod-4.internal:3306/gateway?useSSL=true&serverTimezone=Asia/Shanghai&characterEncoding=utf8&${'x'.repeat(200)}`;

test('both sides of a diff are visible in the review, the history and a merge', async () => {
  for (const size of [1, 2]) await at.server.publish('long.yaml', `${LONG}\npool: ${size}`, { type: 'yaml' });
  for (const width of [1440, 1024]) {
    const { page, context, wrong } = await visit(at, configPage('long.yaml'), { viewport: { width, height: 900 } });
    await typeAtEnd(page, 'long.yaml', '0');
    await page.getByText('Diff', { exact: true }).click();
    await areHalves(page);
    await shoot(page, `difference-${width}`);
    await go(page, `${configPage('long.yaml')}/history`);
    await areHalves(page);
    await shoot(page, `difference-history-${width}`);
    await go(page, configPage('long.yaml'));
    await at.server.publish('long.yaml', `${LONG}\npool: ${width}`, { type: 'yaml' });
    await goOn(page);
    await page.getByRole('button', { name: 'Use my changes' }).waitFor();
    await areHalves(page);
    await isAccessible(page);
    await shoot(page, `merge-${width}`);
    await page.getByRole('button', { name: 'Use my changes' }).click();
    await published(page);
    assert.match(await at.server.read('long.yaml'), /\npool: \d+0$/);
    assert.deepEqual(wrong, []);
    await context.close();
  }
});

test('a narrow page scrolls to the result of the button below the editor', async () => {
  const lines = first => [first, ...Array.from({ length: 40 }, (_, line) => `key${line}: 1`)].join('\n');
  await at.server.publish('tall.yaml', lines('a: 1'), { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('tall.yaml'), { viewport: { width: 400, height: 500 } });
  const isInSight = text =>
    until(`${text} is in sight`, () =>
      page
        .getByText(text)
        .evaluate(
          one => one.getBoundingClientRect().top >= 0 && one.getBoundingClientRect().bottom <= window.innerHeight,
        ),
    );
  await typeAtEnd(page, 'tall.yaml', '0');
  await page.getByRole('button', { name: 'Review and publish…' }).click();
  await isInSight('Your draft (editable)');
  await at.server.publish('tall.yaml', lines('a: 2'), { type: 'yaml' });
  await goOn(page);
  await isInSight('published a new version while you were editing');
  await goOn(page);
  await isInSight('Published to public.');
  assert.deepEqual(wrong, []);
});

test('Ctrl+Enter shows the diff before publishing, and asks for confirmation on a syntax error', async () => {
  await at.server.publish('keys.yaml', 'a: 1', { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('keys.yaml'));
  await typeAtEnd(page, 'keys.yaml', '\nb: 2');
  await page.keyboard.press('Control+Enter');
  await page.getByText('Your draft (editable)').waitFor();
  assert.equal(await at.server.read('keys.yaml'), 'a: 1');
  await page.keyboard.press('Control+Enter');
  await page.getByText('Published to public.').waitFor();
  assert.equal(await at.server.read('keys.yaml'), 'a: 1\nb: 2');

  await typeAtEnd(page, 'keys.yaml', '\na: 3');
  // Also before the check has found it.
  for (let press = 0; press < 2; press += 1) await page.keyboard.press('Control+Enter');
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Line 3: Map keys must be unique: a').waitFor();
  await shoot(page, 'mistake');
  await dialog.getByRole('button', { name: 'Cancel' }).click();
  const button = page.getByRole('button', { name: 'Publish anyway…' });
  await button.waitFor();
  const [red, green, blue] = (await button.evaluate(one => window.getComputedStyle(one).backgroundColor))
    .match(/\d+/g)
    .map(Number);
  assert.ok(red > 2 * green && red > 2 * blue, 'the button is red');
  assert.equal(await at.server.read('keys.yaml'), 'a: 1\nb: 2');
  await button.click();
  await confirm(page, 'Publish anyway');
  assert.equal(await at.server.read('keys.yaml'), 'a: 1\nb: 2\na: 3');
  assert.deepEqual(wrong, []);
});

test('an enforced syntax check offers no way to publish invalid content', async () => {
  await at.server.ask('PUT', '/v3/console/rnacos/syntax', {
    namespaceId: 'public',
    mode: 'off',
    patterns: JSON.stringify([{ dataId: 'strict.*', mode: 'refuse' }]),
  });
  for (const [name, type] of [
    ['strict.yaml', 'yaml'],
    ['strict.properties', 'properties'],
  ])
    await at.server.publish(name, 'pool: 1', { type });
  const { page, wrong } = await visit(at, configPage('strict.yaml'));
  await typeAtEnd(page, 'strict.yaml', '\npool: 2');
  await review(page);
  await page.getByRole('button', { name: 'Publish anyway…' }).click();
  await page.getByRole('dialog').locator('.whole[role=alert]').waitFor();
  assert.deepEqual(await page.getByRole('dialog').locator('.row.end button:enabled').allInnerTexts(), ['Cancel']);
  await confirm(page, 'Cancel');
  // Only the server checks this format.
  await go(page, configPage('strict.properties'));
  await typeAtEnd(page, 'strict.properties', '\\u12');
  await goOn(page);
  await page.getByText(/^Not published: [^`]*\. Your draft is kept\.$/).waitFor();
  assert.deepEqual(wrong, []);
});

test('content that only the browser finds invalid can be published under an enforced syntax check', async () => {
  await at.server.ask('PUT', '/v3/console/rnacos/syntax', {
    namespaceId: 'public',
    mode: 'off',
    patterns: JSON.stringify([{ dataId: 'ids.*', mode: 'refuse' }]),
  });
  await at.server.publish('ids.yaml', '1734567890123456781: a', { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('ids.yaml'));
  await typeAtEnd(page, 'ids.yaml', '\n1734567890123456782: b');
  await review(page);
  await page.getByRole('button', { name: 'Publish anyway…' }).click();
  await confirm(page, 'Publish anyway');
  assert.equal(await at.server.read('ids.yaml'), '1734567890123456781: a\n1734567890123456782: b');
  assert.deepEqual(wrong, []);
});

test('a reason alone is no change, also for Ctrl+Enter', async () => {
  await at.server.publish('reason.txt', 'same');
  const { page, wrong } = await visit(at, configPage('reason.txt'));
  await page.getByLabel('Reason for change').fill('only a reason');
  await page.keyboard.press('Control+Enter');
  await page.getByText('No changes.').waitFor();
  await typeAtEnd(page, 'reason.txt', ' and more');
  await published(page);
  const { pageItems } = await at.server.ask('GET', '/v3/console/cs/history/list', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    dataId: 'reason.txt',
    pageNo: 1,
    pageSize: 10,
  });
  assert.deepEqual([pageItems.length, pageItems[0].changeMessage], [2, 'only a reason']);
  assert.deepEqual(wrong, []);
});

test('a syntax check enforced during editing is reported in the dialog', async () => {
  await at.server.publish('later.yaml', 'pool: 1', { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('later.yaml'));
  await typeAtEnd(page, 'later.yaml', '\npool: 2');
  await page.keyboard.press('Control+Enter');
  const anyway = page.getByRole('button', { name: 'Publish anyway…' });
  await anyway.waitFor();
  await at.server.ask('PUT', '/v3/console/rnacos/syntax', {
    namespaceId: 'public',
    mode: 'off',
    patterns: JSON.stringify([{ dataId: 'later.*', mode: 'refuse' }]),
  });
  await page.keyboard.press('Control+Enter');
  await page.getByRole('dialog').locator('.whole[role=alert]').waitFor();
  await confirm(page, 'Cancel');
  assert.equal(await at.server.read('later.yaml'), 'pool: 1');
  assert.deepEqual(wrong, []);
});

releasing('an undo after a concurrent publish shows that version and links to the history', async () => {
  await at.server.publish('overtaken.txt', 'first');
  const { page, wrong } = await visit(at, configPage('overtaken.txt'));
  await typeAtEnd(page, 'overtaken.txt', ' and mine');
  await published(page, undefined, { isOwn: true });
  await at.server.publish('overtaken.txt', 'theirs');
  await page.getByRole('button', { name: 'Undo' }).click();
  const dialog = page.getByRole('dialog', { name: 'This release cannot be reverted' });
  await dialog.locator('.cm-merge-b').getByText('theirs').waitFor();
  assert.equal(await dialog.getByRole('button', { name: /Undo|Propose/ }).count(), 0);
  await isAccessible(page);
  await shoot(page, 'overtaken');
  await dialog.getByRole('link', { name: 'History' }).click();
  await page.getByRole('button', { name: /^Roll back to / }).waitFor();
  assert.equal(await at.server.read('overtaken.txt'), 'theirs');
  assert.deepEqual(wrong, []);
});

test('Tab skips the editor until the user types, and then indents', async () => {
  await at.server.publish('tab.yaml', 'a: 1', { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('tab.yaml'));
  const editor = page.getByLabel('Content of tab.yaml');
  await editor.focus();
  await page.keyboard.press('Tab');
  assert.ok(await page.getByLabel('Reason for change').evaluate(one => one === document.activeElement));
  await editor.focus();
  await page.keyboard.press('Control+Home');
  await page.keyboard.type('b:\n');
  await page.keyboard.press('Tab');
  await until('the line is indented', async () => /^b:\n +a: 1/.test(await editor.innerText()));
  await page.keyboard.press('Escape');
  await page.keyboard.press('Tab');
  assert.ok(!(await editor.evaluate(one => one === document.activeElement)));
  assert.deepEqual(wrong, []);
});

releasing('description and reason are part of the draft', async () => {
  await at.server.publish('fields.txt', 'text');
  const { page, wrong } = await visit(at, configPage('fields.txt'));
  await page.getByLabel('Reason for change').fill('after the alarm');
  await page.getByLabel('Config description').fill('Limits');
  await page.getByRole('link', { name: 'History' }).click();
  await page.getByRole('link', { name: 'Content', exact: true }).click();
  assert.equal(await page.getByLabel('Reason for change').inputValue(), 'after the alarm');
  await page.reload();
  assert.deepEqual(
    [await page.getByLabel('Reason for change').inputValue(), await page.getByLabel('Config description').inputValue()],
    ['after the alarm', 'Limits'],
  );
  await published(page);
  await page.reload();
  assert.equal(await page.getByLabel('Reason for change').inputValue(), '');
  assert.deepEqual(wrong, []);
});

releasing('a reverted change is kept as a draft', async () => {
  await at.server.publish('undo.txt', 'first', { type: 'text', appName: 'shop', desc: 'about', configTags: 'red' });
  const { page, wrong } = await visit(at, configPage('undo.txt'));
  await typeAtEnd(page, 'undo.txt', ' and second');
  await page.getByLabel('Config description').fill('typed');
  await page.getByLabel('Tags').fill('red,blue');
  await published(page, 'Published to public.', { isOwn: true });
  await shoot(page, 'published');
  await releaseAtOnce(page, 'Undo', { isOwn: true });
  await page.getByText('Reverted to the previous version.').waitFor();
  const found = await at.server.ask('GET', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    dataId: 'undo.txt',
  });
  assert.deepEqual([found.content, found.appName, found.desc, found.configTags], ['first', 'shop', 'about', 'red']);
  const editor = page.getByLabel('Content of undo.txt');
  await until('the editor shows the draft', async () => (await editor.innerText()) === 'first and second');
  assert.equal(await page.getByLabel('Config description').inputValue(), 'typed');
  assert.equal(await page.getByLabel('Tags').inputValue(), 'red,blue');
  assert.equal(await page.getByRole('alert').count(), 0);
  assert.deepEqual(wrong, []);
});

test('a read-only user gets no editor', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'eve', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { username: 'eve', role: 'lookers' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'lookers', resource: 'public:*:*', action: 'r' });
  await at.server.publish('read.txt', 'only to read');
  const { page, wrong } = await openPage(at.browser, at.server.address);
  await page.goto(`${at.server.address}/nacos/#/${configPage('read.txt')}`);
  await login(page, 'eve');
  await page.getByText('You have read-only access to this config.').waitFor();
  const text = page.getByLabel('Content of read.txt');
  await text.getByText('only to read').waitFor();
  await text.click();
  await page.keyboard.type('x');
  assert.equal(await text.innerText(), 'only to read');
  for (const name of ['Delete…', 'New gray release', 'Publish to public'])
    assert.equal(await page.getByRole('button', { name }).count(), 0, name);
  await shoot(page, 'reader');
  assert.deepEqual(wrong, []);
});

releasing('a link to a deleted or nonexistent config shows a notice', async () => {
  await at.server.publish('gone.txt', 'text');
  await at.server.ask('DELETE', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    dataId: 'gone.txt',
  });
  const { page, wrong } = await visit(at, configPage('gone.txt'));
  await page.getByText('This config was deleted').waitFor();
  await page.getByText(/Deleted by nacos, \d\d:\d\d/).waitFor();
  await shoot(page, 'deleted');
  await page.getByRole('link', { name: 'Restore…' }).click();
  await page.getByRole('button', { name: /^Restore version from / }).waitFor();
  await go(page, configPage('never.txt'));
  await page.getByText('Config not found').waitFor();
  await page.getByRole('button', { name: 'Create config' }).click();
  await typeAtEnd(page, 'never.txt', 'now');
  await published(page);
  assert.equal(await at.server.read('never.txt'), 'now');
  assert.deepEqual(wrong, []);
});

test('a syntax error does not move the button, and a click arrives although the page shifts under it', async () => {
  await at.server.publish('moves.json', '{}', { type: 'json' });
  const { page, wrong } = await visit(at, configPage('moves.json'));
  const button = page.getByRole('button', { name: 'Review and publish…', disabled: false });
  await typeAtEnd(page, 'moves.json', ' ');
  await page.getByText('No syntax errors.').waitFor();
  const box = await button.boundingBox();
  await page.keyboard.type('x');
  await page.locator('.aside').getByRole('alert').waitFor();
  assert.deepEqual(await button.boundingBox(), box);

  await button.hover();
  await page.mouse.down();
  // Like a notice that a poll adds above the page.
  await page.locator('.head').evaluate(head => (head.style.marginTop = '60px'));
  await page.mouse.up();
  await page.getByText('Your draft (editable)').waitFor();

  // Dragging away from a button still cancels the click.
  await page.getByRole('button', { name: 'Discard draft' }).hover();
  await page.mouse.down();
  await page.mouse.move(600, 20);
  await page.mouse.up();
  assert.equal(await page.getByText('Your draft (editable)').count(), 1);
  assert.deepEqual(wrong, []);
});

test('publishing and resolving a conflict in a second tab need only the keyboard', async () => {
  await at.server.publish('keys.yaml', 'size: 1', { type: 'yaml' });
  const { page, context, wrong } = await visit(at, 'settings');
  const tab = await context.newPage();
  await tab.goto(`${at.server.address}/nacos/#/${configPage('keys.yaml')}`);
  await tab.getByLabel('Content of keys.yaml').waitFor();

  // The palette stays open although another page is still loading.
  await go(page, 'backups');
  await page.keyboard.press('Control+k');
  await page.keyboard.type('keys.yaml');
  await page.locator('h1', { hasText: 'Backups' }).waitFor();
  await page.keyboard.press('Enter');
  await page.locator('.cm-content:focus').waitFor();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('0');
  await typeAtEnd(tab, 'keys.yaml', '5');
  await page.keyboard.press('Escape');
  await page.keyboard.press('Tab');
  await page.keyboard.type('by keyboard');
  assert.equal(await page.getByLabel('Reason for change').inputValue(), 'by keyboard');
  await page.keyboard.press('Control+Enter');
  await page.getByText('Your draft (editable)').waitFor();
  await page.keyboard.press('Control+Enter');
  await page.getByText('Published to public.').waitFor();
  assert.equal(await at.server.read('keys.yaml'), 'size: 10');

  await tab.keyboard.press('Control+Enter');
  await tab.getByText('Your draft is based on an outdated version.').waitFor();
  await tab.keyboard.press('Control+Enter');
  await tab.getByText('You both changed the same lines.').waitFor();
  await tab.getByRole('button', { name: 'Use my changes' }).click();
  await published(tab);
  assert.equal(await at.server.read('keys.yaml'), 'size: 15');
  assert.deepEqual(wrong, []);
});
