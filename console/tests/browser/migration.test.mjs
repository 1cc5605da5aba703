// Moving from another registry, here a second server: the import, and following it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';
import {
  PASSWORD,
  confirm,
  fits,
  go,
  isAccessible,
  makeNode,
  selectImportFile,
  setUp,
  shoot,
  until,
  visit,
} from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

/** Another registry with an administrator; it ends with the test. */
async function registry(context) {
  const other = await makeNode(at.folder, { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD });
  await other.start();
  context.after(() => other.end('SIGKILL'));
  await until(
    'its administrator can log in',
    async () =>
      (await other.call('POST', '/nacos/v1/auth/login', { username: 'nacos', password: PASSWORD })).status === 200,
  );
  return other;
}

test('all data of a source registry is previewed, then imported', async context => {
  const other = await registry(context);
  await other.publish('shop.yaml', 'size: 1');
  await other.publish('cart.yaml', 'size: 2');
  for (const username of ['ann', 'bob']) {
    await other.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
    await other.ask('POST', '/v3/auth/role', { username, role: 'shop' });
  }
  const { page, wrong } = await visit(at, '');
  await page.getByRole('link', { name: 'Import from Nacos' }).click();
  // This service is persistent in the source, and ephemeral here.
  await other.register('orders', '10.0.0.1');
  await at.server.register('orders', '10.0.0.2', { ephemeral: true, metadata: 'preserved.ip.delete.timeout=600000' });
  await page.getByRole('heading', { name: 'Migration' }).waitFor();
  const begin = page.getByRole('button', { name: 'Preview', exact: true });

  await page.getByLabel('Address').fill('ftp://nowhere');
  await begin.click();
  await page.getByLabel('Address').and(page.locator('[aria-invalid=true]')).waitFor();
  assert.equal(await page.getByLabel('Address').evaluate(field => field === document.activeElement), true);
  await page.getByLabel('Address').fill(other.address);
  await page.getByLabel('Source username').fill('nacos');
  await page.getByLabel('Source password').fill('wrong');
  await begin.click();
  await page.getByText('The remote registry rejected the login').waitFor();
  assert.equal(await page.getByLabel('Source username').getAttribute('aria-invalid'), 'true');
  await shoot(page, 'import-refused');

  // What was typed stays when the login at this cluster ends.
  await page.getByLabel('Source password').fill(PASSWORD);
  await page.context().clearCookies();
  await begin.click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Password').fill(PASSWORD);
  await dialog.getByRole('button', { name: 'Log in' }).click();
  await page.getByText('To be created: ').waitFor();
  const promised = (await page.getByText('To be created: ').innerText()).replace('To be created', 'Created');
  const refused = page.locator('details.outcome', { hasText: /^Cannot be imported/ });
  assert.match(await refused.textContent(), /orders/);
  assert.equal(await at.server.read('shop.yaml'), undefined);
  await shoot(page, 'import-preview');

  await page.getByRole('button', { name: 'Import', exact: true }).click();
  await page.getByText('All 2 configs have the same content on both sides.').waitFor();
  assert.equal(await at.server.read('shop.yaml'), 'size: 1');
  // Warnings come first, and the result is what the preview has promised.
  assert.match(
    await page.getByRole('region', { name: 'Report' }).innerText(),
    new RegExp(`Not imported.*same content on both sides\\.\\s+${promised}\\b`, 's'),
  );
  await isAccessible(page);
  await looksRight(page, 'report');
  await shoot(page, 'import-report');
  await page.setViewportSize({ width: 400, height: 800 });
  await fits(page, 'report');
  await shoot(page, 'import-report-phone');
  await at.server.call('DELETE', '/nacos/v1/ns/instance', { serviceName: 'orders', ip: '10.0.0.2', port: 80 });
  assert.deepEqual(wrong, []);
});

test('a broken source is no rejected login, and a canceled preview claims nothing', async context => {
  let respond;
  const source = createServer((_, response) => respond(response)).listen(0, '127.0.0.1');
  context.after(() => source.close().closeAllConnections());
  await once(source, 'listening');
  const { page, wrong } = await visit(at, 'migration/import');
  const preview = async () => {
    await page.getByLabel('Address').fill(`http://127.0.0.1:${source.address().port}`);
    await page.getByRole('button', { name: 'Preview', exact: true }).click();
  };
  await page.getByLabel('Source password').fill('secret');
  for (const [status, body, user] of [
    [500, 'out of memory', 'ann'],
    [200, '<!doctype html><title>Log in</title><input name="password">', 'bob'],
  ]) {
    respond = response => response.writeHead(status).end(body);
    await page.getByLabel('Source username').fill(user);
    await preview();
    await page.getByRole('form', { name: 'Import' }).getByRole('alert').waitFor();
    assert.notEqual(await page.getByLabel('Source username').getAttribute('aria-invalid'), 'true');
    assert.equal(await page.getByText('The remote registry rejected the login').count(), 0);
  }

  respond = () => {};
  await preview();
  await page.getByRole('button', { name: 'Cancel preview' }).click();
  const report = page.getByRole('region', { name: 'Report' });
  await report.getByText('The preview was canceled').waitFor();
  assert.doesNotMatch(await report.innerText(), /contains no data|items are kept/);
  assert.deepEqual(wrong, []);
});

test('a source registry is synced, and its remaining clients are listed', async context => {
  const other = await registry(context);
  await other.publish('followed.yaml', 'size: 3');
  // It needs no beats during the test.
  const metadata = 'preserved.heart.beat.timeout=86400000,preserved.ip.delete.timeout=86400000';
  await other.call('POST', '/nacos/v1/ns/instance', { serviceName: 'cart', ip: '10.0.0.1', port: 80, metadata });
  const { page, wrong } = await visit(at, 'migration/following');
  await page.getByLabel('Address').fill(other.address);
  await page.getByLabel('Source username').fill('nacos');
  await page.getByLabel('Source password').fill('wrong');
  const begin = () => page.getByRole('button', { name: 'Start sync…' }).click();
  await begin();
  await page.getByLabel('Source username').and(page.locator('[aria-invalid=true]')).waitFor();
  await page.getByLabel('Source password').fill(PASSWORD);
  await begin();
  await page
    .getByRole('dialog')
    .getByText(/^Writes to the remote registry: \d/)
    .waitFor();
  await isAccessible(page);
  await confirm(page, 'Start sync');
  await page.getByText('In sync', { exact: true }).waitFor({ timeout: 60_000 });
  // Its node reports every 10 s.
  await page.getByText('0 of 1 instances migrated').waitFor({ timeout: 60_000 });
  await page.getByText('10.0.0.1:80').waitFor();
  await page.getByText(/^Excluded from sync: \d/).click();
  await page.getByRole('listitem').filter({ hasText: 'API tokens' }).waitFor();
  assert.equal(await at.server.read('followed.yaml'), 'size: 3');
  await isAccessible(page);
  await looksRight(page, 'following');
  await shoot(page, 'following');
  await page.setViewportSize({ width: 400, height: 800 });
  await fits(page, 'following');
  await shoot(page, 'following-phone');

  await page.getByRole('button', { name: 'Pause' }).click();
  await page.getByText('Paused: synced data is kept').waitFor();
  await page.getByRole('button', { name: 'Resume' }).click();
  await page.getByText('In sync', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Finish…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Finish' }).click();
  await dialog.getByText('These applications still use the remote registry').waitFor();
  await shoot(page, 'following-finish');
  await dialog.getByRole('button', { name: 'Finish anyway' }).click();
  await page.getByRole('button', { name: 'Start sync…' }).waitFor({ timeout: 60_000 });
  assert.deepEqual(wrong, []);
});

test('sync problems are listed, and finishing requires confirmation', async () => {
  const { page, wrong } = await visit(at, 'migration/import');
  const removing = { waiting: 0, unconfirmed: 0 };
  const difference = {
    service: 'service prod/DEFAULT_GROUP/order',
    kind: 'difference',
    who: '10.0.0.7:80:DEFAULT is served only by the remote registry',
  };
  const status = {
    ...{
      url: 'http://main:8848',
      user: '',
      phase: 'running',
      decides: 'theirs',
      namespaces: ['prod'],
      isReadOnly: true,
      lagMs: 7_000,
      isStale: false,
    },
    ...{
      configs: 1,
      copiesHere: 0,
      copiesThere: 0,
      registeredThere: 1,
      registeredHere: 0,
      configRemovals: removing,
      instanceRemovals: removing,
    },
    ...{
      error: '',
      displacedBy: '',
      failures: [],
      lost: [],
      standstillMs: 7_000,
      differenceCount: 1,
      differences: [`${difference.service}: ${difference.who}`],
    },
  };
  // The server needs half a minute to find a difference; its own tests wait for that.
  await page.route(/rnacos\/follow(\?|$)/, route => {
    const data = route.request().method() === 'DELETE' ? { done: false, remaining: [difference] } : status;
    return route.fulfill({ json: { code: 0, message: 'success', data } });
  });
  await go(page, '');
  await page.getByRole('article', { name: 'Live sync is interrupted' }).getByRole('link').click();
  await page.getByText('Sync has stalled for 7 s.').waitFor();
  await page.getByRole('alert').getByText('is served only by the remote registry').waitFor();
  await isAccessible(page);
  await shoot(page, 'following-differs');
  await page.getByRole('button', { name: 'Finish…' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Finish' }).click();
  await dialog.getByText('The registries are out of sync.').waitFor();
  await dialog.getByRole('button', { name: 'Finish anyway' }).waitFor();
  await page.keyboard.press('Escape');
  Object.assign(status, { phase: 'paused', isRestored: true });
  await page.getByRole('button', { name: 'Sync anyway…' }).click();
  await dialog.getByText('Its configs replace the local ones').waitFor();
  await page.keyboard.press('Escape');

  const item = 'config prod/DEFAULT_GROUP/db.yaml';
  await page.route('**/follow/versions?*', route =>
    route.fulfill({ json: { code: 0, data: { ours: 'user: shop\npassword: hunter2', theirs: null } } }),
  );
  Object.assign(status, {
    phase: 'running',
    isRestored: false,
    configRemovals: { waiting: 0, unconfirmed: 1 },
    heldDeletions: [{ item, isLocal: true }],
  });
  await page.getByRole('alert').filter({ hasText: 'needs confirmation' }).getByRole('button').click();
  await dialog.getByText(`In this cluster: ${item}`).waitFor();
  await confirm(page, 'Cancel');
  await page.getByRole('button', { name: 'Keep the local version…' }).click();
  await dialog.getByText('Local version', { exact: true }).click();
  await dialog.getByText('user: shop').waitFor();
  assert.doesNotMatch(await dialog.innerText(), /hunter2/);

  const failure = { failures: ['config prod/DEFAULT_GROUP/a: too large'], configRemovals: removing, heldDeletions: [] };
  Object.assign(status, { ...failure, standstillMs: 0, differenceCount: 0, isReadOnly: false });
  await page.reload();
  await page.getByText('Out of sync', { exact: true }).waitFor();
  assert.equal(await page.getByText('instances migrated').count(), 0);
  assert.deepEqual(wrong, []);
});

test('an SQL dump is imported from the config list, and leads to its configs', async () => {
  const dump =
    "INSERT INTO config_info (id, data_id, group_id, content, tenant_id) VALUES (1, 'dumped.yaml', 'DEFAULT_GROUP', 'size: 4', '');";
  const { page, wrong } = await visit(at, 'configs');
  await selectImportFile(page, 'nacos.sql', Buffer.from(dump));
  await page.getByRole('button', { name: 'Preview', exact: true }).click();
  await page.getByText('To be created: ').waitFor();
  assert.equal(await at.server.read('dumped.yaml'), undefined);
  await page.getByRole('button', { name: 'Import', exact: true }).click();
  await page.getByRole('link', { name: 'Open the imported configs' }).click();
  await page.getByRole('link', { name: 'dumped.yaml' }).waitFor();
  assert.equal(await at.server.read('dumped.yaml'), 'size: 4');
  assert.deepEqual(wrong, []);
});

test('a zip file is imported into the selected namespace, and leads to its configs', async () => {
  await at.server.publish('zipped.yaml', 'size: 5');
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'target', namespaceName: 'Target' });
  const exported = await fetch(`${at.server.address}/v3/console/cs/config/export2?namespaceId=public`, {
    headers: { accessToken: at.server.token },
  });
  const { page, wrong } = await visit(at, 'configs?namespaceId=target');
  await selectImportFile(page, 'configs.zip', Buffer.from(await exported.arrayBuffer()));
  await page.getByText('To be written: ').waitFor();
  await confirm(page, 'Import');
  await page.waitForURL(/#\/configs\?namespaceId=target$/);
  await page.getByRole('link', { name: 'zipped.yaml' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('only an administrator can import an SQL dump', async () => {
  await at.server.addUser('writer');
  const { page, wrong } = await visit(at, 'configs', { user: 'writer' });
  await page.getByRole('button', { name: 'Import…' }).click();
  await page
    .getByRole('dialog')
    .getByLabel('Zip file')
    .setInputFiles({ name: 'nacos.sql', mimeType: 'text/plain', buffer: Buffer.from('BEGIN;') });
  await page.getByText('Only an administrator can import an SQL dump.').waitFor();
  assert.deepEqual(wrong, []);
});
