// Namespaces: the list, the page of one, and its rules for approvals.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, go, setUp, until, visit } from './server.mjs';
import { looksGood } from './visualChecks.mjs';

const at = setUp();

const PHONE = { viewport: { width: 400, height: 800 }, colorScheme: 'dark' };
const make = (customNamespaceId, namespaceName) =>
  at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId, namespaceName });
const settingsOf = async id =>
  (await at.server.ask('GET', '/v3/console/rnacos/namespaces')).find(one => one.namespaceId === id);

test('a namespace is created, edited and deleted', async () => {
  const { page, wrong } = await visit(at, 'namespaces');
  const dialog = page.getByRole('dialog');
  const known = async () => {
    const all = await at.server.ask('GET', '/v3/admin/core/namespace/list');
    const found = all.find(one => one.namespace === 'stage');
    return found && [found.namespaceShowName, found.namespaceDesc];
  };
  await page.getByRole('button', { name: 'New namespace' }).click();
  await dialog.getByLabel(/^ID/).fill('stage');
  await dialog.getByLabel('Name', { exact: true }).fill('Staging');
  await dialog.getByLabel('Description', { exact: true }).fill('Before the release');
  await confirm(page, 'Create');
  assert.deepEqual(await known(), ['Staging', 'Before the release']);

  await page.getByRole('button', { name: 'New namespace' }).click();
  await dialog.getByLabel(/^ID/).fill('stage');
  await dialog.getByLabel('Name', { exact: true }).fill('Again');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await dialog.getByRole('alert').waitFor();
  await dialog.getByRole('button', { name: 'Cancel' }).click();

  const row = page.getByRole('row').filter({ hasText: 'stage' });
  await row.getByRole('button', { name: 'Edit…' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('Stage');
  await dialog.getByLabel('Description', { exact: true }).fill('');
  await confirm(page, 'Save');
  assert.deepEqual(await known(), ['Stage', null]);

  await row.getByRole('button', { name: 'Delete…' }).click();
  await confirm(page, 'Delete Stage');
  await row.waitFor({ state: 'detached' });
  assert.equal(await known(), undefined);
  assert.deepEqual(wrong, []);
});

test('a new namespace begins with the configs of another', async () => {
  await at.server.publish('rate', 'limit: 20');
  const { page, wrong } = await visit(at, 'namespaces');
  await page.getByRole('button', { name: 'New namespace' }).click();
  await page.getByRole('dialog').getByLabel('Name', { exact: true }).fill('Copy');
  await page.getByLabel('Clone configs from').selectOption('public');
  await page.getByRole('button', { name: 'Create and review configs…' }).click();
  await confirm(page, 'Clone');
  const { namespace } = (await at.server.ask('GET', '/v3/admin/core/namespace/list')).find(
    one => one.namespaceShowName === 'Copy',
  );
  assert.equal(await at.server.read('rate', 'DEFAULT_GROUP', namespace), 'limit: 20');
  assert.deepEqual(wrong, []);
});

test('namespace settings are editable on a phone, and read-only for a reader', async () => {
  await make('prod', 'Production');
  await at.server.publish('shop.yaml', 'a: 1', { namespaceId: 'prod' });
  await at.server.addUser('writer', 'prod:*:*');
  await at.server.addUser('reader', 'prod:*:*', 'r');
  const { page, wrong } = await visit(at, 'namespaces', PHONE);
  await page.getByRole('link', { name: 'Production' }).click();
  await page.getByRole('main').getByRole('link', { name: 'Configs 1' }).waitFor();
  await page.getByLabel('Red').check();
  await page.getByLabel('Key', { exact: true }).fill('db.url');
  await page.getByRole('button', { name: 'Add key' }).click();
  await page.getByText(/matches no config key in namespace prod/).waitFor();
  await page.getByRole('button', { name: 'Add anyway' }).click();
  await page.getByRole('button', { name: 'Remove key db.url' }).waitFor();
  await page.getByRole('button', { name: 'Edit syntax check…' }).click();
  await page.getByRole('dialog').getByRole('combobox').selectOption('refuse');
  await confirm(page, 'Save');

  await page.getByRole('button', { name: 'Add rule…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Eligible approvers (2): nacos, writer').waitFor();
  await dialog.getByText(/^Relaxing this rule later requires 2 administrators.*assign the role ROLE_ADMIN/).waitFor();
  await dialog.getByLabel('Required approvals').selectOption('2');
  await dialog.getByText(/^Not enough approvers: this rule requires 3 users/).waitFor();
  await looksGood(page, 'rule-phone');
  await dialog.getByLabel('Required approvals').selectOption('1');
  await dialog.getByLabel('Approver role').fill('*');
  await dialog.getByRole('button', { name: 'Require approval for the AI registry too' }).click();
  await dialog.getByRole('button', { name: 'Require approval for the AI registry too' }).waitFor({ state: 'detached' });
  await confirm(page, 'Save');
  const { colour, mayDiffer, syntax, rules } = await settingsOf('prod');
  assert.deepEqual([colour, mayDiffer, syntax.mode, rules.length], ['red', ['db.url'], 'refuse', 9]);
  await page.getByText('MCP servers, agents, prompts and skills: 1 approval').waitFor();
  await looksGood(page, 'namespace-phone');
  await go(page, 'namespaces');
  await page.getByRole('button', { name: 'Approval rules for Production: 1 approval' }).waitFor();
  await looksGood(page, 'namespaces-phone');

  const reader = await visit(at, 'namespaces', { user: 'reader' });
  await reader.page
    .getByRole('row', { name: /Production.*1 approval.*Reject errors/ })
    .getByRole('link', { name: 'Production' })
    .click();
  for (const text of ['All configs: 1 approval', 'Reject', 'db.url']) await reader.page.getByText(text).waitFor();
  await reader.page.getByText(/^Metadata that Dubbo writes: dubbo\//).waitFor();
  assert.deepEqual(await reader.page.getByRole('main').getByRole('button').allInnerTexts(), []);
  await go(reader.page, 'namespaces/id/public');
  await reader.page.getByText('Namespace not found').waitFor();
  assert.deepEqual([...wrong, ...reader.wrong], []);
});

test('a sole administrator can follow the instructions to lift an approval rule', async () => {
  await make('locked', 'Locked');
  await at.server.guard('locked', [{ groupName: '', dataId: '', approvals: 1 }]);
  const { page, wrong } = await visit(at, 'namespaces/id/locked', { viewport: { width: 1440, height: 900 } });
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Edit rule…' }).click();
  await dialog.getByText(/^Eligible approvers/).waitFor();
  await looksGood(page, 'rule');
  await dialog.getByRole('button', { name: 'Remove' }).click();
  await dialog.getByRole('button', { name: 'Relax rule…' }).click();
  await dialog.getByText(/assign the role ROLE_EMERGENCY to yourself/).waitFor();
  await dialog.getByRole('link', { name: 'Open users and roles' }).waitFor();
  await looksGood(page, 'rule-lower');
  await confirm(page, 'Propose');
  await page.waitForURL(/#\/proposals\/\d+$/);
  assert.equal((await settingsOf('locked')).rules.length, 1);

  await at.server.allowEmergencies('nacos');
  await go(page, 'namespaces/id/locked');
  // The page may have read the user's rights before the role was given.
  await page.reload();
  await page.getByText(/not enough approvers.*Use an emergency publish/).waitFor();
  await looksGood(page, 'namespace');
  await page.getByRole('button', { name: 'Delete…' }).click();
  await dialog.getByRole('button', { name: 'Remove rule…' }).click();
  await dialog.getByLabel('Reason for skipping approval').fill('alone');
  await confirm(page, 'Publish now');
  await until('the rule is gone', async () => (await settingsOf('locked')).rules.length === 0);
  assert.deepEqual(wrong, []);
});

test('a namespace with a rule is deleted in an emergency', async () => {
  await make('doomed', 'Doomed');
  await at.server.guard('doomed');
  const { page, wrong } = await visit(at, 'namespaces/id/doomed', { locale: 'zh-CN' });
  await page.getByText('全部配置').waitFor();
  await looksGood(page, 'namespace-zh');
  await page.getByRole('button', { name: '删除…' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /紧急/ }).click();
  await page.getByRole('dialog').getByRole('textbox').fill('不再使用');
  await confirm(page, '删除 Doomed');
  await page.getByText('Doomed 已删除。').waitFor();
  await page.waitForURL(/#\/namespaces$/);
  await looksGood(page, 'namespaces-zh');
  assert.equal(
    (await at.server.ask('GET', '/v3/admin/core/namespace/list')).some(one => one.namespace === 'doomed'),
    false,
  );
  assert.deepEqual(wrong, []);
});

test('while a rule is lowered, the dialog does not count administrators by the lower one', async () => {
  await make('strict', 'Strict');
  await at.server.guard('strict', [{ groupName: '', dataId: '', approvals: 2 }]);
  const { page, wrong } = await visit(at, 'namespaces/id/strict');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Edit rule…' }).click();
  await dialog.getByText(/^Relaxing this rule later requires 3/).waitFor();
  await dialog.getByLabel('Required approvals').selectOption('1');
  await dialog.getByText(/^Relaxing this rule later requires/).waitFor({ state: 'detached' });
  assert.deepEqual(wrong, []);
});

test('namespaces with one name show their IDs, and rules that match nothing are not saved silently', async () => {
  await make('eu', 'Shop');
  await make('us', 'Shop');
  const { page, wrong } = await visit(at, 'namespaces/id/us');
  const dialog = page.getByRole('dialog');
  await page.getByRole('heading', { name: 'Shop (us)' }).waitFor();
  await page.getByLabel('Key', { exact: true }).fill('db.host, db.port');
  await page.getByRole('button', { name: 'Add key' }).click();
  await page.getByText('The operation failed.').waitFor();

  await page.getByRole('button', { name: 'Add rule…' }).click();
  await dialog.getByLabel('Approver role').fill('*');
  await dialog.getByLabel('Data ID').fill('k1.yaml');
  await dialog.getByText('No existing config matches this rule.').waitFor();
  await dialog.getByLabel('Data ID').fill('k1.yaml, k2.yaml');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.getByRole('alert').waitFor();
  await confirm(page, 'Cancel');
  const { mayDiffer, rules } = await settingsOf('us');
  assert.deepEqual([mayDiffer, rules], [[], []]);

  await go(page, 'namespaces');
  await page.getByRole('button', { name: 'New namespace' }).click();
  const options = await dialog.getByRole('option', { name: /^Shop/ }).allInnerTexts();
  assert.deepEqual(options, ['Shop (eu)', 'Shop (us)']);
  assert.deepEqual(wrong, []);
});
