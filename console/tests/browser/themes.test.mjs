// What libraries and the browser draw looks like the rest of the console, in both themes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { go, isAccessible, selectImportFile, setUp, shoot, visit } from './server.mjs';
import { areHalves, looksRight } from './visualChecks.mjs';

const at = setUp();

for (const colorScheme of ['light', 'dark']) {
  test(`no control keeps browser or library default styles: ${colorScheme}`, async () => {
    for (const size of [10, 20])
      await at.server.publish('shop.yaml', `# The shop\nsize: ${size}\nname: a\n`, { type: 'yaml' });
    await at.server.ask('POST', '/v3/admin/core/namespace', {
      customNamespaceId: `look-${colorScheme}`,
      namespaceName: 'look',
    });
    const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/shop.yaml', { colorScheme });
    const check = async what => {
      await looksRight(page, what);
      await isAccessible(page);
      await shoot(page, `look-${colorScheme}-${what}`);
    };
    await page.locator('.cm-content').click();
    await page.keyboard.press('Control+f');
    await page.locator('.cm-search').waitFor();
    await page.keyboard.type('size');
    await page.locator('.cm-searchMatch').first().waitFor();
    await check('editor');

    await go(page, `configs/stages?stages=public,look-${colorScheme}&name=shop.yaml&show=DEFAULT_GROUP/shop.yaml`);
    await areHalves(page);
    await check('compare');

    await go(page, 'configs');
    await selectImportFile(page, 'a.zip', Buffer.from('no zip file'));
    await page.getByText('This file is not a valid zip file.').waitFor();
    await check('import');
    await page.getByRole('button', { name: 'Cancel' }).click();
    await check('import-file');

    await go(page, 'activity');
    await page.getByRole('button', { name: 'Show diff' }).first().click();
    await areHalves(page);
    await check('change');
    await page.getByRole('button', { name: 'Close' }).click();

    await go(page, 'cluster');
    await page.locator('.uplot').first().waitFor({ timeout: 40_000 });
    await check('cluster');
    assert.deepEqual(wrong, []);
  });
}

test('each search begins with an empty field', async () => {
  const { page } = await visit(at, 'settings');
  for (const name of ['gateway', 'coupon']) {
    await page.keyboard.press('/');
    // Also keys count that are pressed before the field is there.
    await page.keyboard.type(name.slice(0, 3));
    await page.getByRole('dialog').getByRole('combobox').waitFor();
    await page.keyboard.type(name.slice(3));
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'Configs', level: 1 }).waitFor();
    assert.match(page.url(), new RegExp(`name=${name}$`));
    await page.locator('h1').click();
  }
});
