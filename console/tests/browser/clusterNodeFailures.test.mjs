// Three nodes, of which some die while the page is open.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CLUSTER, confirm, go, isAccessible, makeNode, publish, setUp, shoot, until, visit } from './server.mjs';

const at = setUp({ nodes: 3 });

const members = async () => at.server.ask('GET', '/v3/console/rnacos/members');
const leader = async () => (await members()).find(one => one.role === 'leader')?.id;
const allAnswer = page => page.getByText(`All ${at.nodes.length} nodes are reachable.`).waitFor({ timeout: 30_000 });

/** Gives a node the lead, so that a test knows which of them it takes away. */
const lead = async id => {
  if ((await leader()) !== id) await at.server.ask('POST', '/v3/console/rnacos/leader', { node: id });
  await until(`node ${id} leads`, async () => (await leader()) === id);
};

test('leadership is transferred', async () => {
  await lead(1);
  const { page, wrong } = await visit(at, 'cluster');
  await allAnswer(page);
  const row = page.getByRole('row').filter({ hasText: at.nodes[1].address.slice(7) });
  await row.getByRole('button', { name: 'Transfer leadership…' }).click();
  await confirm(page, 'Transfer leadership');
  await row.getByText('Leader', { exact: true }).waitFor();
  assert.equal(await leader(), 2);
  await isAccessible(page);
  await shoot(page, 'cluster');
  await page.getByText('The cluster tolerates 1 more node failure.').waitFor();
  await page.route('**/v3/console/rnacos/members*', async route => {
    const json = await (await route.fetch()).json();
    json.data[0].replicaState = 'lagging';
    json.data[2].replicaState = 'isolated';
    await route.fulfill({ json });
  });
  await page.reload();
  await page.getByRole('row', { name: /^Node 1 .*Lagging/ }).waitFor();
  await page.getByRole('row', { name: /^Node 3 .*Isolated/ }).waitFor();
  await page.getByText('One more node failure stops all writes.').waitFor();
  await page.context().close();
  assert.deepEqual(wrong, []);
});

test('a peer failure is reported, and the console works while a quorum remains', async () => {
  const dead = at.nodes[2];
  await lead(3);
  // A service fails too. A config with a similar name has changed, but the service is not known to use it.
  await at.server.register('payment-callback', '10.9.0.9');
  await at.server.publish('payment.yaml', '{}');
  const { page, wrong } = await visit(at, '');
  await page.getByRole('heading', { name: 'No service problems reported' }).waitFor();
  await at.server.register('payment', '10.9.0.1', { healthy: false });
  await dead.end('SIGKILL');
  const node = page.getByRole('article', { name: 'Node 3 is not responding' });
  const service = page.getByRole('article', { name: 'payment has no healthy instances' });
  await node.getByText('One more node failure stops all writes.').waitFor();
  await page.reload();
  await service.getByText('It is unknown whether payment uses them.').waitFor();
  await page.getByRole('heading', { name: '2 problems need attention' }).waitFor();
  assert.match(await node.innerText(), /unreachable since/);
  assert.doesNotMatch(await node.innerText(), /payment/);
  assert.match(await service.innerText(), /Unhealthy since/);
  assert.doesNotMatch(await service.innerText(), /payment\.yaml|Roll back/);
  await page.locator('.tile.is-warn', { hasText: '1 unavailable' }).waitFor();
  await isAccessible(page);
  await shoot(page, 'node-dead');
  await node.getByRole('link', { name: 'Open cluster' }).click();
  await page.getByText('2 of 3 nodes are reachable.').waitFor();
  await page.getByText('One more node failure stops all writes.').waitFor();
  await page.getByRole('row', { name: /\(gRPC\).*not responding.*unreachable since/ }).waitFor();
  await page
    .getByRole('row')
    .filter({ hasText: at.nodes[1].address.slice(7) })
    .getByRole('button', { name: 'Remove…' })
    .click();
  await lead(1);
  const removal = page.getByRole('dialog').getByRole('button', { name: 'Remove node 2' });
  await removal.click();
  await page.getByRole('dialog').getByText('The node was not removed.').waitFor();
  assert.equal(await removal.count(), 0);
  assert.equal((await members()).length, 3);
  await confirm(page, 'Close');

  // The leader was killed; the two others have chosen another one, and take writes.
  await go(page, 'configs');
  await page.getByRole('button', { name: 'New config' }).first().click();
  await page.getByRole('dialog').getByLabel('Data ID').fill('written.txt');
  await page.getByRole('dialog').getByLabel('Type').selectOption('text');
  await page.getByRole('button', { name: 'Continue' }).click();
  await page.getByLabel('Content of written.txt').click();
  await page.keyboard.type('by two of three');
  await publish(page);
  await page.getByText('Published to public.').waitFor();
  assert.equal(await at.nodes[1].read('written.txt'), 'by two of three');

  await at.server.call('DELETE', '/nacos/v1/ns/instance', {
    serviceName: 'payment',
    ip: '10.9.0.1',
    port: 80,
    ephemeral: false,
  });
  await go(page, '');
  await page.getByRole('button', { name: 'Dismiss payment' }).click();
  await go(page, 'clients');
  await page.getByText('Clients of node 3 are not listed because it did not respond.').waitFor();
  await go(page, 'activity');
  await page.getByRole('row', { name: /Node 3.*Unreachable from node 1/ }).waitFor();
  await until(
    'the silence is long enough to be kept',
    async () => Date.now() - (await members())[2].silences.at(-1).fromMs > 5_000,
  );
  await dead.start();
  await go(page, 'cluster');
  await allAnswer(page);
  await until('the silence has ended', async () => (await members())[2].silences.at(-1).toMs);
  await go(page, 'activity?kind=administration');
  await page.getByRole('row', { name: /Node 3.*Reachable again/ }).waitFor();
  await until(
    'node 3 has what was written without it',
    async () => (await dead.read('written.txt')) === 'by two of three',
  );
  assert.deepEqual(wrong, []);
});

test('quorum loss blocks publishing, and the draft is published after recovery', async () => {
  await at.server.publish('majority.txt', 'before');
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/majority.txt');
  await page.getByLabel('Content of majority.txt').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type(' and after');
  await Promise.all([at.nodes[1].end('SIGKILL'), at.nodes[2].end('SIGKILL')]);
  await publish(page);
  await page.getByText('Your draft is kept.').waitFor({ timeout: 20_000 });
  await shoot(page, 'no-majority');
  const overview = await visit(at, '');
  await overview.page.getByRole('heading', { name: 'No leader: writes are rejected' }).waitFor();
  await overview.page
    .getByRole('article', { name: 'Node 1 is isolated' })
    .getByText('The cluster has no quorum')
    .waitFor({ timeout: 30_000 });
  await isAccessible(overview.page);
  await shoot(overview.page, 'no-leader');
  await go(overview.page, 'backups');
  await overview.page.getByLabel('Allow an outdated backup if this node has no quorum').check();
  await overview.page.getByRole('button', { name: 'Download a backup' }).click();
  await overview.page.getByText('Completed with a warning.').waitFor();
  await go(overview.page, '');
  await Promise.all([at.nodes[1].start(), at.nodes[2].start()]);
  await until('writes are taken', () =>
    at.server.publish('other.txt', 'x').then(
      () => true,
      () => false,
    ),
  );
  await publish(page);
  await page.getByText('Published to public.').waitFor();
  assert.equal(await at.server.read('majority.txt'), 'before and after');
  await overview.page.getByRole('heading', { name: 'No service problems reported' }).waitFor();
  assert.deepEqual([...wrong, ...overview.wrong], []);
});

test('a restart of the serving node is reported, and input is preserved', async () => {
  await at.server.publish('own.txt', 'before');
  const { page, wrong } = await visit(at, 'config/public/DEFAULT_GROUP/own.txt');
  const other = await visit(at, 'namespaces');
  await page.getByLabel('Content of own.txt').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type(' and after');
  await page.getByLabel('Reason for change').fill('the node was away');
  await other.page.getByRole('button', { name: 'New namespace' }).click();
  const dialog = other.page.getByRole('dialog');
  await dialog.getByLabel('Name', { exact: true }).fill('Typed before');

  await at.server.end('SIGKILL');
  const silent = 'Node 1 is not responding.';
  await page.getByText(silent).waitFor({ timeout: 30_000 });
  await publish(page);
  await page.getByText('Your draft is kept.').waitFor();
  await shoot(page, 'own-node-dead');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await dialog.getByRole('alert').waitFor();

  await at.server.start();
  await page.getByText(silent).waitFor({ state: 'detached', timeout: 30_000 });
  assert.equal(await page.getByLabel('Reason for change').inputValue(), 'the node was away');
  await publish(page);
  await page.getByText('Published to public.').waitFor();
  assert.equal(await at.server.read('own.txt'), 'before and after');
  await other.page.getByText(silent).waitFor({ state: 'detached', timeout: 30_000 });
  await confirm(other.page, 'Create');
  await other.page.getByRole('link', { name: 'Typed before' }).waitFor();
  assert.deepEqual([...wrong, ...other.wrong], []);
});

test('a node joins as the page says, and is removed', async () => {
  const { page, wrong } = await visit(at, 'cluster');
  await allAnswer(page);
  const command = await page.locator('pre').filter({ hasText: 'RNACOS_RAFT_JOIN_ADDR' }).innerText();
  const settings = Object.fromEntries(
    [...command.matchAll(/(RNACOS_RAFT\w+)=(\S+)/g)].map(found => [found[1], found[2]]),
  );
  assert.deepEqual(Object.keys(settings), ['RNACOS_RAFT_NODE_ID', 'RNACOS_RAFT_JOIN_ADDR']);
  assert.match(command, /RNACOS_CLUSTER_TOKEN=…/);
  const fourth = await makeNode(at.folder, { ...settings, ...CLUSTER });
  at.nodes.push(fourth);
  await fourth.start();
  await allAnswer(page);
  assert.deepEqual((await members()).map(one => one.id).sort(), [1, 2, 3, 4]);

  const row = page.getByRole('row').filter({ hasText: fourth.address.slice(7) });
  await row.getByRole('button', { name: 'Remove…' }).click();
  await confirm(page, 'Remove node 4');
  await row.waitFor({ state: 'detached' });
  assert.deepEqual((await members()).map(one => one.id).sort(), [1, 2, 3]);
  assert.deepEqual(wrong, []);
});
