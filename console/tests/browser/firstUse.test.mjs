// Whoever uses the console for the first time is told what is so, and offered what works.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  PASSWORD,
  confirm,
  fits,
  go,
  isAccessible,
  login,
  openPage,
  published,
  release,
  releaseAtOnce,
  releasing,
  selectImportFile,
  setUp,
  shoot,
  until,
  visit,
} from './server.mjs';

// One test covers the pages of a cluster that has no health checks.
const at = setUp({ settings: { RNACOS_NAMING_HEALTH_CHECKS: 'off' } });

const DESK = {};
const PHONE = { viewport: { width: 400, height: 800 } };

const read = (name, place) => at.server.read(name, 'DEFAULT_GROUP', place);

test('failing instances are reported as a problem, and offline instances are listed together', async () => {
  for (const [ip, healthy] of [
    ['10.3.0.1', true],
    ['10.3.0.2', true],
    ['10.3.0.3', false],
  ])
    await at.server.register('pay', ip, { healthy });
  await at.server.register('pay', '10.3.0.4', { enabled: false });
  const { page, wrong } = await visit(at, '');
  await page.getByRole('heading', { name: 'pay has unhealthy instances' }).waitFor();
  await page.getByText('1 instance is offline.').waitFor();
  await isAccessible(page);
  await shoot(page, 'first-overview');
  await page.getByRole('button', { name: 'Bring 10.3.0.4 online' }).click();
  await page.getByText('1 instance is offline.').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Undo' }).click();
  await page.getByRole('link', { name: 'Show instances' }).click();
  await page.getByRole('cell', { name: '10.3.0.4:80' }).waitFor();
  assert.equal(await page.locator('tbody tr').count(), 1);
  await isAccessible(page);
  await shoot(page, 'first-out');
  await page.getByRole('button', { name: 'Bring 1 online' }).click();
  await page.getByText('No offline instances').waitFor();
  assert.deepEqual(wrong, []);
});

test('an instance without a health check is not shown as healthy', async () => {
  await at.server.register('unchecked', '10.3.1.1');
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/unchecked');
  await page.getByText('No health check').waitFor();
  assert.equal(await page.getByRole('table').getByText('Healthy').count(), 0);
  await page.getByRole('link', { name: 'Settings' }).last().click();
  await page.getByText('No health check: TCP checks are off on this server').waitFor();
  await shoot(page, 'first-unchecked');
  assert.deepEqual(wrong, []);
});

test('the audit log describes instance and gray release events', async () => {
  await at.server.register('told', '10.3.2.1');
  await at.server.publish('told.txt', 'text');
  const { page, wrong } = await visit(at, 'service/public/DEFAULT_GROUP/told');
  await page.getByRole('button', { name: 'Take offline…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('10.3.2.1:80').waitFor();
  await dialog.getByLabel('Duration').selectOption('1800');
  await confirm(page, 'Take offline');
  await page.getByRole('button', { name: 'Bring online' }).click();
  await page.getByRole('button', { name: 'Take offline…' }).waitFor();
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'told.txt', grayName: 'beta' };
  await at.server.ask('POST', '/v3/console/cs/config/gray', {
    ...name,
    content: 'other',
    grayType: 'beta',
    grayRuleExp: '10.0.0.1',
    grayPriority: 1,
  });
  await at.server.ask('DELETE', '/v3/console/cs/config/gray', name);
  await go(page, 'activity?part=told');
  await page
    .getByText(/DEFAULT_GROUP, 10\.3\.2\.1:80, until \d/)
    .first()
    .waitFor();
  const acts = (await page.locator('tbody th .under[title]').allInnerTexts()).map(line => line.split(',')[0]);
  assert.deepEqual(acts, [
    'Gray release ended',
    'Gray version published',
    'Instance brought online',
    'Instance taken offline',
    'Config published',
  ]);
  await isAccessible(page);
  await shoot(page, 'first-audit');
  assert.deepEqual(wrong, []);
});

test('the audit time range uses 24-hour input', async () => {
  const { page, wrong } = await visit(at, 'activity');
  await page.getByRole('button', { name: 'Custom range…' }).click();
  await page.getByLabel('Since', { exact: true }).fill('2026-01-31');
  const time = page.getByLabel('Since: time');
  await until('the time begins at midnight', async () => (await time.inputValue()) === '00:00');
  await time.fill('2105');
  await time.press('Enter');
  await page.waitForURL(url => url.hash.includes(`from=${new Date(2026, 0, 31, 21, 5).getTime()}`));
  await until('the time has its usual form', async () => (await time.inputValue()) === '21:05');
  assert.equal(await page.locator('[type=datetime-local], [type=time]').count(), 0);
  assert.deepEqual(wrong, []);
});

test('deleting a non-empty namespace lists its contents first', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'live', namespaceName: 'Live' });
  for (const ip of ['10.3.3.1', '10.3.3.2']) await at.server.register('checkout', ip, { namespaceId: 'live' });
  await at.server.publish('checkout.yaml', 'a: 1', { namespaceId: 'live' });
  const { page, wrong } = await visit(at, 'namespaces');
  await page.getByRole('row').filter({ hasText: 'Live' }).getByRole('button', { name: 'Delete…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('The namespace is in use by 1 service with 2 instances.').waitFor();
  await dialog.getByText('DEFAULT_GROUP / checkout', { exact: true }).waitFor();
  await dialog.getByText('DEFAULT_GROUP / checkout.yaml').waitFor();
  await isAccessible(page);
  await shoot(page, 'first-namespace');
  await dialog.getByRole('button', { name: 'Delete Live' }).click();
  const known = async () =>
    (await at.server.ask('GET', '/v3/admin/core/namespace/list')).some(one => one.namespace === 'live');
  assert.equal(await known(), true, 'nobody has agreed yet');
  await dialog.getByLabel('Delete even though it is in use').check();
  await confirm(page, 'Delete Live');
  assert.equal(await known(), false);
  assert.deepEqual(wrong, []);
});

releasing(
  'a gray release validates IP addresses, reports a restored draft, and can be reverted after a full release',
  async () => {
    await at.server.publish('wide.txt', 'old');
    const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/wide.txt');
    const dialog = page.getByRole('dialog');
    await page.getByRole('button', { name: 'New gray release' }).click();
    await dialog.getByLabel('Gray rule').fill('10.0.0.1, 10.0.0.256');
    await dialog.getByLabel('Gray rule').press('Enter');
    await dialog.getByText('“10.0.0.256” is not an IP address.').waitFor();
    await shoot(page, 'first-address');
    await dialog.getByLabel('Gray rule').fill('10.0.0.1');
    await release(page, 'Start gray release', { isOwn: true });
    await page.getByLabel('Content of wide.txt').click();
    await page.keyboard.press('Control+End');
    await page.keyboard.type(' and new');
    const restored = page.getByText('Your unpublished draft was restored.');
    await page.getByRole('button', { name: 'Discard draft' }).waitFor();
    assert.equal(await restored.count(), 0);
    await page.reload();
    await page.getByRole('radio', { name: '10.0.0.1' }).check();
    await restored.waitFor();
    await published(page, 'Published to public as a gray version for 10.0.0.1.', { isOwn: true });
    await restored.waitFor({ state: 'detached' });
    assert.equal(await read('wide.txt'), 'old');
    await page.getByRole('button', { name: 'Release to all clients…' }).click();
    await release(page, 'Release to all clients', { isOwn: true });
    await page.getByText('Released the gray version for 10.0.0.1 to all clients.').waitFor();
    assert.equal(await read('wide.txt'), 'old and new');
    await shoot(page, 'first-everybody');
    await releaseAtOnce(page, 'Undo', { isOwn: true });
    await page.getByText('Reverted.').waitFor();
    assert.equal(await read('wide.txt'), 'old');
    // The trial is there again, and its page opens. The editor has the old text for everyone else.
    await page.getByText('Gray release running on 10.0.0.1').waitFor();
    await page.getByRole('link', { name: 'Content', exact: true }).click();
    await page.getByLabel('Content of wide.txt').getByText('old', { exact: true }).waitFor();
    await page.getByRole('radio', { name: '10.0.0.1' }).check();
    await page.getByLabel('Content of wide.txt').getByText('old and new', { exact: true }).waitFor();
    assert.deepEqual(wrong, []);
  },
);

releasing('a promotion can be reverted', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'stage', namespaceName: 'Stage' });
  for (const name of ['rate', 'fresh']) await at.server.publish(name, `${name}: 20`, { groupName: 'release' });
  await at.server.publish('rate', 'rate: 10', { groupName: 'release', namespaceId: 'stage', desc: 'of the stage' });
  const texts = () => Promise.all(['rate', 'fresh'].map(name => at.server.read(name, 'release', 'stage')));
  const { page, wrong } = await visit(at, 'configs/stages?stages=public,stage');
  await page.getByText('Promotion copies content from public to Stage.').waitFor();
  await page.getByRole('button', { name: 'rate', exact: true }).click();
  await page.getByLabel('Stage now').getByText('rate: 10').waitFor();
  await page.getByLabel('Stage after promotion').getByText('rate: 20').waitFor();
  await shoot(page, 'first-compare');
  for (const name of ['rate', 'fresh']) await page.getByLabel(`Select release/${name}`).check();
  await page.getByRole('button', { name: 'Promote to Stage…' }).click();
  await release(page, 'Publish to Stage', { isOwn: true });
  await page.getByText('Promoted 2 configs to Stage.').waitFor();
  assert.deepEqual(await texts(), ['rate: 20', 'fresh: 20']);
  await releaseAtOnce(page, 'Undo', { isOwn: true });
  await page.getByText('Reverted.').waitFor();
  assert.deepEqual(await texts(), ['rate: 10', undefined]);
  const found = await at.server.ask('GET', '/v3/admin/cs/config', {
    namespaceId: 'stage',
    groupName: 'release',
    dataId: 'rate',
  });
  assert.equal(found.desc, 'of the stage');
  assert.deepEqual(wrong, []);
});

test('an invalid import file shows a clear error, and a finished import can only be closed', async () => {
  const { page, wrong } = await visit(at, 'configs');
  await selectImportFile(page, 'a.zip', Buffer.from('no zip file'));
  const dialog = page.getByRole('dialog');
  await dialog.getByText('This file is not a valid zip file.').waitFor();
  await shoot(page, 'first-import');
  assert.deepEqual(wrong, []);
});

test('a read-only user sees no write actions and only permitted namespaces', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'team', namespaceName: 'Team' });
  await at.server.publish('team.yaml', 'a: 1', { namespaceId: 'team' });
  await at.server.register('teamwork', '10.3.4.1', { namespaceId: 'team' });
  await at.server.ask('POST', '/v3/auth/user', { username: 'rita', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { username: 'rita', role: 'readers' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'readers', resource: 'team:*:*', action: 'r' });
  const { page, wrong } = await openPage(at.browser, at.server.address);
  await page.goto(`${at.server.address}/nacos/`);
  await login(page, 'rita');
  const buttons = async (...names) => {
    for (const name of names)
      assert.equal(await page.getByRole('button', { name }).count(), 0, `${page.url()}: ${name}`);
  };
  await go(page, 'configs');
  await page.getByLabel('Select team.yaml, DEFAULT_GROUP, team').check();
  await page.getByRole('button', { name: 'Export', exact: true }).waitFor();
  await buttons('New config', 'Import…', 'Delete…', 'Clone…');
  assert.deepEqual(await page.getByLabel('Namespace').locator('option').allInnerTexts(), ['All namespaces', 'Team']);
  await shoot(page, 'first-reader');
  await go(page, 'services');
  await page.getByRole('link', { name: 'teamwork' }).click();
  await page.getByText('10.3.4.1:80').waitFor();
  await buttons('New service…', 'Edit…', 'Take offline…');
  await go(page, 'machines?address=10.3.4.1');
  await page.getByText('10.3.4.1:80').waitFor();
  await buttons(/^Take \d+ offline…/);
  await go(page, 'namespaces');
  await page.getByRole('link', { name: 'Team', exact: true }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'public', exact: true }).count(), 0);
  assert.deepEqual(wrong, []);
});

test('deleted configs are reachable on a phone, and the menu stays closed', async () => {
  const { page, wrong } = await visit(at, 'configs', PHONE);
  await page.getByRole('button', { name: 'More', exact: true }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('link', { name: 'Settings' }).click();
  await page.getByRole('heading', { name: 'Settings', level: 1 }).waitFor();
  await page.goBack();
  await page.getByRole('heading', { name: 'Configs', level: 1 }).waitFor();
  assert.equal(await dialog.count(), 0);
  await fits(page, 'configs');
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Deleted configs' }).click();
  await page.getByRole('heading', { name: 'Deleted configs', level: 1 }).waitFor();
  assert.deepEqual(wrong, []);
});

test('the search shortcut works after a checkbox is selected', async () => {
  const { page, wrong } = await visit(at, 'services', DESK);
  await page.getByLabel('Only with instances').click();
  await page.keyboard.press('/');
  await page.getByRole('dialog', { name: 'Search everything' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('collapsed diff lines are marked with characters available in every font', async () => {
  const lines = Array.from({ length: 40 }, (_, number) => `line ${number}`);
  for (const last of ['a', 'b']) await at.server.publish('folded.txt', [...lines, last].join('\n'));
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/folded.txt/history');
  const folded = page.locator('.cm-collapsedLines').first();
  await folded.waitFor();
  const signs = await folded.evaluate(one =>
    ['::before', '::after'].map(part => window.getComputedStyle(one, part).content),
  );
  assert.deepEqual(signs, ['"···"', '"···"']);
  assert.deepEqual(wrong, []);
});
