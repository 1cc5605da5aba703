// Whatever people and applications write is shown as they wrote it: as text, and inside the page.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PASSWORD, fits, setUp, shoot, visit } from './server.mjs';

const at = setUp({ settings: { RNACOS_PARAM_CHECK: 'false' } });

const MARKUP = `<img src=x onerror="window.ran=1"><script>window.ran=1</script>'"&lt;{{7*7}}$t(Close)`;
const LONG = 'w'.repeat(120);
const TEXTS = [MARKUP, LONG, '配置中心'.repeat(12), 'مرحبا بالعالم، هذه خدمة الطلبات'];
const ALL = TEXTS.join(' ');
/** Names of configs and groups have few characters, but may be long. */
const LONG_NAME = `${'n'.repeat(116)}.yaml`;

const SCREENS = { desk: 1280, tablet: 900, phone: 390 };

/** The texts are there, none of them has become a part of the page, and nothing sticks out on any screen. */
async function isShown(path, texts, prepare = async () => {}) {
  const { page, context, wrong } = await visit(at, path);
  await prepare(page);
  for (const text of texts) await page.getByText(text).filter({ visible: true }).first().waitFor();
  for (const [screen, width] of Object.entries(SCREENS)) {
    await page.setViewportSize({ width, height: 800 });
    await shoot(page, `markup-${path.replace(/\W.*/, '') || 'overview'}-${path.length}-${prepare.name}-${screen}`);
    await fits(page, `${path} on a ${screen}`);
  }
  assert.equal(await page.evaluate(() => document.querySelectorAll('img:not(.logo), body script').length), 0, path);
  assert.equal(await page.evaluate(() => window.ran), undefined, path);
  assert.deepEqual(wrong, [], path);
  await context.close();
}

/** Opens the dialog of a button. */
const opening = name => page => page.getByRole('button', { name }).first().click();

/** SDKs over gRPC name themselves. Instead of an SDK, the test fills an answer of the server with such names. */
const answering = (path, data) =>
  async function answered(page) {
    await page.route(`**/v3/console/${path}*`, route => route.fulfill({ json: { code: 0, data } }));
    await page.reload();
  };

test('markup is escaped in configs', async () => {
  const config = { groupName: LONG_NAME, type: 'text' };
  const about = {
    appName: MARKUP,
    desc: `${MARKUP}${LONG}`.slice(0, 128),
    configTags: `${MARKUP.slice(0, 60)},${LONG.slice(0, 60)}`,
    changeMessage: ALL,
  };
  await at.server.publish(LONG_NAME, 'before', config);
  await at.server.publish(LONG_NAME, ALL, { ...config, ...about });
  await at.server.publish(LONG_NAME, `${ALL}\n${ALL}`, { ...config, ...about });
  const path = `config/public/${LONG_NAME}/${LONG_NAME}`;
  await isShown('', [LONG_NAME]);
  await isShown('configs?content=onerror', [LONG_NAME, '<img src=x']);
  await isShown(`configs?group=${LONG_NAME}`, [LONG_NAME, about.desc]);
  await isShown(path, [LONG_NAME, MARKUP]);
  await isShown(`${path}/details`, [MARKUP, about.desc]);
  await isShown(`${path}/history`, [ALL]);
  await isShown(path, [`Delete ${LONG_NAME} in `], opening('Delete…'));
  await at.server.publish('gone.txt', ALL, { groupName: LONG_NAME });
  await at.server.ask('DELETE', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: LONG_NAME,
    dataId: 'gone.txt',
  });
  await isShown('configs/deleted', ['gone.txt', LONG_NAME]);
});

test('markup is escaped in namespaces', async () => {
  // Nacos forbids some characters here.
  const name = `${MARKUP.replace(/&.*/, '{{7}}')} ${LONG}`;
  const about = ALL.slice(0, 250);
  await at.server.ask('POST', '/v3/admin/core/namespace', {
    customNamespaceId: 'odd',
    namespaceName: name,
    namespaceDesc: about,
  });
  await at.server.publish('only-there', ALL, { namespaceId: 'odd' });
  await isShown('namespaces', [name, about]);
  await isShown('namespaces', [`Delete ${name}?`], opening('Delete…'));
  await isShown('configs/stages?stages=odd,public', ['only-there', MARKUP], page =>
    page.getByRole('button', { name: 'only-there' }).click(),
  );
  await isShown('configs?namespaceId=odd', ['only-there']);
});

test('markup is escaped in services, instances and machines', async () => {
  const name = `${MARKUP.replaceAll('/', '%')}${LONG}`;
  await at.server.register(name, '10.0.0.1', { metadata: JSON.stringify({ [MARKUP]: MARKUP, zone: `${LONG}配置` }) });
  await at.server.register(name, 'a'.repeat(100));
  const path = `service/public/DEFAULT_GROUP/${encodeURIComponent(name)}`;
  await isShown('services', [name]);
  await isShown(path, [name, `${MARKUP}=${MARKUP}`]);
  await isShown(path, [name, '10.0.0.1:80'], opening('Edit…'));
  await isShown(`${path}/settings`, [name]);
  await isShown('machines?address=10.0.0.1', [name]);
  await isShown('machines?address=10.0.0.1', [name], opening(/^Take \d+ offline/));

  const subscriber = { ip: '10.0.0.1', port: 0, agent: ALL, appName: ALL };
  await isShown(
    `${path}/subscribers`,
    [ALL],
    answering('ns/service/subscribers', { totalCount: 1, pageItems: [subscriber] }),
  );
  const down = {
    namespaceId: 'public',
    groupName: LONG_NAME,
    name,
    clusters: 1,
    instances: 1,
    healthy: 0,
    out: 0,
    isProtected: true,
  };
  await isShown(
    '',
    [`${name} has no healthy instances`],
    answering('rnacos/services', { totalCount: 1, troubled: 1, pageItems: [down] }),
  );
  await isShown(
    '',
    [`All instances of ${name} are offline`],
    answering('rnacos/services', { totalCount: 1, troubled: 1, pageItems: [{ ...down, out: 1 }] }),
  );
  await isShown('services', [name], answering('rnacos/services', { totalCount: 1, pageItems: [down] }));
});

test('markup is escaped in users, roles, tokens, the audit log and denied requests', async () => {
  const user = `${MARKUP}${LONG}`;
  await at.server.ask('POST', '/v3/auth/user', { username: user, password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { username: user, role: user });
  await at.server.ask('POST', '/v3/auth/permission', {
    role: user,
    resource: `public:${MARKUP.replaceAll(':', '')}:*`,
    action: 'r',
  });
  await at.server.ask('POST', '/v3/console/rnacos/access/tokens', { name: MARKUP, role: user, days: 3 });
  await at.server.call('POST', '/nacos/v1/auth/login', { username: ALL, password: 'wrong' });
  await at.server.call(
    'GET',
    '/nacos/v1/cs/configs',
    { dataId: LONG_NAME, group: LONG_NAME, appName: MARKUP },
    { 'User-Agent': MARKUP, 'Client-AppName': MARKUP },
  );
  await isShown('access', [user]);
  await isShown('access', [user], opening('Delete…'));
  await isShown('access/roles', [user]);
  await isShown(`access/effective?user=${encodeURIComponent(user)}`, [user]);
  await isShown('access/tokens', [MARKUP]);
  await isShown('access/tokens', [MARKUP], opening('Revoke…'));
  await isShown('activity', [user]);
  await isShown('activity?kind=logins', [MARKUP]);
  await isShown('access/refused', [MARKUP]);
});

test('markup is escaped in gRPC clients', async () => {
  const client = {
    id: ALL,
    clientIp: '10.0.0.1',
    version: ALL,
    appName: ALL,
    namespace: LONG,
    remote: '10.0.0.1:80',
    labels: [['env', MARKUP]],
    registeredMs: Date.now(),
    heardMs: Date.now(),
  };
  const process = {
    ip: client.clientIp,
    application: ALL,
    sdk: ALL,
    count: 1,
    begunMs: Date.now(),
    connections: [{ node: 1, client }],
  };
  await isShown(
    'clients',
    [ALL],
    answering('rnacos/clients/processes', { silent: [], totalCount: 1, processes: [process] }),
  );
});
