// Promotions, clones and zip imports show and apply the server's plan: preserved keys, held-back configs and confirmed keys.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, release, releasing, selectImportFile, setUp, shoot, visit } from './server.mjs';
import { looksGood } from './visualChecks.mjs';

const at = setUp({
  settings: { RNACOS_SECRETS_KEY_FILE: new URL('../../../tests/fixtures/secrets.key', import.meta.url).pathname },
});

const CHINESE_DARK = { locale: 'zh-CN', colorScheme: 'dark' };
const HOUR_MS = 3_600_000;
const PHONE = { viewport: { width: 400, height: 800 } };

const put = (namespaceId, dataId, content, more) => at.server.publish(dataId, content, { namespaceId, ...more });
const read = (namespaceId, dataId, group = 'DEFAULT_GROUP') => at.server.read(dataId, group, namespaceId);
const heldConfig = (page, dataId) => page.getByRole('group', { name: `DEFAULT_GROUP/${dataId}` });
const decide = (within, key, label) => within.getByRole('combobox', { name: key }).selectOption({ label });
const mark = (namespaceId, keys) =>
  at.server.ask('PUT', '/v3/console/rnacos/namespaces', { namespaceId, allow: JSON.stringify(keys) });

const PLAN_OUTDATED = /^Nothing was published because the target or the environment-specific keys have changed/;

/** Creates the namespaces NAME-test and NAME-prod, and marks keys in the first. */
async function environments(name, keys) {
  const ids = [`${name}-test`, `${name}-prod`];
  for (const id of ids)
    await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: id, namespaceName: id });
  if (keys) await mark(ids[0], keys);
  return ids;
}

async function openPromotion(from, to, options) {
  const opened = await visit(at, `configs/stages?stages=${from},${to}`, options);
  await opened.page.getByRole('checkbox', { name: /^(Select all|全选)$/ }).check();
  await opened.page.getByRole('button', { name: new RegExp(`${to}…$`) }).click();
  return opened;
}

async function openClone(from, options) {
  const opened = await visit(at, `configs?namespaceId=${from}`, options);
  await opened.page.getByRole('table').getByRole('checkbox').first().check();
  await opened.page.getByRole('button', { name: /^(Clone|克隆)…$/ }).click();
  return opened;
}

releasing('a key without a value in the target holds its config back until that key is confirmed', async () => {
  const [from, to] = await environments('keys', ['db', 'queue', 'password']);
  await put(from, 'shop.properties', 'db.host=test\ndb.user=tess\nqueue=test\npool=2\n');
  await put(to, 'shop.properties', 'db.host=prod\npool=1\n');
  await put(from, 'other.properties', 'queue=test\n');
  await put(from, 'plain.properties', 'size=1\n');
  const { page, wrong } = await openPromotion(from, to);
  const dialog = page.getByRole('dialog');
  const shop = heldConfig(page, 'shop.properties');
  await dialog.getByRole('heading', { name: '2 configs are held back' }).waitFor();
  await shop.getByText(`${to} has no value for these environment-specific keys:`).waitFor();
  await dialog.getByText('The environment-specific key password matches no key').waitFor();

  await decide(shop, 'queue', `Use the value from ${from}`);
  await dialog.locator('[type=submit]:enabled').waitFor();
  assert.equal(await dialog.getByRole('heading', { name: /^shop\.properties/ }).count(), 0);
  await decide(shop, 'db.user', `Use the value from ${from}`);
  await dialog.getByRole('heading', { name: '1 config is held back' }).waitFor();
  await dialog.getByText(/keep their values:.*shop\.properties \(db\.host\)/).waitFor();
  await dialog
    .getByText(/get the values of the source, or are removed:.*shop\.properties \(db\.user, queue\)/)
    .waitFor();
  await looksGood(page, 'promotion-held');

  if (await release(page, `Publish to ${to}`)) await page.getByText('1 config was held back.').waitFor();
  assert.equal(await read(to, 'shop.properties'), 'db.host=prod\ndb.user=tess\nqueue=test\npool=2\n');
  assert.equal(await read(to, 'plain.properties'), 'size=1\n');
  assert.equal(await read(to, 'other.properties'), undefined);
  assert.deepEqual(wrong, []);
});

releasing('confirming all keys without a value never overwrites a config that cannot be parsed', async () => {
  const [from, to] = await environments('all', ['db']);
  for (const name of ['a', 'b']) await put(from, `${name}.yaml`, 'db:\n  host: test\n  user: tess\n');
  await put(from, 'broken.yaml', 'db:\n  host: test\n');
  await put(to, 'broken.yaml', 'db:\n  host: prod\npool: [');
  const { page, wrong } = await openPromotion(from, to);
  await page.getByText('There is nothing to publish.').waitFor();
  assert.ok(await page.getByRole('dialog').locator('[type=submit]').isDisabled());
  await page.getByLabel('Use the values of the source for all 4 keys that have no value in the target').check();
  await release(page, `Publish to ${to}`);
  assert.equal(await read(to, 'b.yaml'), 'db:\n  host: test\n  user: tess\n');
  assert.equal(await read(to, 'broken.yaml'), 'db:\n  host: prod\npool: [');

  await page.getByRole('button', { name: 'broken.yaml' }).click();
  await page.getByText(/^Held back: The source or the target cannot be parsed/).waitFor();
  await page.getByText(/^Details: The target contains no valid YAML/).waitFor();
  await looksGood(page, 'comparison-held');
  await page.getByRole('button', { name: `Promote ${from} to ${to}…` }).click();
  await heldConfig(page, 'broken.yaml').getByLabel(`Publish anyway, with the values from ${from}`).check();
  await release(page, `Publish to ${to}`);
  assert.equal(await read(to, 'broken.yaml'), 'db:\n  host: test\n');
  assert.deepEqual(wrong, []);
});

test('a value that the target gets after the review is kept, although its key was confirmed', async () => {
  const [from, to] = await environments('race', ['host']);
  await put(from, 'shop.yaml', 'host: test\npool: 2\n');
  const { page, wrong } = await openPromotion(from, to);
  const dialog = page.getByRole('dialog');
  await decide(dialog, 'host', `Use the value from ${from}`);
  const publish = dialog.getByRole('button', { name: `Publish to ${to}`, disabled: false });
  await publish.waitFor();

  await put(to, 'shop.yaml', 'host: prod\npool: 1\n');
  await publish.click();
  await dialog.getByText(PLAN_OUTDATED).waitFor();
  await dialog.getByText('These environment-specific keys keep their values:').waitFor();
  await confirm(page, `Publish to ${to}`);
  assert.equal(await read(to, 'shop.yaml'), 'host: prod\npool: 2\n');
  assert.deepEqual(wrong, []);
});

test('a key that is marked while the dialog is open keeps its value', async () => {
  const [from, to] = await environments('late');
  await put(from, 'shop.yaml', 'host: test\npool: 2\n');
  await put(to, 'shop.yaml', 'host: prod\npool: 1\n');
  const { page, wrong } = await openPromotion(from, to);
  const dialog = page.getByRole('dialog');
  const publish = dialog.getByRole('button', { name: `Publish to ${to}`, disabled: false });
  await publish.waitFor();

  await mark(to, ['host']);
  await publish.click();
  await dialog.getByText(PLAN_OUTDATED).waitFor();
  await dialog.getByText(/keep their values:.*host/).waitFor();
  assert.equal(await read(to, 'shop.yaml'), 'host: prod\npool: 1\n');
  await confirm(page, `Publish to ${to}`);
  assert.equal(await read(to, 'shop.yaml'), 'host: prod\npool: 2\n');
  assert.deepEqual(wrong, []);
});

test('an item of the target can stay, a key can stay absent, and a missing secret holds back only its config', async () => {
  const [from, to] = await environments('items', ['replicas[*].url', 'host']);
  const replica = (name, url) => `  - name: ${name}\n    url: ${url}\n`;
  const replicas = `replicas:\n${replica('a', 'prod-a')}${replica('b', 'prod-b')}`;
  await put(from, 'db.yaml', `pool: 2\nreplicas:\n${replica('a', 'test-a')}`);
  await put(to, 'db.yaml', `pool: 1\n${replicas}`);
  await put(from, 'cache.properties', 'host=test\nsize=2\n');
  await put(to, 'cache.properties', 'size=1\n');
  await at.server.askJson('/v3/admin/rnacos/secrets', { namespaceId: from, name: 'mail', value: 'hush' });
  await put(from, 'mail.yaml', 'password: ${rnacos.secret.mail}');
  const { page, wrong } = await openPromotion(from, to);
  await page.getByRole('heading', { name: '3 configs are held back' }).waitFor();
  await heldConfig(page, 'mail.yaml')
    .getByText(/^It uses secrets that items-prod does not have.*: mail\b/)
    .waitFor();
  await heldConfig(page, 'db.yaml').getByText(`Only ${to} has the list items`).waitFor();

  await decide(heldConfig(page, 'db.yaml'), 'replicas[1].url', 'Keep the item');
  await decide(heldConfig(page, 'cache.properties'), 'host', 'Leave it out');
  await page.getByRole('heading', { name: '1 config is held back' }).waitFor();
  await confirm(page, `Publish to ${to}`);
  assert.equal(await read(to, 'db.yaml'), `pool: 2\n${replicas}`);
  assert.equal(await read(to, 'cache.properties'), 'size=2\n');
  assert.equal(await read(to, 'mail.yaml'), undefined);
  assert.deepEqual(wrong, []);
});

test('a config with the suffix of another environment is held back, and a clone can update its counterpart', async () => {
  const [from, to] = await environments('suffix', ['host']);
  await put(from, 'shop-test.yaml', 'host: test\npool: 2\n');
  await put(to, 'shop-prod.yaml', 'host: prod\npool: 1\n');
  await put(from, 'com.example.Orders', 'shop', { groupName: 'mapping' });
  const promotion = await openPromotion(from, to);
  await promotion.page.getByLabel('Also copy the configs that applications write').check();
  await promotion.page.getByRole('heading', { name: /^com\.example\.Orders/ }).waitFor();
  await heldConfig(promotion.page, 'shop-test.yaml').getByText('The target has shop-prod.yaml').waitFor();

  const { page, wrong } = await visit(at, `configs?namespaceId=${from}`);
  await page.getByRole('checkbox', { name: /^Select shop-test/ }).check();
  await page.getByRole('button', { name: 'Clone…' }).click();
  await page.getByLabel('Target namespace').selectOption(to);
  await page.getByLabel('New Data ID').fill('shop-prod.yaml');
  await page.getByLabel('If a config exists').selectOption('Overwrite');
  await page.getByRole('heading', { name: /^shop-prod\.yaml/ }).waitFor();
  await confirm(page, 'Clone');
  assert.equal(await read(to, 'shop-prod.yaml'), 'host: prod\npool: 2\n');
  assert.deepEqual([...promotion.wrong, ...wrong], []);
});

test('a zip import shows its diffs, and holds back only the config that would change a marked value', async () => {
  const [from, to] = await environments('zip');
  await put(from, 'db.yaml', 'host: test\n');
  await put(to, 'db.yaml', 'host: prod\n');
  await mark(to, ['host']);
  const content = 'title: <b>sale</b>\npassword: hunter2\n';
  await put(from, 'page.yaml', content);
  const exported = await fetch(`${at.server.address}/v3/console/cs/config/export2?namespaceId=${from}`, {
    headers: { accessToken: at.server.token },
  });
  const { page, wrong } = await visit(at, `configs?namespaceId=${to}`);
  const dialog = page.getByRole('dialog');
  await selectImportFile(page, 'configs.zip', Buffer.from(await exported.arrayBuffer()));
  await dialog.getByLabel('If a config exists').selectOption('Overwrite');
  await dialog.getByText('Held back: 1').waitFor();
  await dialog.getByText('To be written: 1').waitFor();
  assert.equal(await dialog.getByText('sale').count(), 0);

  await dialog.getByRole('button', { name: 'Show diff' }).press('Enter');
  await dialog.getByLabel('After').getByText('<b>sale</b>').waitFor();
  await dialog.getByRole('button', { name: 'Show passwords' }).waitFor();
  assert.doesNotMatch(await page.content(), /hunter2/);
  await dialog.getByRole('button', { name: 'Import', exact: true }).click();
  await dialog.getByText('Wrote 1 config.').waitFor();
  assert.deepEqual([await read(to, 'db.yaml'), await read(to, 'page.yaml')], ['host: prod\n', content]);
  assert.deepEqual(wrong, []);
});

test('a scheduled promotion keeps the value that an earlier scheduled proposal publishes', async () => {
  const [from, to] = await environments('scheduled', ['host']);
  await put(from, 'shop.yaml', 'host: test\npool: 2\n');
  await put(to, 'shop.yaml', 'host: old\npool: 1\n');
  const name = { namespaceId: to, groupName: 'DEFAULT_GROUP', dataId: 'shop.yaml' };
  const { md5 } = await at.server.ask('GET', '/v3/console/cs/config', name);
  const changes = [{ ...name, md5, content: 'host: moved\npool: 1\n' }];
  await at.server.askJson('/v3/console/rnacos/releases', { propose: true, atMs: Date.now() + HOUR_MS, changes });

  const { page, wrong } = await openPromotion(from, to);
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Propose or schedule…' }).click();
  await dialog.locator('[type=date]').fill(new Date(Date.now() + 72 * HOUR_MS).toISOString().slice(0, 10));
  await dialog.getByLabel('Publish at: time').fill('22:30');
  await dialog.getByText(/^An earlier scheduled proposal changes these configs/).waitFor();
  await confirm(page, 'Schedule');
  await page.waitForURL(/#\/proposals\/\d+$/);
  const id = page.url().split('/').at(-1);
  const [proposed] = await at.server.ask('GET', '/v3/console/rnacos/proposals/texts', { id });
  assert.equal(proposed.content, 'host: moved\npool: 2\n');
  assert.deepEqual(wrong, []);
});

releasing('selecting all configs promotes the data of Dubbo only on request', async () => {
  const [from, to] = await environments('dubbo', ['host']);
  for (const name of ['a.yaml', 'b.yaml']) await put(from, name, 'size: 1\n');
  for (const name of ['com.example.Carts', 'com.example.Orders'])
    await put(from, name, 'shop', { groupName: 'mapping' });
  const { page, wrong } = await openPromotion(from, to);
  await page.getByText(/^Skipped, because applications write them:.*Carts.*Orders/).waitFor();
  await release(page, `Publish to ${to}`);
  assert.equal(await read(to, 'b.yaml'), 'size: 1\n');
  assert.equal(await read(to, 'com.example.Orders', 'mapping'), undefined);

  const again = await openPromotion(from, to);
  await again.page.getByLabel('Also copy the configs that applications write').check();
  // No wildcard rule covers these configs.
  await confirm(again.page, `Publish to ${to}`);
  assert.equal(await read(to, 'com.example.Orders', 'mapping'), 'shop');
  assert.deepEqual([...wrong, ...again.wrong], []);
});

releasing('a promotion copies the description of an existing config only on request', async () => {
  const [from, to] = await environments('attributes', ['host']);
  await put(from, 'shop.yaml', 'host: test\npool: 2\n', { desc: 'new' });
  await put(to, 'shop.yaml', 'host: prod\npool: 1\n', { desc: 'old' });
  const { page, wrong } = await openPromotion(from, to);
  await page.getByLabel('Also copy description, tags and application').check();
  await release(page, `Publish to ${to}`);
  const name = { namespaceId: to, groupName: 'DEFAULT_GROUP', dataId: 'shop.yaml' };
  const { content, desc } = await at.server.ask('GET', '/v3/console/cs/config', name);
  assert.deepEqual([content, desc], ['host: prod\npool: 2\n', 'new']);
  assert.deepEqual(wrong, []);
});

releasing('a clone keeps the values of the target, and a confirmation does not apply to another target', async () => {
  const [from, to] = await environments('clone', ['host']);
  await put(from, 'new.yaml', 'host: test\n');
  await put(from, 'old.yaml', 'host: test\npool: 2\n');
  await put(to, 'old.yaml', 'host: prod\npool: 1\n');
  const { page, wrong } = await openClone(from);
  const dialog = page.getByRole('dialog');
  const host = heldConfig(page, 'new.yaml').getByRole('combobox');
  await dialog.getByLabel('Target namespace').selectOption('public');
  await host.selectOption({ label: `Use the value from ${from}` });
  await dialog.getByLabel('Target namespace').selectOption(to);
  await dialog.getByLabel('If a config exists').selectOption('Overwrite');
  await dialog.getByText('These environment-specific keys keep their values:').waitFor();
  assert.equal(await host.inputValue(), '');
  await looksGood(page, 'clone');
  await release(page, 'Clone');
  assert.equal(await read(to, 'old.yaml'), 'host: prod\npool: 2\n');
  assert.equal(await read(to, 'new.yaml'), undefined);
  assert.deepEqual(wrong, []);
});

releasing('a clone with a new name needs a confirmation only in another namespace', async () => {
  const [from, to] = await environments('renamed', ['host']);
  await put(from, 'shop.yaml', 'host: test\n');
  const { page, wrong } = await openClone(from);
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('New Data ID').fill('cart.yaml');
  await dialog.getByRole('heading', { name: /^cart\.yaml/ }).waitFor();
  assert.equal(await dialog.getByRole('region', { name: 'Held back' }).count(), 0);
  await dialog.getByLabel('Target namespace').selectOption(to);
  await decide(heldConfig(page, 'cart.yaml'), 'host', `Use the value from ${from}`);
  await release(page, 'Clone');
  assert.deepEqual([await read(to, 'cart.yaml'), await read(to, 'shop.yaml')], ['host: test\n', undefined]);
  assert.deepEqual(wrong, []);
});

test('a new namespace gets no environment-specific value, secret reference or Dubbo mapping of its source', async () => {
  const [from] = await environments('new', ['db.host']);
  await put(from, 'db.properties', 'db.host=PROD\n');
  await put(from, 'plain.properties', 'size=1\n');
  await put(from, 'com.example.Orders', 'orders', { groupName: 'mapping' });
  await at.server.askJson('/v3/admin/rnacos/secrets', { namespaceId: from, name: 'mail', value: 'hush' });
  await put(from, 'mail.yaml', 'password: ${rnacos.secret.mail}');
  const serverSpecification = JSON.stringify({ name: 'files', protocol: 'stdio', versionDetail: { version: '1.0.0' } });
  await at.server.ask('POST', '/v3/admin/ai/mcp', { namespaceId: from, mcpName: 'files', serverSpecification });
  const prompt = { namespaceId: from, promptKey: 'greeting', version: '1.0.0', template: 'Hello' };
  await at.server.ask('POST', '/v3/admin/ai/prompt', prompt);

  const { page, wrong } = await visit(at, 'namespaces');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New namespace' }).click();
  await dialog.getByLabel(/^ID/).fill('fresh');
  await dialog.getByLabel('Name', { exact: true }).fill('Fresh');
  await dialog.getByLabel('Clone configs from').selectOption(from);
  await shoot(page, 'new-namespace');
  await dialog.getByRole('button', { name: 'Create and review configs…' }).click();
  await heldConfig(page, 'db.properties').getByRole('combobox', { name: 'db.host' }).waitFor();
  await heldConfig(page, 'mail.yaml').getByText('It uses secrets that Fresh does not have.').waitFor();
  await dialog.getByText(/^Skipped, because applications write them:.*com\.example\.Orders/).waitFor();
  await dialog.getByText(/^These prompts and skills are not copied:.*greeting/).waitFor();
  await looksGood(page, 'new-namespace-plan');

  await dialog.getByRole('button', { name: 'Clone MCP servers and agents…' }).click();
  await dialog.getByText(/^To be written/).waitFor();
  await dialog.getByRole('button', { name: 'Clone', exact: true }).click();
  await dialog.getByRole('heading', { name: `Clone the configs of ${from} to Fresh?` }).waitFor();
  await confirm(page, 'Clone');
  const names = ['plain.properties', 'db.properties', 'mail.yaml'];
  assert.deepEqual(await Promise.all(names.map(name => read('fresh', name))), ['size=1\n', undefined, undefined]);
  assert.equal(await read('fresh', 'com.example.Orders', 'mapping'), undefined);
  const copied = await at.server.ask('GET', '/v3/admin/ai/mcp', { namespaceId: 'fresh', mcpName: 'files' });
  assert.equal(copied.protocol, 'stdio');
  assert.deepEqual(wrong, []);
});

test('a config that the user cannot read in the target is held back, and cannot be confirmed', async () => {
  const [from, to] = await environments('access', ['host']);
  await put(from, 'shop.yaml', 'host: test\n');
  await at.server.addUser('tess', `${from}:*:*`);
  await at.server.ask('POST', '/v3/auth/permission', { role: 'role-tess', resource: `${to}:open:*`, action: 'r' });
  const { page, wrong } = await openClone(from, { user: 'tess' });
  await page.getByLabel('Target namespace').selectOption(to);
  await heldConfig(page, 'shop.yaml').getByText('You cannot read this config').waitFor();
  assert.equal(await page.getByRole('dialog').getByRole('checkbox').count(), 0);
  assert.deepEqual(wrong, []);
});

test('the plan fits a desktop and a phone in Chinese', async () => {
  const [from, to] = await environments('look', ['spring.datasource']);
  const content = 'spring:\n  datasource:\n    url: test\n    username: tess\n';
  for (const name of ['orders.yaml', 'broken.yaml']) await put(from, name, content);
  await put(to, 'broken.yaml', `${content}pool: [`);
  await put(from, 'plain.yaml', 'size: 1\n');
  const promotion = await openPromotion(from, to, CHINESE_DARK);
  await promotion.page.getByRole('heading', { name: '2 个配置暂不发布' }).waitFor();
  await promotion.page.locator('.cm-editor').first().waitFor();
  await looksGood(promotion.page, 'promotion-zh');

  const clone = await openClone(from, CHINESE_DARK);
  await clone.page.getByLabel('目标命名空间').selectOption(to);
  await clone.page.getByRole('heading', { name: '1 个配置暂不发布' }).waitFor();
  await clone.page.locator('.cm-editor').first().waitFor();
  await looksGood(clone.page, 'clone-zh');
  await clone.page.setViewportSize(PHONE.viewport);
  await looksGood(clone.page, 'clone-zh-phone');
  assert.deepEqual([...promotion.wrong, ...clone.wrong], []);
});
