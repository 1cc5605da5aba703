// Passwords are covered wherever a text is only shown, and the cover is never saved.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  configPage,
  fits,
  isAccessible,
  login,
  openPage,
  publish,
  releasing,
  review,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';

const at = setUp();

const PHONE = { viewport: { width: 400, height: 800 }, colorScheme: 'dark' };

/** Each password has the word `hush`. */
const lines = (name, count) => Array.from({ length: count }, (_, number) => `  ${name}${number}\n`).join('');
const TEXT = `hosts:\n${lines('- db-', 9)}url: mysql://ann:hush-url@db-1/shop\npassword: hush-one\nprivate-key: |\n${lines('hush-line', 12)}pool: 10`;

const isCovered = async (page, what = 'the text') => {
  await until(`a cover in ${what}`, () => page.locator('.cm-cover').first().isVisible());
  assert.doesNotMatch(await page.content(), /hush/, what);
};

releasing('the editor masks passwords until revealed, and saves the real values', async () => {
  await at.server.publish('edited.yaml', TEXT, { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('edited.yaml'));
  await isCovered(page);
  assert.deepEqual(await page.locator('.cm-cover').allInnerTexts(), Array(3).fill('••••••••'));
  await isAccessible(page);
  await shoot(page, 'secrets-editor');
  await page.getByRole('button', { name: 'Show passwords' }).click();
  await page.getByText('hush-one').waitFor();
  await page.getByRole('button', { name: 'Hide passwords' }).click();
  await isCovered(page);
  await typeAtEnd(page, 'edited.yaml', '0');
  await isCovered(page);
  await review(page);
  await isCovered(page);
  await shoot(page, 'secrets-review');
  assert.equal(await page.getByText('value changed').count(), 0);
  await publish(page);
  await until('the real text is published', async () => (await at.server.read('edited.yaml')) === `${TEXT}0`);
  assert.deepEqual(wrong, []);
});

test('a diff marks changed masked values without revealing them', async () => {
  const json = (one, other) => `{"a":{"password":"hush-${one}"},"b":{"password":"hush-${other}"}}`;
  const cases = [
    ['one line', TEXT, TEXT.replace('hush-one', 'hush-two'), 1],
    ['the host beside a password', TEXT, TEXT.replace('@db-1', '@db-2'), 0],
    ['the end of many lines', TEXT, TEXT.replace('hush-line11', 'hush-other'), 1],
    ['a line less', TEXT, TEXT.replace('  hush-line11\n', ''), 1],
    ['dots in place of a password', TEXT, TEXT.replace('hush-one', '••••••••'), 1],
    ['a new password', 'a: 1', 'a: 1\npassword: hush-new', 1, 'added'],
    ['two that change places', json(1, 2), json(2, 1), 2],
  ];
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'next', namespaceName: 'next' });
  for (const [number, [, before, after]] of cases.entries()) {
    await at.server.publish(`case-${number}`, before, { type: 'yaml' });
    await at.server.publish(`case-${number}`, after, { type: 'yaml', namespaceId: 'next' });
  }
  for (const options of [{}, PHONE]) {
    const { page, wrong } = await visit(at, 'configs/stages?stages=next,public&name=case', options);
    for (const [number, [what, , , changed, note = 'value changed']] of cases.entries()) {
      await page.getByRole('button', { name: `case-${number}` }).click();
      await page.getByRole('button', { name: `case-${number}`, expanded: true }).waitFor();
      await isCovered(page, what);
      assert.deepEqual(await page.locator('.cm-merge-b .cm-cover b').allInnerTexts(), Array(changed).fill(note), what);
      if (number === 2) await shoot(page, `secrets-difference-${options.colorScheme ?? 'light'}`);
    }
    await isAccessible(page);
    await fits(page, 'a covered difference');
    await page.getByRole('button', { name: 'Show passwords' }).last().click();
    await page.locator('.editor').getByText(json(1, 2)).waitFor();
    assert.deepEqual(wrong, []);
  }
});

test('editing a diff on a phone reveals and changes only the edited value', async () => {
  await at.server.publish('phone.yaml', 'password: hush-one', { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('phone.yaml'), PHONE);
  await isCovered(page);
  await typeAtEnd(page, 'phone.yaml', '2');
  await review(page);
  await isCovered(page);
  await page.getByText('1 masked value changed.').waitFor();
  await page.getByRole('textbox', { name: 'Your draft' }).focus();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('3');
  await page.getByText('hush-one23').waitFor();
  await page.locator('.cm-deletedChunk').getByText('••••••••').waitFor();
  assert.doesNotMatch(await page.locator('.cm-deletedChunk').innerText(), /hush/);
  await publish(page);
  await until(
    'the typed text is published',
    async () => (await at.server.read('phone.yaml')) === 'password: hush-one23',
  );
  assert.deepEqual(wrong, []);
});

test('a search shows no password', async () => {
  const filler = Array.from({ length: 30 }, (_, number) => `"k${number}":${number}`).join();
  const texts = {
    'plain.yaml': 'password: hush-found',
    'block.yaml': 'secrets:\n  mail:\n    main: |\n      first\n      hush-found',
    'joined.properties': 'password=first\\\n  second\\\n  hush-found',
    'long.json': `{${filler},"token":"${'hush'.repeat(100)}-found","pool":1}`,
    'list.toml': 'tokens = [\n"first",\n"hush-too-found",\n]',
    'list.yml': 'passwords:\n- first\n- hush-too-found',
    'harmless.yaml': 'state: well-found',
  };
  for (const [name, text] of Object.entries(texts))
    await at.server.publish(name, text, { groupName: 'search', type: name.split('.')[1].replace('yml', 'yaml') });
  const { page, wrong } = await visit(at, 'configs?content=-found');
  await page.getByText('state: well').waitFor();
  assert.doesNotMatch(await page.content(), /hush/);
  await page.getByRole('button', { name: /^Search everything/ }).click();
  await page.getByRole('dialog').getByRole('combobox').fill('hush-found');
  await page.getByRole('option', { name: /plain.yaml/ }).waitFor();
  const hits = await page
    .getByRole('dialog')
    .getByRole('option', { name: /\.(yaml|properties)/ })
    .allInnerTexts();
  assert.deepEqual(
    hits.map(one => /••••••••/.test(one) && !/hush/.test(one)),
    [true, true, true],
    hits.join(),
  );
  assert.deepEqual(wrong, []);
});

test('logging out removes the drafts of all tabs, after a warning; an expired session leaves them', async () => {
  await at.server.publish('draft.yaml', TEXT, { type: 'yaml' });
  const { page, context, wrong } = await openPage(at.browser, at.server.address);
  const address = `${at.server.address}/nacos/#/${configPage('draft.yaml')}`;
  const stored = one => one.evaluate(() => JSON.stringify([{ ...window.localStorage }, { ...window.sessionStorage }]));
  await page.goto(address);
  await login(page);
  const other = await context.newPage();
  await other.goto(address);
  for (const one of [other, page]) {
    await typeAtEnd(one, 'draft.yaml', '1');
    await until('the draft is kept', async () =>
      (await one.evaluate(() => JSON.stringify({ ...window.sessionStorage }))).includes('hush'),
    );
  }
  await context.clearCookies();
  await page.reload();
  await login(page);
  await page.getByText(/pool: 101/).waitFor();

  await page.getByRole('button', { name: 'Log out' }).click();
  await page
    .getByRole('dialog')
    .getByRole('link', { name: /draft.yaml/ })
    .waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Discard and log out' }).click();
  await page.getByRole('button', { name: 'Log in' }).waitFor();
  await until('the other tab has no draft', async () => !(await stored(other)).includes('hush'));
  await other.reload();
  await other.getByRole('button', { name: 'Log in' }).waitFor();
  for (const one of [page, other]) assert.doesNotMatch(await stored(one), /hush/);

  await login(other);
  await typeAtEnd(other, 'draft.yaml', '2');
  await until('drafts are kept again', async () => (await stored(other)).includes('hush'));
  assert.deepEqual(wrong, []);
});

test('typing reveals only the value at the cursor, and discarding masks it again', async () => {
  await at.server.publish('typed.yaml', 'token: hush-one\npassword: hush-two', { type: 'yaml' });
  const { page, wrong } = await visit(at, configPage('typed.yaml'));
  const shown = () =>
    page
      .getByLabel('Content of typed.yaml')
      .locator('.cm-line')
      .allInnerTexts()
      .then(all => all.map(one => one.trim()));
  await isCovered(page);
  await typeAtEnd(page, 'typed.yaml', '22');
  assert.deepEqual(await shown(), ['token: ••••••••', 'password: hush-two22']);
  await page.keyboard.type('\nsecret: hush-new');
  assert.deepEqual(await shown(), ['token: ••••••••', 'password: ••••••••', 'secret: hush-new']);
  await page.keyboard.press('ArrowUp');
  await until('the new one is covered', async () => !(await shown()).join().includes('hush'));
  await page.getByRole('button', { name: 'Show passwords' }).click();
  await page.getByText('hush-one').waitFor();
  await page.getByRole('button', { name: 'Discard draft' }).click();
  await isCovered(page);
  assert.deepEqual(wrong, []);
});

test('logging out just after the first key asks about the draft', async () => {
  await at.server.publish('quick.txt', 'a');
  const { page, wrong } = await visit(at, configPage('quick.txt'));
  await typeAtEnd(page, 'quick.txt', 'b');
  await page.getByRole('button', { name: 'Log out' }).dispatchEvent('click');
  await page.getByRole('dialog').getByRole('link', { name: 'quick.txt' }).waitFor();
  assert.deepEqual(wrong, []);
});
