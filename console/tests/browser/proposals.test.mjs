// Proposals: a change that others look at before it is published.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PASSWORD, configPage, confirm, go, isAccessible, login, openPage, review, setUp, shoot, typeAtEnd, until, visit } from './server.mjs';

const at = setUp();

test('a proposal has what somebody else has published while it was written', async () => {
  const publish = (content, desc) => at.server.publish('rates.yaml', content, { type: 'yaml', desc });
  await publish('a: 1\nb: 1\nc: 1', 'old');
  const { page, wrong } = await visit(at, configPage('rates.yaml'));
  await typeAtEnd(page, 'rates.yaml', '1');
  await review(page);
  await publish('a: 7\nb: 1\nc: 1', 'new');
  await page.getByRole('button', { name: 'Propose, or publish later…' }).click();
  await page.getByText('Both changes were put together.').waitFor();
  assert.match(await page.locator('.cm-merge-b').innerText(), /a: 7[^]*c: 11/);
  await page.getByRole('button', { name: 'Propose, or publish later…' }).click();
  // Somebody is quicker once more, while the reason is typed.
  await page.getByRole('dialog').getByLabel('Why').fill('for the sale');
  const day = new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10);
  await page.getByRole('dialog').getByLabel('Publish at').first().fill(day);
  await page.getByRole('dialog').getByLabel('Publish at: time').fill('0930');
  await publish('a: 8\nb: 1\nc: 1', 'new');
  await page.getByRole('dialog').getByRole('button', { name: 'Propose' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await until('the newest text is there', async () => /a: 8[^]*c: 11/.test(await page.locator('.cm-merge-b').innerText()));
  await page.getByRole('button', { name: 'Propose, or publish later…' }).click();
  assert.equal(await page.getByRole('dialog').getByLabel('Why').inputValue(), 'for the sale');
  assert.equal(await page.getByRole('dialog').getByLabel('Publish at: time').inputValue(), '09:30');
  await page.getByRole('dialog').getByLabel('Publish at').first().fill('');
  await page.getByRole('dialog').getByLabel('Publish at: time').fill('');
  await confirm(page, 'Propose');
  await page.getByRole('heading', { name: 'for the sale', level: 1 }).waitFor();
  await shoot(page, 'proposal');
  await page.getByRole('button', { name: 'Publish…' }).click();
  await confirm(page, 'Publish');
  await until('it is published', async () => (await at.server.read('rates.yaml')) === 'a: 8\nb: 1\nc: 11');
  const { desc } = await at.server.ask('GET', '/v3/admin/cs/config', { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'rates.yaml' });
  assert.equal(desc, 'new');
  assert.deepEqual(wrong, []);
});

test('where a rule asks for it, a colleague approves a change before it is published', async () => {
  await at.server.publish('guarded.yaml', 'size: 1', { type: 'yaml' });
  await at.server.ask('POST', '/v3/auth/user', { username: 'mei', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { role: 'writers', username: 'mei' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'writers', resource: 'public:*:*', action: 'rw' });
  await at.server.ask('PUT', '/v3/console/rnacos/approvals', { namespaceId: 'public', rules: JSON.stringify([{ groupName: '', dataId: 'guarded*', approvals: 1 }]) });
  const mei = await openPage(at.browser, at.server.address);
  await mei.page.goto(`${at.server.address}/nacos/`);
  await login(mei.page, 'mei');
  await go(mei.page, configPage('guarded.yaml'));
  await typeAtEnd(mei.page, 'guarded.yaml', '0');
  await mei.page.getByRole('button', { name: 'Review and propose…' }).click();
  await mei.page.getByRole('button', { name: 'Propose…' }).click();
  await mei.page.getByRole('dialog').getByLabel('Why').fill('more room');
  await confirm(mei.page, 'Propose');
  await mei.page.getByText('0 of 1 approvals').first().waitFor();
  assert.equal(await mei.page.getByRole('button', { name: 'Approve' }).count(), 0);

  const { page, wrong } = await visit(at, 'proposals');
  await page.getByRole('link', { name: 'more room' }).click();
  // The button is disabled until the texts are loaded, and then changes its colours gradually.
  const approve = page.getByRole('button', { name: 'Approve', disabled: false });
  await approve.evaluate(button => Promise.allSettled(button.getAnimations().map(one => one.finished)));
  await isAccessible(page);
  await shoot(page, 'approval');
  await page.getByRole('button', { name: 'Approve' }).click();
  await confirm(page, 'Approve');
  await page.getByRole('button', { name: 'Publish…' }).click();
  await confirm(page, 'Publish');
  await until('it is published', async () => (await at.server.read('guarded.yaml')) === 'size: 10');
  assert.deepEqual([...wrong, ...mei.wrong], []);
});

const PROPOSALS = '/v3/console/rnacos/proposals';

const known = async id => (await at.server.ask('GET', PROPOSALS)).find(one => one.id === id);

/** Makes a user who may write every config. Returns the `proposer` of this user. */
async function author(username) {
  await at.server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { role: `role-${username}`, username });
  await at.server.ask('POST', '/v3/auth/permission', { role: `role-${username}`, resource: '*:*:*', action: 'rw' });
  const { accessToken } = JSON.parse((await at.server.call('POST', '/nacos/v1/auth/login', { username, password: PASSWORD })).text);
  return proposer(accessToken);
}

/** A function that opens or revises a proposal with this token, and returns its number. */
function proposer(accessToken) {
  return async proposal => {
    const response = await fetch(`${at.server.address}${PROPOSALS}`, { method: 'POST', headers: { accessToken, 'Content-Type': 'application/json' }, body: JSON.stringify(proposal) });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text).data.id;
  };
}

test('an approver decides on the revision that was shown, although the author revises meanwhile', async () => {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'guarded-pool.yaml', type: 'yaml' };
  await at.server.ask('PUT', '/v3/console/rnacos/approvals', { namespaceId: 'public', rules: JSON.stringify([{ groupName: '', dataId: 'guarded*', approvals: 1 }]) });
  const propose = await author('rita');
  const id = await propose({ reason: 'first', changes: [{ ...name, content: 'pool: 20' }] });
  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.locator('.cm-merge-b').getByText('pool: 20').waitFor();
  await page.getByRole('button', { name: 'Approve' }).click();
  await propose({ id, revision: (await known(id)).revision, reason: 'second', changes: [{ ...name, content: 'db: elsewhere' }] });
  // The page learns of the new revision while the dialog is open.
  await page.locator('h1', { hasText: 'second' }).waitFor();
  const answered = page.waitForResponse(response => response.request().method() === 'PUT');
  await page.getByRole('dialog').getByRole('button', { name: 'Approve' }).click();
  await answered;
  assert.deepEqual((await known(id)).approvals, []);
  await page.getByRole('dialog').getByText('the proposal was changed meanwhile').waitFor();
  await confirm(page, 'Cancel');
  assert.ok(await page.getByRole('button', { name: 'Approve' }).isDisabled());
  await page.getByRole('button', { name: 'Show the new revision' }).click();
  await page.locator('.cm-merge-b').getByText('db: elsewhere').waitFor();
  await page.getByRole('button', { name: 'Approve' }).click();
  await confirm(page, 'Approve');
  assert.deepEqual((await known(id)).approvals, ['nacos']);

  // An own revision is shown without a question.
  await page.getByRole('button', { name: 'Edit…' }).click();
  await typeAtEnd(page, name.dataId, '2');
  await confirm(page, 'Propose');
  await page.locator('.cm-merge-b').getByText('db: elsewhere2').waitFor();
  assert.deepEqual(wrong, []);
});

test('a proposal shows the rule of a variant, attributes, hidden characters and the rules that it drops', async () => {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'shown.txt', type: 'text' };
  await at.server.publish(name.dataId, 'a', { type: 'text', desc: 'old' });
  const propose = await author('omar');
  const variant = { ...name, dataId: 'tried.txt', content: 'b', grayName: 'beta', grayType: 'beta', grayRuleExp: '10.0.0.7' };
  const id = await propose({ reason: 'all of it', changes: [{ ...name, content: 'a\u202eb\u2060c\u{e0041}\rd', desc: 'new\u200b' }, variant] });
  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.getByText('desc: "old" → "new<U+200B>"').waitFor();
  await page.getByText('grayRuleExp: "" → "10.0.0.7"').waitFor();
  await page.locator('.cm-merge-b').getByText('a<U+202E>b<U+2060>c<U+E0041><U+000D>').waitFor();
  await isAccessible(page);
  await shoot(page, 'proposal-attributes');

  await at.server.ask('PUT', '/v3/console/rnacos/approvals', { namespaceId: 'public', rules: JSON.stringify([{ groupName: '', dataId: 'guarded*', approvals: 1 }]) });
  const dropping = await proposer(at.server.token)({ reason: 'no rules', rules: { namespaceId: 'public', rules: [] } });
  await go(page, `proposals/${dropping}`);
  await page.getByRole('region', { name: 'Rules before' }).getByText('*/guarded*').waitFor();
  await page.getByRole('region', { name: 'Proposed rules' }).getByText('No change needs an approval any more.').waitFor();
  assert.deepEqual(wrong, []);
});
