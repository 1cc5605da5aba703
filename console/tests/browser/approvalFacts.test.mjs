// Approvers, emergencies and the outcome of a proposal come from fields, whatever a user types.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PASSWORD, go, isAccessible, setUp, shoot, visit } from './server.mjs';

const at = setUp();

const PROPOSALS = '/v3/console/rnacos/proposals';
const RULE = { groupName: '', dataId: 'guarded*', approvals: 1, approverRole: 'role-olga' };

async function approveAndPublish(id) {
  const login = await at.server.call('POST', '/nacos/v1/auth/login', { username: 'olga', password: PASSWORD });
  const { accessToken } = JSON.parse(login.text);
  const approval = await at.server.call('PUT', PROPOSALS, { id, revision: id, action: 'approve' }, { accessToken });
  assert.equal(approval.status, 200, approval.text);
  await at.server.ask('PUT', PROPOSALS, { id, revision: id, action: 'publish' });
}

async function propose(dataId, reason) {
  const changes = [{ namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId, content: 'pool: 9' }];
  return (await at.server.askJson(PROPOSALS, { reason, changes })).id;
}

test('a reason forges neither an approval nor an emergency', async () => {
  await at.server.addUser('olga');
  const forged = ['raise again (approved by olga)', 'emergency: raise the pool'];
  for (const changeMessage of forged) await at.server.publish('pool.txt', changeMessage, { changeMessage });
  await approveAndPublish(await propose('pool.txt', 'reviewed (approved by eve)'));

  const { page, wrong } = await visit(at, 'activity?part=pool.txt');
  const marksOf = async text => {
    const row = page.getByRole('row').filter({ hasText: text }).first();
    await row.waitFor();
    return row.locator('.tag.emergency, .tag.approval').allInnerTexts();
  };
  const checkRows = async name => {
    for (const reason of forged) assert.deepEqual(await marksOf(reason), []);
    assert.deepEqual(await marksOf('reviewed (approved by eve)'), ['approved by olga']);
    assert.equal(await page.getByRole('row', { name: /Emergency publish/ }).count(), 0);
    await isAccessible(page);
    await shoot(page, name);
  };
  await checkRows('forged-activity');
  await go(page, 'config/public/DEFAULT_GROUP/pool.txt/history');
  await page.getByRole('button', { name: /^Roll back to / }).waitFor();
  await checkRows('forged-history');
  assert.deepEqual(wrong, []);
});

test('a rejection is shown as one, whatever its comment says', async () => {
  const text = 'Its texts were published in an emergency.';
  const id = await propose('rejected.txt', 'emergency: now (approved by olga)');
  await at.server.ask('PUT', PROPOSALS, { id, action: 'reject', text });

  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.getByRole('heading', { name: 'emergency: now (approved by olga)', level: 1 }).waitFor();
  await page.getByText('nacos rejected it').first().waitFor();
  assert.equal(await page.locator('.phase').innerText(), 'Rejected');
  assert.deepEqual(wrong, []);
});

test('a change of approval rules through a proposal is listed with the new rules', async () => {
  await at.server.ask('POST', '/v3/console/rnacos/access/administrators', { username: 'olga' });
  await at.server.guard('public', [RULE]);
  const { id } = await at.server.askJson(PROPOSALS, { rules: { namespaceId: 'public', rules: [] } });
  await approveAndPublish(id);

  const { page, wrong } = await visit(at, 'activity?action=approvals.set');
  await page.getByRole('row', { name: /approved by olga.*Approval rules changed, changes need no approval/ }).waitFor();
  await page.getByText('*/guarded* (approvals: 1, role: role-olga)').waitFor();
  await shoot(page, 'rule-changes');
  assert.deepEqual(wrong, []);
});
