// Parent namespaces: the link, inherited configs and services, overrides, and the receivers of a shared config.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, go, goOn, setUp, typeAtEnd, visit } from './server.mjs';
import { looksGood } from './visualChecks.mjs';

const at = setUp();

const SHARED = 'host: redis.internal\nport: 6379\n';

const addNamespace = id => at.server.ask('POST', '/v3/admin/core/namespace', { namespaceId: id, namespaceName: id });
const addChild = (namespaceId, parent, services = false) =>
  at.server.ask('POST', '/v3/console/rnacos/namespaces/children', { namespaceId, parent, services });
const served = namespaceId => at.server.read('redis.yaml', 'DEFAULT_GROUP', namespaceId);

test('an administrator sets a parent after seeing what applications gain', async () => {
  await addNamespace('common');
  await addNamespace('prod');
  await at.server.publish('redis.yaml', SHARED, { namespaceId: 'common', type: 'yaml' });
  await at.server.register('orders', '10.0.0.1', { namespaceId: 'common' });
  for (const namespaceId of ['common', 'prod']) await at.server.register('shop', '10.0.0.2', { namespaceId });
  const { page, wrong } = await visit(at, 'namespaces');
  const dialog = page.getByRole('dialog');

  await page.getByRole('button', { name: 'Parent of prod: No parent' }).click();
  await dialog.getByRole('combobox').selectOption('common');
  await dialog.getByText('DEFAULT_GROUP / redis.yaml').waitFor();
  await dialog.getByLabel('Also inherit services').check();
  await dialog.getByText('Services: 1 gained').waitFor();
  await dialog.getByText('calls go to the parent: DEFAULT_GROUP / shop').waitFor();
  await looksGood(page, 'parent-dialog');
  assert.equal(await served('prod'), undefined);
  await confirm(page, 'Save');
  assert.equal(await served('prod'), SHARED);
  await page.getByRole('button', { name: 'Parent of prod: common, with services' }).waitFor();
  await looksGood(page, 'parent-list');

  await page.getByRole('button', { name: 'Parent of common: No parent' }).click();
  await dialog.getByRole('combobox').selectOption('prod');
  await dialog.getByRole('alert').waitFor();
  await dialog.getByRole('button', { name: 'Cancel' }).click();

  await go(page, 'activity');
  await page.getByText('Parent changed, now: common, with services').waitFor();
  assert.deepEqual(wrong, []);
});

test('a user who may read only the child sees what it inherits', async () => {
  await at.server.addUser('reader', 'prod:*:*', 'r');
  const { page, wrong } = await visit(at, 'configs', { user: 'reader' });
  const refused = [];
  page.on('response', response => response.status() >= 400 && refused.push(response.url()));

  const configs = page.getByRole('region', { name: 'Inherited configs' });
  await configs.getByRole('row', { name: /redis\.yaml.*common/ }).waitFor();
  assert.equal(await configs.getByText('Override…').count(), 0);
  await configs.getByRole('link', { name: 'redis.yaml' }).click();
  await page.getByText('Inherited from common.').waitFor();
  await page.getByText('redis.internal').waitFor();
  assert.equal(await page.getByText(/^(Override…|Open in common)$/).count(), 0);
  assert.deepEqual(refused, []);

  await go(page, 'services');
  const services = page.getByRole('region', { name: 'Inherited services' });
  await services.getByRole('row', { name: /orders.*common.*1 of 1/ }).waitFor();
  assert.equal(await services.getByText('shop').count(), 0);
  await looksGood(page, 'inherited-services');
  await services.getByRole('link', { name: 'orders' }).click();
  await page.getByRole('heading', { name: 'Inherited from common' }).waitFor();
  assert.deepEqual(wrong, []);

  const administrator = await visit(at, 'access/effective?user=reader');
  await administrator.page.getByRole('row', { name: 'prod common common' }).waitFor();
  await looksGood(administrator.page, 'inherited-access');
});

test('a user of the child overrides a config, and ends the override', async () => {
  await addChild('ann', 'common');
  await at.server.addUser('ann', 'ann:*:*', 'rw');
  const { page, wrong } = await visit(at, 'configs', { user: 'ann' });
  const dialog = page.getByRole('dialog');
  await page.getByRole('link', { name: 'Override…' }).waitFor();
  await looksGood(page, 'inherited-configs');

  await page.getByRole('link', { name: 'Override…' }).click();
  await page.getByRole('button', { name: 'Discard draft' }).click();
  await page.getByText('redis.internal').waitFor();
  await looksGood(page, 'inherited-config');
  await page.getByRole('button', { name: 'Override…' }).click();
  await page.getByRole('button', { name: 'Discard draft' }).waitFor();
  await typeAtEnd(page, 'redis.yaml', 'db: 7');
  await goOn(page);
  await dialog.getByText('this overrides the config of namespace common').waitFor();
  await dialog.getByText('Inherited from common').waitFor();
  await confirm(page, 'Publish to ann');
  assert.equal(await served('ann'), `${SHARED}db: 7`);
  assert.equal(await served('common'), SHARED);
  const own = { namespaceId: 'ann', groupName: 'DEFAULT_GROUP', dataId: 'redis.yaml' };
  assert.equal((await at.server.ask('GET', '/v3/console/cs/config', own)).type, 'yaml');
  await page.getByText('This config overrides the one in common').waitFor();

  await page.getByRole('button', { name: 'End override…' }).click();
  await dialog.getByText('Inherited from common').waitFor();
  await dialog.getByText('db: 7').waitFor();
  await looksGood(page, 'end-override');
  await confirm(page, 'End override');
  await page.getByText('Inherited from common.').waitFor();
  assert.equal(await served('ann'), SHARED);
  assert.deepEqual(wrong, []);
});

test('the page and the publish dialog of a shared config name its receivers', async () => {
  await at.server.publish('redis.yaml', 'host: localhost', { namespaceId: 'ann' });
  const { page, wrong } = await visit(at, 'config/common/DEFAULT_GROUP/redis.yaml');
  await page.getByText('Shared with prod. Overridden in ann.').waitFor();
  await typeAtEnd(page, 'redis.yaml', 'db: 1');
  await goOn(page);
  const dialog = page.getByRole('dialog');
  await dialog.getByText('also reaches these namespaces: prod').waitFor();
  await dialog.getByText('do not get this change: ann').waitFor();
  await looksGood(page, 'shared-publish');
  assert.equal(await served('prod'), SHARED);
  await confirm(page, 'Publish to common');
  assert.equal(await served('prod'), `${SHARED}db: 1`);
  assert.deepEqual(wrong, []);
});

test('a comparison shows inherited configs, and copies leave them out', async () => {
  await at.server.publish('shop.yaml', 'a: 1', { namespaceId: 'prod' });
  const { page, wrong } = await visit(at, 'configs/stages?stages=common,prod&state=inherited');
  await page.getByRole('row', { name: /redis\.yaml.*inherited from common/ }).waitFor();

  await go(page, 'configs/stages?stages=prod,public');
  const inherited = page.getByRole('row', { name: /redis\.yaml.*inherited from common.*missing/ });
  await inherited.waitFor();
  assert.equal(await inherited.getByRole('checkbox').count(), 0);
  await inherited.getByRole('button', { name: 'redis.yaml' }).click();
  await page.getByText('redis.internal').waitFor();
  await looksGood(page, 'compare-inherited');
  await page.getByLabel('Select all').check();
  await page.getByRole('button', { name: 'Promote to public…' }).click();
  await page.getByRole('dialog').getByText('only its own configs are included').waitFor();
  await confirm(page, 'Publish to public');
  assert.deepEqual([await at.server.read('shop.yaml'), await served('public')], ['a: 1', undefined]);

  await go(page, 'configs?namespaceId=prod');
  await page.getByLabel('Select this page').check();
  await page.getByRole('button', { name: 'Export', exact: true }).click();
  await page.getByText('only its own configs are included').waitFor();
  assert.deepEqual(wrong, []);
});

test('the pages are translated, and fit a phone', async () => {
  const phone = { locale: 'zh-CN', viewport: { width: 400, height: 800 } };
  const { page, wrong } = await visit(at, 'configs?namespaceId=prod', phone);
  await page.getByRole('link', { name: '覆盖…' }).waitFor();
  await looksGood(page, 'inherited-phone');

  await go(page, 'namespaces/id/ann');
  await page.getByRole('button', { name: '修改父命名空间…' }).click();
  await page.getByLabel('同时继承服务').check();
  await page.getByText('服务：获得 2 个').waitFor();
  await looksGood(page, 'parent-phone');
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /inherit/);
  assert.deepEqual(wrong, []);
});

test('a link ends with a copy, or with the deletion of the child', async () => {
  const { page, wrong } = await visit(at, 'namespaces/id/prod');
  const dialog = page.getByRole('dialog');
  const before = await served('prod');
  await page.getByRole('button', { name: 'Change parent…' }).click();
  await dialog.getByRole('combobox').selectOption('');
  await dialog.getByText('Configs to copy: 1').waitFor();
  await confirm(page, 'Save');
  await page.getByText('No parent').waitFor();
  assert.equal(await served('prod'), before);

  await go(page, 'namespaces/id/ann');
  await page.getByRole('heading', { name: 'ann', level: 1 }).waitFor();
  await page.getByRole('button', { name: 'Delete…' }).click();
  await dialog.getByText('This ends the link to common').waitFor();
  assert.deepEqual(wrong, []);
});
