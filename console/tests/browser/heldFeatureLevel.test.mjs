// What the console does differently while the previous feature level is held.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, setUp, visit } from './server.mjs';

const at = setUp({ settings: { RNACOS_FEATURE_LEVEL_MAX: '9' } });

test('the changes of a proposal are published in an emergency', async () => {
  await at.server.allowEmergencies('nacos');
  await at.server.addUser('olga');
  await at.server.guard('public', [{ groupName: '', dataId: '', approvals: 1, approverRole: 'role-olga' }]);
  const changes = [{ namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'pool.txt', content: 'pool: 9' }];
  const { id } = await at.server.askJson('/v3/console/rnacos/proposals', { reason: 'more', changes });

  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.getByRole('button', { name: 'Emergency publish…' }).click();
  await page.getByLabel('Reason for skipping approval').fill('night');
  await confirm(page, 'Publish now');
  await page.getByText('Published in an emergency by nacos').waitFor();
  assert.equal(await at.server.read('pool.txt'), 'pool: 9');
  assert.deepEqual(wrong, []);
});
