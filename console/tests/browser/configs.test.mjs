// Configs: one at a time, and many at once.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  UNDER_RULE,
  confirm,
  go,
  goOn,
  isAccessible,
  published,
  release,
  releaseAtOnce,
  releasing,
  selectImportFile,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';

const at = setUp();

releasing('a config is written, published, found by its content, changed, rolled back and deleted', async () => {
  const { page, wrong } = await visit(at, 'configs');
  const read = () => at.server.read('shop.yaml');
  await page.getByRole('button', { name: 'New config' }).first().click();
  await page.getByRole('dialog').getByLabel('Data ID').fill('shop.yaml');
  await page.getByRole('button', { name: 'Continue' }).click();
  const editor = page.getByLabel('Content of shop.yaml');
  await page.locator('.cm-content:focus').waitFor();
  await page.keyboard.type('# orders\nurl: jdbc:mysql://10.2.0.9/shop\nsize: 20');
  await page.getByLabel('Reason for change').fill('first try');
  await isAccessible(page);
  await published(page);
  await shoot(page, 'config');
  assert.match(await read(), /10\.2\.0\.9/);

  await go(page, 'configs?content=10.2.0.9');
  await page.locator('mark').waitFor();
  await isAccessible(page);
  await shoot(page, 'configs');
  await page.getByRole('link', { name: 'shop.yaml' }).click();
  await editor.click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('0');
  await page.getByText('Diff', { exact: true }).click();
  await page.getByText('Your draft (editable)').waitFor();
  await shoot(page, 'review');
  await page.keyboard.press('Control+Enter');
  if (!UNDER_RULE || (await release(page))) await page.getByText('Published to public.').waitFor();
  assert.match(await read(), /size: 200/);

  await page.getByRole('link', { name: 'History' }).click();
  await page.getByRole('button', { name: /^Roll back to / }).waitFor();
  await page.getByRole('radio', { name: 'Compare from this version' }).last().check();
  await shoot(page, 'history');
  await page.getByRole('button', { name: /^Roll back to / }).click();
  await release(page, /^Roll back to /);
  assert.match(await read(), /size: 20$/);

  await page.getByRole('button', { name: 'Delete…' }).click();
  await page.getByRole('dialog', { name: 'Delete shop.yaml in public?' }).waitFor();
  await release(page, 'Delete shop.yaml');
  assert.equal(await read(), undefined);
  await page.getByRole('button', { name: /^Restore version from / }).click();
  await release(page, 'Restore');
  assert.match(await read(), /size: 20$/);
  assert.deepEqual(wrong, []);
});

releasing('description, tags and type are published, and shown in the details', async () => {
  await at.server.publish('about.txt', '{"a":1}', { type: 'text', appName: 'shop' });
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/about.txt');
  await page.getByLabel('Config description').fill('Limits of the shop');
  await page.getByLabel('Tags').fill('red,green');
  await page.getByLabel('Type').selectOption('json');
  await page.getByRole('button', { name: 'Format' }).click();
  await published(page);
  const found = await at.server.ask('GET', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    dataId: 'about.txt',
  });
  assert.deepEqual(
    [found.desc, found.configTags.split(',').sort(), found.type, found.appName, found.content],
    ['Limits of the shop', ['green', 'red'], 'json', 'shop', '{\n  "a": 1\n}\n'],
  );
  await page.getByRole('link', { name: 'Details' }).click();
  await page.getByText('Limits of the shop').waitFor();
  await page.getByText(found.md5).waitFor();
  await shoot(page, 'details');
  assert.deepEqual(wrong, []);
});

releasing('concurrent edits of a config lose no changes', async () => {
  const lines = Array.from({ length: 9 }, (_, at) => `line${at}: 0`).join('\n');
  const publish = content => at.server.publish('both.yaml', content, { type: 'yaml' });
  await publish(lines);
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/both.yaml');
  await page.getByLabel('Content of both.yaml').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('1');
  await publish(lines.replace('line0: 0', 'line0: 7'));
  await goOn(page);
  await page.getByText('The changes were merged.').waitFor();
  await shoot(page, 'merged');
  // The draft outlives the page, and needs no second merge.
  await page.reload();
  await page.getByText('line8: 01').waitFor();
  await published(page);
  assert.match(await at.server.read('both.yaml'), /line0: 7[^]*line8: 01/);
  assert.deepEqual(wrong, []);
});

test('a line of equals signs is no conflict marker', async () => {
  await at.server.publish('ruled.txt', 'Title\n=======\ntext');
  const { page, context, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/ruled.txt');
  await typeAtEnd(page, 'ruled.txt', ' and mine');
  await at.server.publish('ruled.txt', 'Theirs\n=======\ntext');
  await goOn(page);
  await page.getByText('The changes were merged.').waitFor();
  await published(page);
  assert.equal(await at.server.read('ruled.txt'), 'Theirs\n=======\ntext and mine');
  assert.deepEqual(wrong, []);
  await context.close();
});

test('a publish with a lost response is reported as published', async () => {
  await at.server.publish('lost.txt', 'before');
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/lost.txt');
  await page.getByLabel('Content of lost.txt').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type(' and after');
  const path = '**/v3/console/rnacos/releases*';
  await page.route(path, async route => {
    await route.fetch();
    await route.abort('connectionreset');
  });
  await published(page);
  assert.equal(await at.server.read('lost.txt'), 'before and after');
  await page.unroute(path);
  await page.getByRole('button', { name: 'Undo' }).click();
  await page.getByText('Reverted to the previous version.').waitFor();
  assert.equal(await at.server.read('lost.txt'), 'before');
  assert.deepEqual(wrong, []);
});

releasing('a gray release serves different content to selected clients', async () => {
  await at.server.publish('both.yaml', 'line0: 0', { type: 'yaml' });
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/both.yaml');
  await page.getByRole('button', { name: 'New gray release' }).click();
  await page.getByLabel('Select clients by').selectOption('tag');
  await page.getByLabel('Gray rule').fill('canary');
  await page.getByText('Matches 0 of 0 current listeners.').waitFor();
  await release(page, 'Start gray release');
  await page.getByRole('radio', { name: 'Tag canary' }).check();
  await page.getByLabel('Content of both.yaml').click();
  await page.keyboard.press('Control+Home');
  await page.keyboard.type('canary: true\n');
  await published(page, 'Published to public as a gray version for Tag canary.', { isOwn: true });
  await shoot(page, 'variant');
  const read = async headers =>
    (await at.server.call('GET', '/nacos/v1/cs/configs', { dataId: 'both.yaml', group: 'DEFAULT_GROUP' }, headers))
      .text;
  assert.match(await read({ 'Vipserver-Tag': 'canary' }), /^canary: true/);
  assert.match(await read({}), /^line0/);
  await page.getByRole('button', { name: 'Stop gray release…' }).click();
  await page.getByRole('dialog').getByLabel('Stable version').getByText('line0').waitFor();
  await release(page, 'Stop gray release');
  assert.match(await read({ 'Vipserver-Tag': 'canary' }), /^line0/);
  assert.deepEqual(wrong, []);
});

/** Chooses configs of the list by their names. */
const choose = async (page, ...names) => {
  for (const name of names) await page.getByLabel(`Select ${name}, DEFAULT_GROUP, public`).check();
};

releasing('many configs are exported, imported with each policy, copied and deleted', async () => {
  const { server } = at;
  for (const namespaceId of ['copies', 'imports'])
    await server.ask('POST', '/v3/admin/core/namespace', {
      customNamespaceId: namespaceId,
      namespaceName: namespaceId,
    });
  for (const name of ['many-a', 'many-b', 'many-c']) await server.publish(name, `${name}: old`);
  const { page, wrong } = await visit(at, 'configs?name=many-');

  await choose(page, 'many-a', 'many-b');
  const [saved] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Export', exact: true }).click(),
  ]);
  const zip = readFileSync(await saved.path());
  assert.equal(zip.subarray(0, 2).toString(), 'PK');

  await server.publish('many-a', 'many-a: new', { namespaceId: 'imports' });
  const texts = async place => Promise.all(['many-a', 'many-b'].map(name => server.read(name, 'DEFAULT_GROUP', place)));
  const dialog = page.getByRole('dialog');
  const choice = async policy => {
    await go(page, 'configs');
    await selectImportFile(page, 'configs.zip', zip);
    await dialog.getByLabel('Target namespace').selectOption('imports');
    await dialog.getByLabel('If a config exists').selectOption(policy);
  };
  await choice('ABORT');
  await dialog.getByText('Will be rejected: 1').waitFor();
  await dialog.getByText(/many-a: It already exists/).waitFor();
  // Another policy gets another preview.
  await dialog.getByLabel('If a config exists').selectOption('SKIP');
  await dialog.getByText('To be written: 1').waitFor();
  await dialog.getByText('Skipped: 1').waitFor();
  assert.deepEqual(await texts('imports'), ['many-a: new', undefined], 'a look changes nothing');
  await shoot(page, 'import');
  if (await release(page, 'Import')) await page.getByText(/^Imported 1 config/).waitFor();
  assert.deepEqual(await texts('imports'), ['many-a: new', 'many-b: old']);
  await server.publish('many-a', 'many-a: new', { namespaceId: 'imports', desc: 'only here' });
  await choice('OVERWRITE');
  await dialog.getByText('To be written: 2').waitFor();
  const entry = dialog.getByRole('listitem').filter({ hasText: 'many-a' });
  await entry.getByRole('button', { name: 'Skip' }).click();
  await dialog.getByText('To be written: 1').waitFor();
  await shoot(page, 'import-excluded');
  await entry.getByRole('button', { name: 'Overwrite' }).click();
  await dialog.getByRole('listitem').filter({ hasText: 'many-a' }).getByRole('button', { name: 'Show diff' }).click();
  await dialog.getByLabel('Current version').getByText('new').waitFor();
  await dialog.getByLabel('After').getByText('old').waitFor();
  await shoot(page, 'import-difference');
  await release(page, 'Import', { isOwn: true });
  assert.deepEqual(await texts('imports'), ['many-a: old', 'many-b: old']);
  const imported = { namespaceId: 'imports', groupName: 'DEFAULT_GROUP', dataId: 'many-a' };
  assert.equal((await server.ask('GET', '/v3/admin/cs/config', imported)).desc, 'only here');
  await releaseAtOnce(page, 'Undo', { isOwn: true });
  await page.getByText('Reverted.').waitFor();
  assert.deepEqual(await texts('imports'), ['many-a: new', 'many-b: old']);
  if (!UNDER_RULE) {
    await choice('ABORT');
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await dialog.getByText('Failed: 1').waitFor();
    await confirm(page, 'Close');
  }

  await server.publish('many-a', 'many-a: new', { namespaceId: 'copies' });
  await go(page, 'configs?name=many-');
  const copy = async policy => {
    await choose(page, 'many-a', 'many-b');
    await page.getByRole('button', { name: 'Clone…' }).click();
    await dialog.getByLabel('Target namespace').selectOption('copies');
    await dialog.getByLabel('If a config exists').selectOption(policy);
  };
  await copy('SKIP');
  await dialog.getByText(/^Skipped, because they exist in copies:.*many-a/).waitFor();
  await release(page, 'Clone');
  assert.deepEqual(await texts('copies'), ['many-a: new', 'many-b: old']);
  await copy('OVERWRITE');
  await dialog.getByLabel('Current version').getByText('new').waitFor();
  await dialog.getByText('1 config is unchanged and will be skipped.').waitFor();
  if (await release(page, 'Clone')) await page.getByText('Cloned 1 config to copies.').waitFor();
  assert.deepEqual(await texts('copies'), ['many-a: old', 'many-b: old']);

  await choose(page, 'many-a', 'many-b');
  await page.getByRole('button', { name: 'Delete…' }).click();
  await release(page, 'Delete 2 configs');
  assert.deepEqual(await texts('public'), [undefined, undefined]);
  assert.equal(await server.read('many-c'), 'many-c: old');
  await page.getByLabel('Select many-b, DEFAULT_GROUP, public').waitFor({ state: 'detached' });
  await go(page, 'configs/deleted');
  await page.getByRole('heading', { name: 'Deleted configs', level: 1 }).waitFor();
  await page.getByRole('link', { name: 'many-b' }).click();
  await page.getByRole('button', { name: /^Restore version from / }).click();
  await release(page, 'Restore');
  assert.equal(await server.read('many-b'), 'many-b: old');
  assert.deepEqual(wrong, []);
});

releasing('a selection spans all result pages and resets on a new search', async () => {
  for (let number = 10; number < 65; number += 1) await at.server.publish(`seen-${number}`, `seen ${number}`);
  await at.server.publish('unseen', 'stays');
  const { page, wrong } = await visit(at, 'configs?name=seen-');
  await page.getByLabel('Select this page').check();
  await page.getByText('50 selected').waitFor();
  await page.getByRole('button', { name: 'Select all 55 matches' }).click();
  await page.getByText('55 selected').waitFor();
  await page.getByRole('button', { name: 'Next' }).click();
  assert.equal(await page.getByLabel('Select seen-10, DEFAULT_GROUP, public').isChecked(), true);
  const [asked] = await Promise.all([
    page.waitForRequest(/export2/),
    page.getByRole('button', { name: 'Export', exact: true }).click(),
  ]);
  assert.equal(new URLSearchParams(asked.postData()).get('ids').split(',').length, 55);
  await shoot(page, 'selected');
  const search = page.getByRole('searchbox', { name: 'Data ID, group or application' });
  await search.fill('unseen');
  await page.getByText('55 selected').waitFor({ state: 'detached' });
  await search.fill('seen-1');
  await page.getByText('10 configs').waitFor();
  await page.getByLabel('Select this page').check();
  await page.getByRole('button', { name: 'Delete…' }).click();
  await release(page, 'Delete 10 configs');
  assert.deepEqual(
    [await at.server.read('seen-10'), await at.server.read('seen-20'), await at.server.read('unseen')],
    [undefined, 'seen 20', 'stays'],
  );
  assert.deepEqual(wrong, []);
});

test('a bulk delete skips configs that no longer match, and leaves a page that no longer exists', async () => {
  const names = Array.from({ length: 53 }, (_, number) => `bulk-${10 + number}`);
  await Promise.all(names.map(name => at.server.publish(name, 'obsolete')));
  const { page, context, wrong } = await visit(at, 'configs?content=obsolete&order=name&page=2');
  await page.getByLabel('Select this page').check();
  await at.server.publish('bulk-60', 'needed');
  await at.server.delete('bulk-61');
  await page.getByRole('button', { name: 'Delete…' }).click();
  await page.getByText('2 selected configs no longer match the search').waitFor();
  await shoot(page, 'bulk-delete');
  await confirm(page, 'Delete 1 config');
  assert.deepEqual([await at.server.read('bulk-60'), await at.server.read('bulk-62')], ['needed', undefined]);

  await choose(page, 'bulk-10', 'bulk-11');
  await at.server.publish('bulk-10', 'needed');
  await page.getByRole('button', { name: 'Last modified' }).click();
  await page.getByText('1 selected', { exact: true }).waitFor();
  assert.deepEqual(wrong, []);
  await context.close();
});

releasing('a restored config has its type, application, tags and description again', async () => {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'whole.yaml' };
  await at.server.publish(name.dataId, 'a: 1', { type: 'yaml', appName: 'shop', desc: 'about', configTags: 'red' });
  await at.server.ask('DELETE', '/v3/admin/cs/config', name);
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/whole.yaml/history');
  await page.getByRole('button', { name: /^Restore version from / }).click();
  await release(page, 'Restore');
  const found = await at.server.ask('GET', '/v3/admin/cs/config', name);
  assert.deepEqual([found.type, found.appName, found.desc, found.configTags], ['yaml', 'shop', 'about', 'red']);
  assert.deepEqual(wrong, []);
});

releasing('a second gray release by IP address extends the first, which is then released to all clients', async () => {
  await at.server.publish('gray.txt', 'old');
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/gray.txt');
  const add = async (address, button) => {
    await page.getByRole('button', { name: 'New gray release' }).click();
    await page.getByLabel('Gray rule').fill(address);
    await release(page, button, { isOwn: true });
  };
  await add('10.0.0.1', 'Start gray release');
  await page.getByRole('radio', { name: '10.0.0.1' }).waitFor({ state: 'attached' });
  await page.getByLabel('Content of gray.txt').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type(' and new');
  await published(page, 'Published to public as a gray version for 10.0.0.1.', { isOwn: true });
  await add('10.0.0.2', 'Add addresses');
  await page.getByRole('radio', { name: '10.0.0.1, 10.0.0.2' }).waitFor({ state: 'attached' });
  await page.getByLabel('Content of gray.txt').getByText('old and new').waitFor();
  assert.equal(await at.server.read('gray.txt'), 'old');
  await page.getByRole('button', { name: 'Release to all clients…' }).click();
  await shoot(page, 'everybody');
  await release(page, 'Release to all clients');
  assert.equal(await at.server.read('gray.txt'), 'old and new');
  await page.getByRole('radio', { name: '10.0.0.1, 10.0.0.2' }).waitFor({ state: 'detached' });
  assert.deepEqual(wrong, []);
});

test('lists leave out the configs of AI entries until they are asked for, and a search shows no password', async () => {
  await at.server.ask('POST', '/v3/admin/ai/mcp', {
    namespaceId: 'public',
    serverSpecification: JSON.stringify({ name: 'weather', protocol: 'stdio', versionDetail: { version: '1.0.0' } }),
  });
  await at.server.publish('db.yaml', 'user: shop\npassword: hunter2', { type: 'yaml' });
  const { page, wrong } = await visit(at, 'configs');
  await page.getByRole('link', { name: 'db.yaml' }).waitFor();
  const stored = page.getByRole('button', { name: 'mcp-server-versions' });
  assert.equal(await stored.count(), 0);
  await page.getByRole('button', { name: 'Filters', exact: true }).click();
  await page.getByLabel('Show AI registry configs').click();
  await stored.waitFor();
  await go(page, 'configs?content=password');
  await page.locator('mark').waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /hunter2/);
  await page.getByRole('link', { name: 'db.yaml' }).click();
  const editor = page.getByLabel('Content of db.yaml');
  await editor.getByText('••••••••').waitFor();
  await page.getByLabel('Config description').fill('The database');
  await published(page);
  assert.equal(await at.server.read('db.yaml'), 'user: shop\npassword: hunter2');
  assert.deepEqual(wrong, []);
});

test('a copy to a namespace that the user may only read becomes a proposal', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'live', namespaceName: 'live' });
  await at.server.addUser('ines', '*:*:*', 'r');
  for (const name of ['asked-a', 'asked-b']) await at.server.publish(name, 'from public');
  await at.server.publish('asked-a', 'its own', { namespaceId: 'live' });
  const { page, wrong } = await visit(at, 'configs?name=asked-&namespaceId=public', { user: 'ines' });
  await choose(page, 'asked-a', 'asked-b');
  await page.getByRole('button', { name: 'Clone…' }).click();
  await page.getByLabel('Target namespace').selectOption('live');
  await page.getByText(/^Skipped, because they exist.*asked-a/).waitFor();
  await confirm(page, 'Propose');
  await page.getByText('ines proposed it').waitFor();
  await page.locator('.proposal-change h2 a').first().waitFor();
  assert.deepEqual(await page.locator('.proposal-change h2 a').allInnerTexts(), ['asked-b']);
  assert.deepEqual(wrong, []);
});

test('the list remembers its namespace, and a name that was used as an ID is marked', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'store', namespaceName: 'Shop' });
  for (const namespaceId of ['store', 'Shop']) await at.server.publish('ghost.yaml', 'a: 1', { namespaceId });
  const { page, wrong } = await visit(at, 'configs');
  const menu = name => page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name, exact: true }).click();
  await page.getByLabel('Namespace', { exact: true }).selectOption('store');
  await menu('Overview');
  await page.getByRole('row', { name: /ghost\.yaml.*Shop \(unknown namespace\)/ }).waitFor();
  await menu('Configs');
  await page.waitForURL(/configs\?namespaceId=store$/);
  await page.getByLabel('Namespace', { exact: true }).selectOption('');
  await page.waitForURL(/configs$/);
  await menu('Overview');
  await page
    .getByRole('row', { name: /unknown namespace/ })
    .getByRole('link', { name: 'ghost.yaml' })
    .click();
  await page.getByText('The namespace Shop has the ID “store”').waitFor();
  await page.getByRole('heading', { name: 'Publish to Shop (unknown namespace)' }).waitFor();
  await isAccessible(page);
  await shoot(page, 'unknown-namespace');
  await page.getByRole('link', { name: 'Open in store' }).click();
  await page.getByRole('heading', { name: 'Publish to Shop', exact: true }).waitFor();
  assert.deepEqual(wrong, []);
});

test('the type of a new config follows its Data ID, and an invalid or used name is a field error', async () => {
  const { page, wrong } = await visit(at, 'configs');
  await page.getByRole('button', { name: 'New config' }).first().click();
  const [dataId, type] = ['Data ID', 'Type'].map(label => page.getByRole('dialog').getByLabel(label));
  for (const [name, expected] of [
    ['a.properties', 'properties'],
    ['a.yml', 'yaml'],
    ['a.TXT', 'text'],
    ['a', 'yaml'],
  ]) {
    await dataId.fill(name);
    assert.equal(await type.inputValue(), expected, name);
  }
  await type.selectOption('xml');
  await dataId.fill('a.json');
  assert.equal(await type.inputValue(), 'xml');

  await at.server.publish('taken.json', '{}');
  for (const name of ['..', 'a'.repeat(300), 'taken.json']) {
    await dataId.fill(name);
    await page.getByRole('button', { name: 'Continue' }).click();
    await dataId.and(page.locator('[aria-invalid=true]')).waitFor();
  }
  await shoot(page, 'new-config');
  await page.getByRole('link', { name: 'Open existing config' }).click();
  await page.getByLabel('Content of taken.json').waitFor();
  assert.deepEqual(wrong, []);
});

test('a draft after a publish is marked as unpublished, and its review keeps the focus', async () => {
  await at.server.publish('twice.yaml', 'size: 1', { type: 'yaml' });
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/twice.yaml');
  const add = async () => {
    await page.getByLabel('Content of twice.yaml').click();
    await page.keyboard.press('Control+End');
    await page.keyboard.type('0');
  };
  const unpublished = page.getByText('Your later changes are not published yet.');
  await add();
  await published(page);
  assert.equal(await unpublished.count(), 0);
  await add();
  await unpublished.waitFor();
  await page.keyboard.press('Control+Enter');
  await page.getByRole('radio', { name: 'Diff' }).and(page.locator(':focus')).waitFor();
  assert.deepEqual(wrong, []);
});

releasing('a new gray release starts with the draft', async () => {
  await at.server.publish('drafted.txt', 'stable');
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/drafted.txt');
  await page.getByLabel('Content of drafted.txt').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type(' and draft');
  await page.getByLabel('Type').selectOption('properties');
  await page.getByRole('button', { name: 'New gray release…' }).click();
  assert.ok(await page.getByLabel('Use my draft as the gray version').isChecked());
  await page.getByLabel('Gray rule').fill('10.0.0.1，127.0.0.1');
  await release(page, 'Start gray release');
  await until(
    'the gray client reads the draft',
    async () => (await at.server.read('drafted.txt')) === 'stable and draft',
  );
  await page.getByRole('radio', { name: /^Gray version/ }).check();
  assert.equal(await page.getByLabel('Type').inputValue(), 'properties');
  await page.getByRole('radio', { name: /^Stable version/ }).check();
  await page.getByText('No changes.').waitFor();
  assert.deepEqual(wrong, []);
});

test('a config gets an application, is found by its tag, and is cloned under another name', async () => {
  await at.server.publish('template.txt', 'size: 1', { configTags: 'starter' });
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/template.txt');
  await page.getByLabel('Application', { exact: true }).fill('billing');
  await published(page);
  await go(page, 'configs');
  await page.getByRole('button', { name: 'Filters', exact: true }).click();
  await page.getByLabel('Exact tag').fill('starter');
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Export all 1', exact: true }).waitFor();
  await page.keyboard.press('Escape');
  await page
    .getByRole('row', { name: /template\.txt/ })
    .getByRole('checkbox')
    .check();
  await page.getByRole('button', { name: 'Clone…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('New Data ID').fill('template.txt');
  assert.equal(await dialog.getByLabel('Target namespace').inputValue(), 'public');
  await dialog.getByText(/^Skipped, because they exist in public:.*template\.txt/).waitFor();
  await dialog.getByLabel('New Data ID').fill('billing.txt');
  await dialog.getByLabel('New group').fill('finance');
  await confirm(page, 'Clone');
  const { content, appName, configTags } = await at.server.ask('GET', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: 'finance',
    dataId: 'billing.txt',
  });
  assert.deepEqual([content, appName, configTags], ['size: 1', 'billing', 'starter']);
  assert.deepEqual(wrong, []);
});

test('Format uses the Data ID of a config without a type, and reports JSON with comments', async () => {
  await at.server.publish('app.yaml', 'size:     1');
  await at.server.publish('commented.json', '{"size":1 // per node\n}', { type: 'json' });
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/app.yaml');
  await page.getByRole('button', { name: 'Format' }).click();
  await published(page);
  assert.equal(await at.server.read('app.yaml'), 'size: 1\n');
  await go(page, 'config/public/DEFAULT_GROUP/commented.json');
  await page.getByLabel('Content of commented.json').waitFor();
  await page.getByRole('button', { name: 'Format' }).click();
  await page.getByText('This content cannot be formatted safely').waitFor();
  assert.deepEqual(wrong, []);
});

test('a full-width comma separates tags, and six are rejected', async () => {
  await at.server.publish('tagged.txt', 'text');
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/tagged.txt');
  await page.getByLabel('Tags').fill('1,2,3,4,5,6');
  await goOn(page);
  await page.getByText('Not published:').waitFor();
  await page.getByLabel('Tags').fill('核心，支付');
  await published(page);
  const { configTags } = await at.server.ask('GET', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    dataId: 'tagged.txt',
  });
  assert.deepEqual(configTags.split(',').sort(), ['支付', '核心']);
  assert.deepEqual(wrong, []);
});
