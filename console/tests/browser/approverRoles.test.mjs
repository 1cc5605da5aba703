// Approval rules that name a role, what rules exempt, and the publishes that they reject.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { approveAndPublish, confirm, go, setUp, visit } from './server.mjs';
import { looksGood } from './visualChecks.mjs';

const at = setUp();

const CHINESE_DARK = { locale: 'zh-CN', colorScheme: 'dark' };
const REVIEWED = [{ groupName: '', dataId: '', approvals: 1, approverRole: 'reviewers' }];

const create = id => at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: id, namespaceName: id });
const rulesOf = async namespaceId =>
  (await at.server.ask('GET', '/v3/console/rnacos/approvals', { namespaceId })).rules;

let created;
/** Two users with write access everywhere. Only rita is a reviewer. */
const users = () =>
  (created ??= (async () => {
    for (const name of ['rita', 'app']) await at.server.addUser(name);
    await at.server.ask('POST', '/v3/auth/role', { role: 'reviewers', username: 'rita' });
  })());

test('the editor leads to an approver role, keeps it, and treats its removal as relaxing the rule', async () => {
  await users();
  await create('prod');
  const { page, wrong } = await visit(at, 'namespaces/id/prod');
  const dialog = page.getByRole('dialog');
  const hint = /^Without an approver role, every user with write access can approve/;
  await page.getByRole('button', { name: 'Add rule…' }).click();
  await dialog.getByText(hint).waitFor();
  await dialog.getByText(/^Service mappings that Dubbo writes: mapping\//).waitFor();
  await dialog.getByText(/^Metadata that Dubbo writes: dubbo\//).waitFor();
  await dialog.getByText('Prompts and skills: prompt/*, skill/*').waitFor();
  await looksGood(page, 'rule-without-role');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog
    .getByRole('alert')
    .getByText(/must name its approver role/)
    .waitFor();
  await dialog.getByLabel('Approver role').fill('*');
  await confirm(page, 'Save');
  await page.getByText(hint).waitFor();

  await page.getByRole('button', { name: 'Edit rule…' }).click();
  await dialog.getByLabel('Approver role').fill('nobody');
  await dialog.getByText(/^Not enough approvers\. Users with the role nobody/).waitFor();
  await dialog.getByLabel('Approver role').fill('reviewers');
  await dialog.getByText('Eligible approvers (1): rita').waitFor();
  assert.equal(await dialog.getByText(hint).count(), 0);
  await confirm(page, 'Save');
  assert.deepEqual(await rulesOf('prod'), REVIEWED);
  await page.getByText('All configs: 1 approval from the role reviewers').waitFor();
  await looksGood(page, 'namespace-with-role');

  await page.getByRole('button', { name: 'Require approval for the AI registry too' }).click();
  await confirm(page, 'Save');
  assert.deepEqual([...new Set((await rulesOf('prod')).map(rule => rule.approverRole))], ['reviewers']);

  await page.getByRole('button', { name: 'Edit rule…' }).click();
  await dialog.getByLabel('Approver role').first().fill('*');
  await dialog.getByRole('button', { name: 'Relax rule…' }).click();
  await confirm(page, 'Propose');
  const ruleFor = title => page.getByRole('region', { name: title }).getByText('All configs').innerText();
  assert.equal(await ruleFor('Previous rules'), 'All configs: 1 approval from the role reviewers');
  assert.equal(await ruleFor('Proposed rules'), 'All configs: 1 approval');

  const chinese = await visit(at, 'namespaces/id/prod', CHINESE_DARK);
  await chinese.page.getByRole('button', { name: '修改规则…' }).click();
  await chinese.page.getByRole('dialog').getByText('Dubbo 写入的元数据').waitFor();
  await looksGood(chinese.page, 'rule-with-role-zh');
  assert.deepEqual([...wrong, ...chinese.wrong], []);
});

test('only a user with the approver role is asked to approve', async () => {
  await users();
  await create('shop');
  await at.server.guard('shop', REVIEWED);
  const change = { namespaceId: 'shop', groupName: 'DEFAULT_GROUP', dataId: 'a.txt', content: 'new', md5: '' };
  const { proposal } = await at.server.askJson('/v3/console/rnacos/releases', { propose: true, changes: [change] });

  const author = await visit(at, `proposals/${proposal}`);
  await author.page.getByText('Can approve: rita', { exact: true }).waitFor();
  const application = await visit(at, `proposals/${proposal}`, { user: 'app' });
  await application.page.getByText('Approvals must come from the role reviewers.').waitFor();
  assert.equal(await application.page.getByRole('button', { name: 'Approve', exact: true }).count(), 0);
  await looksGood(application.page, 'proposal-with-role');
  await go(application.page, '');
  await application.page.getByRole('heading', { name: 'Welcome to rnacos', level: 1 }).waitFor();
  assert.equal(await application.page.getByText(/needs? your attention/).count(), 0);

  const reviewer = await visit(at, '', { user: 'rita' });
  await reviewer.page
    .getByRole('status')
    .filter({ hasText: 'needs your attention' })
    .getByRole('link', { name: 'a.txt' })
    .click();
  await approveAndPublish(reviewer.page);
  assert.equal(await at.server.read('a.txt', 'DEFAULT_GROUP', 'shop'), 'new');
  assert.deepEqual([...author.wrong, ...application.wrong, ...reviewer.wrong], []);
});

test('a publish that a rule rejects is listed apart from the clients without a login', async () => {
  await create('guarded');
  await at.server.guard('guarded');
  const config = { tenant: 'guarded', group: 'DEFAULT_GROUP', dataId: 'rules.json', content: '[]' };
  assert.equal((await at.server.call('POST', '/nacos/v1/cs/configs', config)).status, 403);

  const { page, wrong } = await visit(at, 'access/refused');
  const rejected = page.getByRole('table', { name: 'Publishes rejected by an approval rule' });
  await rejected.getByRole('row', { name: /127\.0\.0\.1.*rules\.json/ }).waitFor();
  assert.equal(
    await page
      .getByRole('table', { name: 'Client authentication' })
      .getByText(/approv/)
      .count(),
    0,
  );
  await looksGood(page, 'rejected-publishes');

  const chinese = await visit(at, 'access/refused', CHINESE_DARK);
  const row = chinese.page
    .getByRole('table', { name: '被审批规则拒绝的发布' })
    .getByRole('row', { name: /rules\.json/ });
  assert.match(await row.innerText(), /审批/);
  await looksGood(chinese.page, 'rejected-publishes-zh');
  assert.deepEqual([...wrong, ...chinese.wrong], []);
});
