// The tasks of `clicks.mjs`. Each changes the server as its own people would, and checks the result there.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import http from 'node:http';
import { PASSWORD, until } from '../browser/server.mjs';
import { aiTasks, fillAi } from './ai.mjs';

const SERVICES = ['cart', 'mail', 'pay', 'stock', 'users'];
const TEAM = ['ann', 'bob', 'eve'];
const GROUP = 'DEFAULT_GROUP';

let server;

/** What a small company has. */
export async function fill(ofTest) {
  server = ofTest;
  await server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'test', namespaceName: 'test' });
  await server.publish('shop.yaml', 'size: 20', { type: 'yaml' });
  await server.publish('mail.yaml', 'host: db-7.example', { namespaceId: 'test', groupName: 'mails' });
  // So many that the first page does not show those two.
  for (let other = 1; other <= 60; other += 1) await server.publish(`other-${other}`, `size: ${other}`);
  for (const service of SERVICES) for (const ip of ['10.0.0.1', '10.0.0.2']) await server.register(service, ip);
  for (const username of TEAM) await server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
  await fillAi(server);
}

const isPublished = (name, text, ...place) =>
  until(`${name} is ${text}`, async () => (await server.read(name, ...place)) === text);

/** Changes the text of the open config at its end. */
async function edit({ click, press, type }, name, text) {
  await click('textbox', `Content of ${name}`);
  await press('Control+End');
  await type(text);
}

const machinesOf = async serviceName =>
  JSON.parse((await server.call('GET', '/nacos/v1/ns/instance/list', { serviceName })).text)
    .hosts.map(one => one.ip)
    .sort()
    .join();

async function publishAndRollBack(hand) {
  await hand.open('shop.yaml');
  await edit(hand, 'shop.yaml', '0');
  await hand.click('button', 'Review and publish…');
  await hand.click('button', 'Publish to public');
  await isPublished('shop.yaml', 'size: 200');
  await hand.click('link', 'History');
  await hand.click('button', /^Roll back to .*…$/);
  await hand.click('button', /^Roll back to /);
  await isPublished('shop.yaml', 'size: 20');
}

async function findValue({ page, find, click }) {
  await find('db-7.example');
  await click('option', 'Configs that contain “db-7.example”');
  await page.getByRole('row', { name: /mail\.yaml.*db-7\.example.*test/ }).waitFor();
  assert.equal(await page.locator('mark').count(), 1);
}

async function takeOut({ click, type }) {
  await click('link', 'Machines');
  await type('10.0.0.1');
  await click('button', 'Take 5 offline…');
  await click('button', 'Take offline');
  for (const service of SERVICES)
    await until(`${service} has one machine`, async () => (await machinesOf(service)) === '10.0.0.2');
}

async function putBack({ click }) {
  await click('button', 'Bring 10.0.0.1 online');
  for (const service of SERVICES)
    await until(`${service} has both machines`, async () => (await machinesOf(service)) === '10.0.0.1,10.0.0.2');
}

async function allowTeam({ dialog, click, choose, type, press }) {
  await click('link', 'Access');
  await click('link', 'Roles');
  await click('button', 'Assign a role');
  await type('mailers');
  await press('Tab');
  await type(TEAM.join(', '));
  await click('button', 'Assign');
  await dialog.waitFor({ state: 'detached' });
  await click('button', 'Add a permission');
  await type('mailers');
  await press('Tab', 2);
  // The namespace has no default. The first choice is all of them.
  await press('ArrowDown');
  await press('Tab');
  await type('mails');
  await choose('Resource type', 'Configs');
  await click('button', 'Add permission');
  await dialog.waitFor({ state: 'detached' });
  for (const username of TEAM) {
    const { accessToken } = JSON.parse(
      (await server.call('POST', '/nacos/v1/auth/login', { username, password: PASSWORD })).text,
    );
    const read = async (namespaceId, groupName, dataId) =>
      (await server.call('GET', '/v3/console/cs/config', { namespaceId, groupName, dataId }, { accessToken })).status;
    assert.deepEqual([await read('test', 'mails', 'mail.yaml'), await read('public', GROUP, 'shop.yaml')], [200, 403]);
  }
}

/** The client gets a beta text that somebody forgot to end. */
async function explainOld({ page, open, click }) {
  const [dataId, old] = ['shop.yaml', 'size: 10'];
  const beta = { grayName: 'beta', grayType: 'beta', grayRuleExp: '127.0.0.1', grayPriority: 2 ** 31 - 1 };
  await server.ask('POST', '/v3/console/cs/config/gray', {
    namespaceId: 'public',
    groupName: GROUP,
    dataId,
    content: old,
    type: 'yaml',
    ...beta,
  });
  assert.equal(await server.read(dataId), old);
  const md5 = createHash('md5').update(old).digest('hex');
  // The client listens until the server ends.
  server
    .call(
      'POST',
      '/nacos/v1/cs/configs/listener',
      { 'Listening-Configs': `${dataId}\u0002${GROUP}\u0002${md5}\u0001` },
      { 'Long-Pulling-Timeout': '60000' },
    )
    .catch(() => null);
  await open(dataId);
  await click('link', 'Listeners');
  // Addresses are the name of the variant.
  await page.getByRole('row', { name: /127\.0\.0\.1.*127\.0\.0\.1/ }).waitFor();
}

async function review(hand) {
  await hand.open('other-1');
  await edit(hand, 'other-1', '1');
  await hand.click('button', 'Review and publish…');
  await hand.page.getByText('Your draft (editable)').waitFor();
  await hand.click('button', 'Publish to public');
  await isPublished('other-1', 'size: 11');
}

async function rollBack({ open, click }) {
  await server.publish('other-2', 'size: mistaken');
  await open('other-2');
  await click('link', 'History');
  await click('button', /^Roll back to .*…$/);
  await click('button', /^Roll back to /);
  await isPublished('other-2', 'size: 2');
}

/** To one machine first, then to all. */
async function tryOut({ page, open, press, type, click }) {
  const listen = localAddress => {
    const md5 = createHash('md5').update('size: 3').digest('hex');
    const headers = { 'Long-Pulling-Timeout': '60000', 'Content-Type': 'application/x-www-form-urlencoded' };
    const request = http.request(`${server.address}/nacos/v1/cs/configs/listener`, {
      method: 'POST',
      localAddress,
      headers,
    });
    request.on('error', () => null);
    request.end(new URLSearchParams({ 'Listening-Configs': `other-3\u0002${GROUP}\u0002${md5}\u0001` }).toString());
  };
  for (const address of ['127.0.0.11', '127.0.0.12']) listen(address);
  await open('other-3');
  await page.locator('.cm-content:focus').waitFor();
  await press('Control+End');
  await type('0');
  await click('button', 'Start gray release (10%)…');
  await click('button', 'Start gray release');
  await page.getByRole('heading', { name: 'Gray release running on 10% of clients' }).waitFor();
  assert.equal(await server.read('other-3'), 'size: 3');
  await click('button', 'Release to all clients…');
  await click('button', 'Release to all clients');
  await until('everybody has it', async () => {
    const variants = await server.ask('GET', '/v3/console/cs/config/gray', {
      namespaceId: 'public',
      groupName: GROUP,
      dataId: 'other-3',
    });
    return variants.length === 0 && (await server.read('other-3')) === 'size: 30';
  });
}

async function copy({ page, click, choose }) {
  for (const name of ['new-1', 'new-2']) await server.publish(name, name, { namespaceId: 'test' });
  await click('link', 'Configs');
  await choose('Namespace', 'test', page);
  // A new filter clears the selection, so wait until it applies.
  await page.getByRole('checkbox', { name: /new-1/ }).waitFor();
  await page.getByRole('checkbox', { name: /shop\.yaml/ }).waitFor({ state: 'detached' });
  await click('checkbox', /new-1/);
  await click('checkbox', /new-2/);
  await click('button', 'Clone…');
  await choose('Target namespace', 'public');
  await click('button', 'Clone');
  for (const name of ['new-1', 'new-2']) await isPublished(name, name);
}

/** An application has stopped sending heartbeats. */
async function explainFailing({ page, click }) {
  const metadata = JSON.stringify({
    'preserved.heart.beat.interval': '500',
    'preserved.heart.beat.timeout': '1000',
    'preserved.ip.delete.timeout': '600000',
  });
  const registered = await server.register('ledger', '10.0.0.9', { ephemeral: true, metadata });
  assert.equal(registered.status, 200, registered.text);
  await page.getByRole('heading', { name: 'ledger has no healthy instances' }).waitFor({ timeout: 60_000 });
  await click('link', 'Open service');
  await page.getByText(/last heartbeat \d\d:\d\d/).waitFor();
  await server.call('DELETE', '/nacos/v1/ns/instance', {
    serviceName: 'ledger',
    ip: '10.0.0.9',
    port: 80,
    ephemeral: true,
  });
}

async function revoke({ page, click }) {
  await server.ask('POST', '/v3/auth/role', { role: 'guests', username: 'eve' });
  await click('link', 'Access');
  await click('link', 'Roles');
  await click('button', 'Revoke', page.getByRole('row').filter({ hasText: 'guests' }));
  await page.getByRole('button', { name: 'Undo' }).waitFor();
  const roles = await server.ask('GET', '/v3/auth/role/list', { pageNo: 1, pageSize: 10, role: 'guests' });
  assert.equal(roles.totalCount, 0);
}

async function resetPassword({ page, dialog, click, type }) {
  await click('link', 'Access');
  await click('button', 'Reset password…', page.getByRole('row').filter({ hasText: 'eve' }));
  await type('another password');
  await click('button', 'Change password');
  await dialog.waitFor({ state: 'detached' });
  assert.equal(
    (await server.call('POST', '/nacos/v1/auth/login', { username: 'eve', password: 'another password' })).status,
    200,
  );
}

async function exportAll({ page, click }) {
  await click('link', 'Configs');
  await click('button', 'More actions');
  await click('menuitem', /^Export all/);
  const [saved] = await Promise.all([page.waitForEvent('download'), click('button', 'Export')]);
  return saved.path();
}

async function importFile({ page, dialog, click, choose, steps }) {
  const { accessToken } = JSON.parse(
    (await server.call('POST', '/nacos/v1/auth/login', { username: 'nacos', password: PASSWORD })).text,
  );
  const response = await fetch(`${server.address}/v3/console/cs/config/export2?namespaceId=test`, {
    headers: { accessToken },
  });
  assert.equal(response.status, 200);
  const buffer = Buffer.from(await response.arrayBuffer());
  await server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'copy', namespaceName: 'copy' });
  await page.reload();
  await click('link', 'Configs');
  await click('button', 'Import…');
  await page
    .getByLabel('Dump of the Nacos database, or exported configs')
    .setInputFiles({ name: 'test.zip', mimeType: 'application/zip', buffer });
  steps.push('Zip file');
  await choose('Target namespace', 'copy');
  await dialog.getByText(/^To be written/).waitFor();
  await click('button', 'Import');
  await isPublished('mail.yaml', 'host: db-7.example', 'mails', 'copy');
}

async function restore({ click }) {
  await server.publish('gone.txt', 'kept');
  await server.ask('DELETE', '/v3/admin/cs/config', { namespaceId: 'public', groupName: GROUP, dataId: 'gone.txt' });
  await click('link', 'Configs');
  await click('button', 'More actions');
  await click('menuitem', 'Deleted configs');
  await click('link', 'gone.txt');
  await click('button', /^Restore version from /);
  await click('button', 'Restore');
  await isPublished('gone.txt', 'kept');
}

async function whoChangedWhat({ page, click, press, type }) {
  await server.publish('other-9', 'size: 99');
  await click('link', 'Activity');
  await click('searchbox', 'Name, address or reason');
  await type('other-9');
  await press('Tab');
  await page.getByRole('row').filter({ hasText: 'other-10' }).waitFor({ state: 'detached' });
  await click('button', 'Show diff');
  await page.getByRole('dialog').getByText('size: 99').waitFor();
}

async function lastNight({ page, click }) {
  await server.publish('other-8', 'size: 88');
  await click('link', 'Activity');
  await click('radio', 'Last 24 hours');
  await click('button', 'Show diff', page.getByRole('row').filter({ hasText: 'other-8' }));
  await page.getByRole('dialog').getByText('size: 88').waitFor();
}

async function addNode({ page, click }) {
  await click('link', 'Administration');
  await page.getByText(/RNACOS_RAFT_NODE_ID=2 RNACOS_RAFT_JOIN_ADDR=/).waitFor();
}

async function health({ page, click }) {
  await click('link', 'Administration');
  await page.getByText('The node is reachable.').waitFor();
}

async function backUp({ page, click }) {
  await click('link', 'Backups');
  const [saved] = await Promise.all([page.waitForEvent('download'), click('button', 'Download a backup')]);
  assert.match(saved.suggestedFilename(), /\.backup$/);
}

/** Somebody else publishes while this one writes. */
async function publishTogether(hand) {
  await hand.open('other-4');
  await edit(hand, 'other-4', '1');
  await server.publish('other-4', 'size: 5');
  await hand.click('button', 'Review and publish…');
  await hand.click('button', 'Publish to public');
  await hand.click('button', 'Use my changes');
  await hand.click('button', 'Publish to public');
  await isPublished('other-4', 'size: 41');
}

async function requireLogins({ page, dialog, click }) {
  await click('link', 'Enable authentication…');
  await click('button', 'Enable authentication…');
  // Those of this test do.
  await dialog.waitFor();
  if (await dialog.getByLabel('Also reject the clients on this list').count())
    await click('checkbox', 'Also reject the clients on this list');
  await click('button', 'Enable authentication');
  await page.getByText('Client authentication is enabled.').waitFor();
}

/** The same hand for another user, on the first page after a login. Its clicks count, too. */
async function as(hand, user) {
  const { page } = hand;
  await page.context().clearCookies();
  const answer = await page.request.post(`${server.address}/v3/auth/user/login`, {
    headers: { 'X-Rnacos-Console': '1' },
    form: { username: user, password: PASSWORD },
  });
  assert.equal(answer.status(), 200, await answer.text());
  await page.goto('about:blank');
  await page.goto(`${server.address}/nacos/#/`);
  await page.getByRole('heading', { level: 1 }).waitFor();
  return hand;
}

/** A namespace in which one other must approve, with an author, a colleague, and somebody on call. Made by the first task that needs it. */
let guarded;
const guard = () =>
  (guarded ??= (async () => {
    await server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'prod', namespaceName: 'Production' });
    for (const name of ['pay.yaml', 'cart.yaml', 'stock.yaml'])
      await server.publish(name, 'size: 1', { namespaceId: 'prod', type: 'yaml' });
    for (const user of ['author', 'colleague', 'oncall']) await server.addUser(user, 'prod:*:*');
    for (const user of ['nacos', 'oncall']) await server.allowEmergencies(user);
    await server.guard('prod');
  })());

/** The last change was a mistake, and nobody is there to approve the way back. */
async function rollBackAtNight(hand) {
  await guard();
  await server.publish('pay.yaml', 'size: mistaken', { namespaceId: 'prod', type: 'yaml', emergencyReason: 'a sale' });
  const { page, click, type } = await as(hand, 'oncall');
  await click('button', 'Roll back…', page.getByRole('row').filter({ hasText: 'pay.yaml' }).first());
  await click('button', 'Emergency publish…');
  await type('payments fail');
  await click('button', 'Publish now');
  await isPublished('pay.yaml', 'size: 1', GROUP, 'prod');
}

/** The clicks of both people count. */
async function proposeAndApprove(hand) {
  await guard();
  const author = await as(hand, 'author');
  await author.open('cart.yaml');
  await author.page.locator('.cm-content:focus').waitFor();
  await author.press('Control+End');
  await author.type('0');
  await author.click('button', 'Review and propose…');
  await author.click('button', 'Propose…');
  await author.type('a larger cart');
  await author.click('button', 'Propose');
  await author.page.getByRole('heading', { name: 'a larger cart' }).waitFor();
  const { page, click } = await as(hand, 'colleague');
  await click('link', 'a larger cart');
  await page.locator('.cm-merge-b').getByText('size: 10').waitFor();
  await click('button', 'Approve');
  await click('checkbox', 'Also publish now');
  await click('button', 'Approve and publish');
  await isPublished('cart.yaml', 'size: 10', GROUP, 'prod');
}

async function findWaiting(hand) {
  await guard();
  const changes = [{ namespaceId: 'prod', groupName: GROUP, dataId: 'stock.yaml', type: 'yaml', content: 'size: 2' }];
  const headers = { accessToken: server.token, 'Content-Type': 'application/json' };
  const response = await fetch(`${server.address}/v3/console/rnacos/releases`, {
    method: 'POST',
    headers,
    body: JSON.stringify({ reason: 'more stock', propose: true, changes }),
  });
  assert.equal(response.status, 200, await response.text());
  const { page, click } = await as(hand, 'colleague');
  await click('link', 'more stock');
  await page.locator('.cm-merge-b').getByText('size: 2').waitFor();
}

const PHONE = { viewport: { width: 390, height: 780 } };

/** `limit`: clicks when the tasks were counted first, or fewer, plus one for an action under “More actions”. Those that publish a change include a look at it. */
export const tasks = [
  { name: 'Publish a change to a config, and roll it back', limit: 8, work: publishAndRollBack },
  { name: 'Find which config of all namespaces holds a value', limit: 2, work: findValue },
  { name: 'Take a machine out of the traffic of its five services', limit: 3, work: takeOut },
  { name: 'Bring the machine online', limit: 1, work: putBack },
  { name: 'Let a team of three users read one group of configs', limit: 8, work: allowTeam },
  { name: 'Find out why a client has an old version of a config', limit: 3, work: explainOld },
  { name: 'Publish a change after a look at the difference', limit: 5, work: review },
  { name: 'Roll a config back', limit: 5, work: rollBack },
  { name: 'Run a gray release on one machine, then release to all clients', limit: 5, work: tryOut },
  { name: 'Copy two configs to another namespace', limit: 8, work: copy },
  { name: 'Find out why an instance fails', limit: 1, work: explainFailing },
  { name: 'Revoke a role', limit: 3, work: revoke },
  { name: 'Reset a password', limit: 3, work: resetPassword },
  { name: 'Import a zip file', limit: 5, work: importFile },
  { name: 'Export the configs of a namespace', limit: 4, work: exportAll },
  { name: 'Restore a deleted config', limit: 6, work: restore },
  { name: 'See who changed a config, and what', limit: 3, work: whoChangedWhat },
  { name: 'See who changed what last night', limit: 3, work: lastNight },
  { name: 'See how to add a node', limit: 1, work: addNode },
  { name: 'See the health of the cluster', limit: 1, work: health },
  { name: 'Back up', limit: 2, work: backUp },
  { name: 'Publish while somebody else does', limit: 7, work: publishTogether },
  { name: 'Roll a config back on a phone', limit: 5, work: rollBack, options: PHONE },
  ...aiTasks,
  { name: 'Roll back under a rule at night', limit: 4, work: rollBackAtNight },
  { name: 'Propose and approve', limit: 8, work: proposeAndApprove },
  { name: 'Find what waits for me', limit: 1, work: findWaiting },
  { name: 'Enable authentication', limit: 4, work: requireLogins },
];
