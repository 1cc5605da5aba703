// Secrets: their tab, converting a password in the editor, and releases of configs that refer to them.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { parse as parseYaml } from 'yaml';
import {
  PASSWORD,
  UNDER_RULE,
  approveAndPublish,
  configPage,
  confirm,
  fits,
  go,
  goOn,
  isAccessible,
  login,
  makeNode,
  openPage,
  publish,
  release,
  releasing,
  setUp,
  shoot,
  until,
  visit,
} from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp({
  settings: { RNACOS_SECRETS_KEY_FILE: new URL('../../../tests/fixtures/secrets.key', import.meta.url).pathname },
});

const SECRETS = '/v3/admin/rnacos/secrets';
const FORCE = 'Force, even though some listeners lose access to the config';

const reference = name => `\${rnacos.secret.${name}}`;
const row = (page, name) =>
  page.getByRole('row').filter({ has: page.getByRole('rowheader', { name: new RegExp(`^${name} `) }) });
const stored = (dataId, namespaceId = 'public') =>
  at.server.ask('GET', '/v3/admin/cs/config', { namespaceId, groupName: 'DEFAULT_GROUP', dataId });
const secretNames = async () =>
  (await at.server.ask('GET', SECRETS, { namespaceId: 'public' })).secrets.map(one => one.name);
const addNamespace = id =>
  at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: id, namespaceName: id });

async function setSecret(name, value, namespaceId = 'public', query = '') {
  await secretNames();
  const headers = { accessToken: at.server.token, 'Content-Type': 'application/json' };
  const response = await fetch(`${at.server.address}${SECRETS}${query}`, {
    method: 'POST',
    headers,
    body: JSON.stringify({ namespaceId, name, value }),
  });
  const body = await response.text();
  assert.equal(response.status, 200, body);
  return JSON.parse(body).data;
}

/** Imports a config from another registry, which is the only way to store a reference to a missing secret. */
async function importConfig(name, content) {
  await secretNames();
  // Only content from another registry may keep a reference to a missing secret.
  const response = await fetch(`${at.server.address}/v3/console/rnacos/import?source=http://old.test:8848`, {
    method: 'POST',
    headers: { accessToken: at.server.token, 'Content-Type': 'application/json' },
    body: JSON.stringify([{ item: 'config', namespace: 'public', group: 'DEFAULT_GROUP', name, content }]),
  });
  assert.equal(response.status, 200, await response.text());
}

/** Creates a secret, and the config `NAME.yaml` that uses it. */
async function addUsedSecret(name, namespaceId = 'public') {
  await setSecret(name, 'hush-old', namespaceId);
  await at.server.publish(`${name}.yaml`, `password: ${reference(name)}`, { type: 'yaml', namespaceId });
}

async function logInApplication() {
  await at.server.addUser('app', '*:*:*', 'r');
  await at.server.ask('POST', '/v3/auth/permission', { role: 'role-app', resource: '*:*:secret/*', action: 'r' });
  return JSON.parse(
    (await at.server.call('POST', '/nacos/v1/auth/login', { username: 'app', password: PASSWORD })).text,
  ).accessToken;
}

let application;

/** The content for an application that may read all secrets. */
async function resolved(dataId, tenant = '') {
  const accessToken = await (application ??= logInApplication());
  return (
    await at.server.call('GET', '/nacos/v1/cs/configs', { tenant, group: 'DEFAULT_GROUP', dataId }, { accessToken })
  ).text;
}

/** Starts a long poll without a login. It ends with the next change, or when the server stops. */
async function listenAnonymously(dataId, content) {
  const md5 = content ? createHash('md5').update(content).digest('hex') : '';
  at.server
    .call(
      'POST',
      '/nacos/v1/cs/configs/listener',
      { 'Listening-Configs': `${dataId}\u0002DEFAULT_GROUP\u0002${md5}\u0001` },
      { 'Long-Pulling-Timeout': '120000' },
    )
    .catch(() => null);
  await until(
    'the client listens',
    async () =>
      (
        await at.server.ask('GET', '/v3/console/rnacos/configs/listeners', {
          namespaceId: 'public',
          groupName: 'DEFAULT_GROUP',
          dataId,
        })
      ).listening === 1,
  );
}

/** Every value in these tests has the word `hush`. */
async function keepsNoValue(page) {
  const storage = await page.evaluate(() =>
    JSON.stringify([{ ...window.localStorage }, { ...window.sessionStorage }, window.history.state]),
  );
  assert.doesNotMatch([await page.content(), page.url(), storage].join(), /hush/);
}

async function enterValue(page, name, value) {
  await row(page, name).getByRole('button', { name: 'Set value…' }).click();
  await page
    .getByRole('dialog')
    .getByLabel(/^Value/)
    .fill(value);
  await page.getByRole('dialog').getByRole('button', { name: 'Continue' }).click();
  await page.getByText('Applications that read these configs get the new value:').waitFor();
}

test('a secret is created, and its reference is copied', async () => {
  await importConfig('early.yaml', `password: ${reference('mail')}`);
  const { page, wrong } = await visit(at, 'configs', { permissions: ['clipboard-read', 'clipboard-write'] });
  page.on('request', request => assert.doesNotMatch(request.url(), /hush/));
  await page.getByRole('link', { name: 'Secrets' }).click();
  await page.getByText('No secrets yet').waitFor();
  const dialog = page.getByRole('dialog');
  const create = async value => {
    await page.getByRole('button', { name: 'New secret' }).click();
    await dialog.getByLabel('Secret name').fill('mail');
    await dialog.locator('[type=password]').fill(value);
    await keepsNoValue(page);
    await dialog.getByRole('button', { name: 'Save secret' }).click();
  };
  await create('hush-one');
  await page.getByText(/early\.yaml contains the reference as literal text/).waitFor();
  assert.equal(await page.getByText(/RNACOS_TOKEN_SECRET_KEY/).count(), 0);
  await row(page, 'mail').getByText('nacos').waitFor();
  await row(page, 'mail').getByRole('button', { name: 'Copy reference' }).click();
  await row(page, 'mail').getByText('Copied').waitFor();
  assert.equal(await page.evaluate(() => window.navigator.clipboard.readText()), reference('mail'));

  await create('hush-two');
  await dialog.getByText('Secret mail already exists.').waitFor();
  await page.evaluate(() => window.navigator.clipboard.writeText('first line\nsecond line'));
  await dialog.locator('[type=password]').press('Control+V');
  await dialog.getByText('The pasted value has several lines.').waitFor();
  await isAccessible(page);
  await shoot(page, 'secret-new');
  await confirm(page, 'Cancel');

  await go(page, configPage('early.yaml'));
  await page.getByRole('button', { name: 'Resolve references…' }).click();
  assert.equal(await resolved('early.yaml'), `password: ${reference('mail')}`);
  await confirm(page, 'Publish to public');
  assert.equal(await resolved('early.yaml'), 'password: hush-one');
  await page.getByRole('button', { name: 'Resolve references…' }).waitFor({ state: 'detached' });
  await go(page, 'activity');
  await page.getByRole('main').getByRole('link', { name: 'mail', exact: true }).click();
  await row(page, 'mail').getByRole('link', { name: 'early.yaml' }).waitFor();
  assert.deepEqual(wrong, []);
});

releasing('a new value is released and undone, and the history shows the version', async () => {
  await addUsedSecret('db');
  const { page, wrong } = await visit(at, 'secrets');
  await enterValue(page, 'db', 'hush-new');
  await keepsNoValue(page);
  await isAccessible(page);
  await shoot(page, 'secret-release');
  await release(page, 'Publish to public', { isOwn: true });
  assert.equal(await resolved('db.yaml'), 'password: hush-new');
  await row(page, 'db').getByRole('cell', { name: '2', exact: true }).waitFor();
  await page.getByRole('button', { name: 'Undo' }).click();
  if (UNDER_RULE) await release(page, null, { isOwn: true });
  await row(page, 'db').getByText('Version 2 is not released').waitFor();
  assert.equal(await resolved('db.yaml'), 'password: hush-old');
  await go(page, `${configPage('db.yaml')}/history`);
  await page.locator('.changed-attributes').getByText('db=2 → db=1').waitFor();
  assert.equal(await page.getByText(/identical|rolled back/).count(), 0);
  await isAccessible(page);
  await shoot(page, 'secret-history');
  await go(page, 'activity');
  await page.getByRole('button', { name: 'Show diff' }).first().click();
  await page.getByRole('dialog').getByText('db=2 → db=1').waitFor();
  await keepsNoValue(page);
  assert.deepEqual(wrong, []);
});

test('under an approval rule, a new value reaches applications only after approval', async () => {
  await addNamespace('prod');
  await addUsedSecret('pay', 'prod');
  await at.server.addUser('reviewer');
  await at.server.guard('prod');
  const { page, wrong } = await visit(at, 'secrets?namespaceId=prod');
  await enterValue(page, 'pay', 'hush-new');
  await page.getByText('This change requires approval').waitFor();
  await confirm(page, 'Propose');
  await page.locator('.changed-attributes').getByText('pay=1 → pay=2').waitFor();
  await shoot(page, 'secret-proposal');
  assert.equal(await resolved('pay.yaml', 'prod'), 'password: hush-old');
  await page.getByText('Releases version 2 of the secret pay to all configs in prod that use it.').waitFor();
  assert.equal(await page.getByRole('button', { name: /^Edit/ }).count(), 0);
  const reviewer = await visit(at, new URL(page.url()).hash.slice(2), { user: 'reviewer' });
  await approveAndPublish(reviewer.page);
  assert.equal(await resolved('pay.yaml', 'prod'), 'password: hush-new');
  await shoot(reviewer.page, 'secret-proposal-published');
  assert.deepEqual([...wrong, ...reviewer.wrong], []);
});

test('a value that the parser would change is rejected, and approvers are warned if it is forced', async () => {
  await addNamespace('stage');
  await addUsedSecret('mail', 'stage');
  await at.server.addUser('approver');
  await at.server.guard('stage');
  const advice = '"${rnacos.secret.mail|json}"';
  // Without quotes, YAML reads this value as a comment.
  const value = '#hush-new';
  const { page } = await visit(at, 'secrets?namespaceId=stage');
  await enterValue(page, 'mail', value);
  await page.getByRole('dialog').getByText(advice).waitFor();

  const { proposal } = await setSecret('mail', value, 'stage', '?propose=true&force=true');
  const approver = await visit(at, `proposals/${proposal}`, { user: 'approver' });
  await approver.page.getByRole('status').filter({ hasText: advice }).waitFor();
  await approver.page.getByRole('button', { name: 'Approve', exact: true }).click();
  await approver.page.getByRole('dialog').getByText(advice).waitFor();
  assert.deepEqual(approver.wrong, []);
});

test('a secret can be deleted only when no config uses it', async () => {
  await addUsedSecret('cache');
  const { page, wrong } = await visit(at, 'secrets');
  const dialog = page.getByRole('dialog');
  await row(page, 'cache').getByRole('button', { name: 'Delete…' }).click();
  await dialog.getByText('A secret that is in use cannot be deleted.').waitFor();
  await dialog.getByRole('link', { name: 'cache.yaml' }).waitFor();
  assert.deepEqual(await dialog.getByRole('button').allInnerTexts(), ['Close']);
  await isAccessible(page);
  await at.server.publish('cache.yaml', 'size: 1');
  await page.reload();
  await row(page, 'cache').getByRole('button', { name: 'Delete…' }).click();
  await confirm(page, 'Delete cache');
  await page.getByText('Deleted cache in public.').waitFor();
  assert.ok(!(await secretNames()).includes('cache'));
  assert.deepEqual(wrong, []);
});

test('users see only the secrets and actions that their permissions allow', async () => {
  await addUsedSecret('shop-db');
  await at.server.publish('plain.yaml', 'password: hush-plain', { type: 'yaml' });
  await at.server.addUser('editor');
  await at.server.addUser('keeper', 'public:*:secret/shop-*', 'w');
  const editor = await visit(at, 'secrets', { user: 'editor' });
  await editor.page.getByText('You have no permission for the secrets of this namespace').waitFor();
  await isAccessible(editor.page);
  await shoot(editor.page, 'secret-denied');
  await go(editor.page, configPage('plain.yaml'));
  await editor.page.getByRole('button', { name: 'Show passwords' }).waitFor();
  assert.equal(await editor.page.getByText('Convert to secret…').count(), 0);

  const { page, wrong } = await visit(at, 'access/roles');
  await page
    .getByRole('button', { name: /^Add (a )?permission/ })
    .first()
    .click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(/^Role/).fill('role-editor');
  await dialog.getByRole('combobox', { name: 'Namespace' }).selectOption('public');
  await dialog.getByLabel('Resource type').selectOption('Secrets');
  await confirm(page, 'Add permission');
  await go(editor.page, 'secrets');
  await editor.page.reload();
  await row(editor.page, 'shop-db').waitFor();
  assert.deepEqual(await row(editor.page, 'shop-db').getByRole('button').allInnerTexts(), ['Copy reference']);
  await go(page, 'access/effective?user=editor&kind=secret&namespaceId=public&group=DEFAULT_GROUP&name=shop-db');
  await page.getByText(/Can read \(role-editor: public:\*:secret\/\*\)\s*Cannot write/).waitFor();

  const keeper = await visit(at, '', { user: 'keeper' });
  await keeper.page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: 'Secrets' }).click();
  await row(keeper.page, 'shop-db').getByText('1 config that you cannot read').waitFor();
  assert.deepEqual(await keeper.page.getByRole('rowheader').allInnerTexts(), ['shop-db\npublic']);
  await enterValue(keeper.page, 'shop-db', 'hush-new');
  await confirm(keeper.page, 'Publish to public');
  assert.equal(await resolved('shop-db.yaml'), 'password: hush-new');
  assert.deepEqual([...wrong, ...editor.wrong, ...keeper.wrong], []);
});

test('without a key file, the page shows how to create one', async () => {
  const node = await makeNode(at.folder, { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD });
  at.nodes.push(node);
  await node.start();
  const { page, wrong } = await openPage(at.browser, node.address);
  await page.goto(`${node.address}/nacos/#/secrets`);
  await login(page);
  await page.getByText('rnacos secret new-key').waitFor();
  assert.equal(await page.getByRole('button', { name: 'New secret' }).count(), 0);
  await isAccessible(page);
  await shoot(page, 'secret-no-key');
  assert.deepEqual(wrong, []);
});

releasing('converting passwords keeps the values that applications read', async () => {
  const configs = [
    [
      'quoted.yaml',
      2,
      'a:\r\n  password: "hush\\"密"\r\nb: {password: "hush\\"密"}\r\nprivate-key: |\r\n  hush-a\r\n  hush-b\r\npool: 1\r\n',
    ],
    ['escaped.json', 2, '{"password": "hush\\u0021$&\\\\", "secret": 12345678}'],
    ['joined.properties', 1, 'pool=1\ndb.password = hush\\:\\\n  more\r\nsize=2\n'],
  ];
  for (const [dataId, passwords, content] of configs) {
    await at.server.publish(dataId, content, { type: dataId.split('.')[1] });
    const { page, wrong } = await visit(at, configPage(dataId));
    for (let left = passwords; left > 0; left -= 1) {
      await page.getByRole('button', { name: 'Convert to secret…' }).click();
      await page.getByText('The history of this config still contains the password.').waitFor();
      assert.doesNotMatch(await page.content(), /hush/);
      await confirm(page, 'Convert to secret');
    }
    await page.getByRole('button', { name: 'Show passwords' }).waitFor({ state: 'detached' });
    await publish(page, { isOwn: true });
    await page.getByText('Published to public.').waitFor();
    assert.doesNotMatch((await stored(dataId)).content, /hush|12345678/);
    const parse = { yaml: parseYaml, json: JSON.parse, properties: text => text.replace(/\\\n */, '') }[
      dataId.split('.')[1]
    ];
    assert.deepEqual(parse(await resolved(dataId)), parse(content));
    assert.deepEqual(wrong, []);
  }
});

test('converting keeps an existing secret, and must be forced if a listener would lose access', async () => {
  const content = 'token: hush-first\npassword: hush-second';
  await setSecret('taken', 'hush-taken');
  await at.server.publish('watched.yaml', content, { type: 'yaml' });
  await listenAnonymously('watched.yaml', content);
  const { page, wrong } = await visit(at, configPage('watched.yaml'));
  const dialog = page.getByRole('dialog');
  await page.locator('.cm-cover').last().click();
  await page.getByRole('button', { name: 'Convert to secret…' }).click();
  assert.equal(await dialog.getByLabel('Secret name').inputValue(), 'watched-password');
  for (const [name, error] of [
    ['taken', dialog.getByText('Secret taken already exists.')],
    ['watched', dialog.getByLabel(FORCE)],
  ]) {
    await dialog.getByLabel('Secret name').fill(name);
    await dialog.getByRole('button', { name: 'Convert to secret' }).click();
    await error.waitFor();
  }
  assert.ok(!(await secretNames()).includes('watched'));
  await isAccessible(page);
  await shoot(page, 'secret-convert');
  await dialog.getByLabel(FORCE).check();
  await confirm(page, 'Convert to secret');
  await goOn(page);
  await dialog.getByLabel(FORCE).waitFor();
  assert.ok(await dialog.getByRole('button', { name: 'Publish to public' }).isDisabled());
  await isAccessible(page);
  await shoot(page, 'secret-force');
  await dialog.getByLabel(FORCE).check();
  await confirm(page, 'Publish to public');
  assert.equal((await stored('watched.yaml')).content, `token: hush-first\npassword: "${reference('watched|json')}"`);
  assert.equal(parseYaml(await resolved('watched.yaml')).password, 'hush-second');
  await setSecret('watched', '#hush"\\', 'public', UNDER_RULE ? '?emergencyReason=test' : '');
  assert.equal(parseYaml(await resolved('watched.yaml')).password, '#hush"\\');
  assert.deepEqual(wrong, []);
});

test('a reference is not promoted to a namespace without the secret, and an export reports it', async () => {
  await addNamespace('empty');
  await addUsedSecret('queue');
  await at.server.publish('queue.yaml', 'size: 1', { type: 'yaml', namespaceId: 'empty' });
  const { page, wrong } = await visit(at, 'configs?namespaceId=public&name=queue');
  const dialog = page.getByRole('dialog');
  await page.getByRole('checkbox', { name: /^Select queue/ }).check();
  await page.getByRole('button', { name: 'Export', exact: true }).click();
  await page.getByText('Configs that use secrets were not exported.').waitFor();
  await page.getByRole('button', { name: 'Clone…' }).click();
  await dialog.getByLabel('Target namespace').selectOption('empty');
  await dialog.getByLabel('If a config exists').selectOption('Overwrite');
  await dialog.getByText(/^It uses secrets that empty does not have.*: queue\b/).waitFor();
  assert.ok(await dialog.locator('[type=submit]').isDisabled());
  assert.deepEqual(wrong, []);
});

test('a clone can be forced if a listener would lose access', async () => {
  await addNamespace('source');
  await addUsedSecret('cloned', 'source');
  await setSecret('cloned', 'hush-target');
  await listenAnonymously('cloned.yaml');
  const { page, wrong } = await visit(at, 'configs?namespaceId=source');
  const dialog = page.getByRole('dialog');
  await page.getByRole('checkbox', { name: /^Select cloned/ }).check();
  await page.getByRole('button', { name: 'Clone…' }).click();
  await dialog.getByLabel('Target namespace').selectOption('public');
  await dialog.getByLabel(FORCE).check();
  await confirm(page, 'Clone');
  assert.equal(await resolved('cloned.yaml'), 'password: hush-target');
  assert.deepEqual(wrong, []);
});

test('the list and the conversion fit a desktop and a phone in both languages', async () => {
  await addUsedSecret('inventory-database-password');
  await at.server.publish('look.yaml', 'password: hush-look', { type: 'yaml' });
  for (const locale of ['en-US', 'zh-CN']) {
    for (const width of [1280, 390]) {
      const { page, wrong } = await visit(at, 'secrets?namespaceId=public', {
        locale,
        viewport: { width, height: 860 },
      });
      const inspect = async what => {
        await fits(page, what);
        await looksRight(page, what);
        await isAccessible(page);
        await shoot(page, `secret-${what}-${locale}-${width}`);
      };
      await row(page, 'inventory-database-password').waitFor();
      await inspect('list');
      await go(page, configPage('look.yaml'));
      await page.getByRole('button', { name: /Convert to secret…|转换为凭据…/ }).click();
      await inspect('conversion');
      assert.deepEqual(wrong, []);
    }
  }
});

test('a rotation is rolled back from the Activity page', async () => {
  await addUsedSecret('mistyped');
  await setSecret('mistyped', 'hush-new');
  assert.equal(await resolved('mistyped.yaml'), 'password: hush-new');
  const { page, wrong } = await visit(at, 'activity');
  await row(page, 'mistyped.yaml').first().getByRole('button', { name: 'Roll back…' }).click();
  await confirm(page, /^Undo/);
  await until('the old value is back', async () => (await resolved('mistyped.yaml')) === 'password: hush-old');
  assert.deepEqual(wrong, []);
});

test('a user who may only write a secret finds and undoes its proposed rotation', async () => {
  await addUsedSecret('owned');
  await at.server.addUser('owner', '*:*:secret/owned', 'w');
  await setSecret('owned', 'hush-new', 'public', '?propose=true');
  const { id } = (await at.server.ask('GET', '/v3/console/rnacos/proposals', {})).find(
    one => one.rotation?.name === 'owned',
  );
  await at.server.ask('PUT', '/v3/console/rnacos/proposals', { id, revision: id, action: 'publish' });
  assert.equal(await resolved('owned.yaml'), 'password: hush-new');
  const { page, wrong } = await visit(at, '', { user: 'owner' });
  await row(page, 'owned').waitFor();
  await page.getByRole('link', { name: /^Proposals/ }).click();
  await go(page, `proposals/${id}`);
  await page.getByText('of the secret owned to all configs in public').waitFor();
  await page.getByRole('button', { name: /^Undo/ }).click();
  await confirm(page, /^Undo/);
  await until('the old value is back', async () => (await resolved('owned.yaml')) === 'password: hush-old');
  assert.deepEqual(wrong, []);
});
