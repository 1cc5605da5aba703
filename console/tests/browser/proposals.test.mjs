// Proposals: a change that others look at before it is published.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  PASSWORD,
  approveAndPublish,
  configPage,
  confirm,
  fits,
  go,
  goOn,
  isAccessible,
  login,
  openPage,
  review,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';

const at = setUp();

test('a proposal includes concurrently published changes', async () => {
  const publish = (content, desc) => at.server.publish('rates.yaml', content, { type: 'yaml', desc });
  await publish('a: 1\nb: 1\nc: 1', 'old');
  const { page, wrong } = await visit(at, configPage('rates.yaml'));
  await typeAtEnd(page, 'rates.yaml', '1');
  await review(page);
  await publish('a: 7\nb: 1\nc: 1', 'new');
  await page.getByRole('button', { name: 'Propose or schedule…' }).click();
  await page.getByText('The changes were merged.').waitFor();
  assert.match(await page.locator('.cm-merge-b').innerText(), /a: 7[^]*c: 11/);
  await page.getByRole('button', { name: 'Propose or schedule…' }).click();
  // Somebody is quicker once more, while the reason is typed.
  await page.getByRole('dialog').getByLabel('Reason for change').fill('for the sale');
  const day = new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10);
  await page.getByRole('dialog').getByLabel('Publish at').first().fill(day);
  await page.getByRole('dialog').getByLabel('Publish at: time').fill('0930');
  await publish('a: 8\nb: 1\nc: 1', 'new');
  await page.getByRole('dialog').getByRole('button', { name: 'Schedule' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await until('the newest text is there', async () =>
    /a: 8[^]*c: 11/.test(await page.locator('.cm-merge-b').innerText()),
  );
  await page.getByRole('button', { name: 'Propose or schedule…' }).click();
  assert.equal(await page.getByRole('dialog').getByLabel('Reason for change').inputValue(), 'for the sale');
  assert.equal(await page.getByRole('dialog').getByLabel('Publish at: time').inputValue(), '0930');
  await page.getByRole('dialog').getByLabel('Publish at').first().fill('');
  await page.getByRole('dialog').getByLabel('Publish at: time').fill('');
  await confirm(page, 'Propose');
  await page.getByRole('heading', { name: 'for the sale', level: 1 }).waitFor();
  await shoot(page, 'proposal');
  await page.getByRole('button', { name: 'Publish…' }).click();
  await confirm(page, 'Publish');
  await until('it is published', async () => (await at.server.read('rates.yaml')) === 'a: 8\nb: 1\nc: 11');
  const { desc } = await at.server.ask('GET', '/v3/admin/cs/config', {
    namespaceId: 'public',
    groupName: 'DEFAULT_GROUP',
    dataId: 'rates.yaml',
  });
  assert.equal(desc, 'new');
  assert.deepEqual(wrong, []);
});

test('an approval rule requires approval by another user before publishing', async () => {
  await at.server.publish('guarded.yaml', 'size: 1', { type: 'yaml' });
  await at.server.ask('POST', '/v3/auth/user', { username: 'mei', password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { role: 'writers', username: 'mei' });
  await at.server.ask('POST', '/v3/auth/permission', { role: 'writers', resource: 'public:*:*', action: 'rw' });
  await at.server.ask('PUT', '/v3/console/rnacos/approvals', {
    namespaceId: 'public',
    rules: JSON.stringify([{ groupName: '', dataId: 'guarded*', approvals: 1, approverRole: '*' }]),
  });
  const mei = await openPage(at.browser, at.server.address);
  await mei.page.goto(`${at.server.address}/nacos/`);
  await login(mei.page, 'mei');
  await go(mei.page, configPage('guarded.yaml'));
  await typeAtEnd(mei.page, 'guarded.yaml', '0');
  await mei.page.getByRole('button', { name: 'Review and propose…' }).click();
  await mei.page.getByRole('button', { name: 'Propose…' }).click();
  await mei.page.getByRole('dialog').getByLabel('Reason for change').fill('more room');
  await confirm(mei.page, 'Propose');
  await mei.page.getByText('0 of 1 approvals').first().waitFor();
  await mei.page.getByText('Approvers need write access to everything that this proposal changes in public.').waitFor();
  assert.equal(await mei.page.getByRole('button', { name: 'Approve' }).count(), 0);
  await go(mei.page, 'proposals');
  await mei.page.getByText('Open proposals, including your own, are listed under “Open”.').waitFor();

  const { page, wrong } = await visit(at, 'proposals');
  await page.getByRole('link', { name: 'more room' }).click();
  await page.getByRole('button', { name: 'Approve', disabled: false }).waitFor();
  await isAccessible(page);
  await shoot(page, 'approval');
  await page.getByRole('button', { name: 'Approve' }).click();
  await page.getByRole('dialog').getByText('guarded.yaml public, ').waitFor();
  await confirm(page, 'Approve');
  await page.getByRole('button', { name: 'Publish…' }).click();
  await page.getByRole('dialog').getByText('guarded.yaml public, ').waitFor();
  await confirm(page, 'Publish');
  await until('it is published', async () => (await at.server.read('guarded.yaml')) === 'size: 10');

  // An administrator sees the approvers, without the author and without users who can write only other configs.
  await at.server.addUser('elsewhere', 'public:*:config/other.yaml');
  await at.server.addUser('owner', 'public:*:config/guarded.yaml');
  await go(page, configPage('guarded.yaml'));
  await typeAtEnd(page, 'guarded.yaml', '0');
  await page.getByRole('button', { name: 'Review and propose…' }).click();
  await page.getByRole('button', { name: 'Propose…' }).click();
  await confirm(page, 'Propose');
  await page.getByText('Can approve: mei, owner', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Withdraw…' }).click();
  await confirm(page, 'Withdraw');
  assert.deepEqual([...wrong, ...mei.wrong], []);
});

const PROPOSALS = '/v3/console/rnacos/proposals';

const known = async id => (await at.server.ask('GET', PROPOSALS)).find(one => one.id === id);

/** Makes a user who may write every config. Returns the `proposer` of this user. */
async function author(username) {
  await at.server.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
  await at.server.ask('POST', '/v3/auth/role', { role: `role-${username}`, username });
  await at.server.ask('POST', '/v3/auth/permission', { role: `role-${username}`, resource: '*:*:*', action: 'rw' });
  const { accessToken } = JSON.parse(
    (await at.server.call('POST', '/nacos/v1/auth/login', { username, password: PASSWORD })).text,
  );
  return proposer(accessToken);
}

/** A function that opens or revises a proposal with this token, and returns its number. */
function proposer(accessToken) {
  return async proposal => {
    const response = await fetch(`${at.server.address}${PROPOSALS}`, {
      method: 'POST',
      headers: { accessToken, 'Content-Type': 'application/json' },
      body: JSON.stringify(proposal),
    });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text).data.id;
  };
}

test('an approver decides on the revision that was shown, although the author revises meanwhile', async () => {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'guarded-pool.yaml', type: 'yaml' };
  await at.server.ask('PUT', '/v3/console/rnacos/approvals', {
    namespaceId: 'public',
    rules: JSON.stringify([{ groupName: '', dataId: 'guarded*', approvals: 1, approverRole: '*' }]),
  });
  const propose = await author('rita');
  const id = await propose({ reason: 'first', changes: [{ ...name, content: 'pool: 20' }] });
  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.locator('.cm-merge-b').getByText('pool: 20').waitFor();
  await page.getByRole('button', { name: 'Approve' }).click();
  await propose({
    id,
    revision: (await known(id)).revision,
    reason: 'second',
    changes: [{ ...name, content: 'db: elsewhere' }],
  });
  // The server refuses it, unless the page has learnt of the new revision and has taken the button away.
  await page
    .getByRole('dialog')
    .getByRole('button', { name: 'Approve' })
    .click({ timeout: 1_000 })
    .catch(() => null);
  await page.getByRole('dialog').getByText('The proposal was updated after you opened it.').waitFor();
  assert.deepEqual((await known(id)).approvals, []);
  await confirm(page, 'Show new revision');
  await page.locator('.cm-merge-b').getByText('db: elsewhere').waitFor();
  await page.getByRole('button', { name: 'Approve' }).click();
  await confirm(page, 'Approve');
  assert.deepEqual((await known(id)).approvals, ['nacos']);

  // An own revision is shown without a question.
  await page.getByRole('button', { name: 'Edit…' }).click();
  await typeAtEnd(page, name.dataId, '2');
  // A click beside the dialog does not lose the text.
  await page.mouse.click(5, 5);
  await page.getByRole('button', { name: 'Keep editing' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
  await confirm(page, 'Propose');
  await page.locator('.cm-merge-b').getByText('db: elsewhere2').waitFor();
  assert.deepEqual(wrong, []);
});

test('a proposal shows the gray rule, attributes, hidden characters and removed rules', async () => {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'shown.txt', type: 'text' };
  await at.server.publish(name.dataId, 'a', { type: 'text', desc: 'old' });
  const propose = await author('omar');
  const variant = {
    ...name,
    dataId: 'tried.txt',
    content: 'b',
    grayName: 'beta',
    grayType: 'beta',
    grayRuleExp: '10.0.0.7',
  };
  const id = await propose({
    reason: 'all of it',
    changes: [{ ...name, content: 'a\u202eb\u2060c\u{e0041}\rd', desc: 'new\u200b' }, variant],
  });
  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.getByText('old → new<U+200B>').waitFor();
  await page.locator('.changed-attributes').getByText('10.0.0.7').waitFor();
  await page.locator('.cm-merge-b').getByText('a<U+202E>b<U+2060>c<U+E0041><U+000D>').waitFor();
  await isAccessible(page);
  await shoot(page, 'proposal-attributes');

  await at.server.ask('PUT', '/v3/console/rnacos/approvals', {
    namespaceId: 'public',
    rules: JSON.stringify([{ groupName: '', dataId: 'guarded*', approvals: 1, approverRole: '*' }]),
  });
  const dropping = await proposer(at.server.token)({ reason: 'no rules', rules: { namespaceId: 'public', rules: [] } });
  await go(page, `proposals/${dropping}`);
  await page.getByRole('region', { name: 'Previous rules' }).getByText('guarded*').waitFor();
  await page
    .getByRole('region', { name: 'Proposed rules' })
    .getByText('Changes will no longer require approval.')
    .waitFor();
  assert.deepEqual(wrong, []);
});

const GUARDED = [{ groupName: '', dataId: 'guarded*', approvals: 1 }];
/** All tests set the same rules there, because taking one away needs an approval. */
const PUBLIC_RULES = [...GUARDED, { groupName: '', dataId: 'again.yaml', approvals: 1 }];

const guarded = (dataId, more) => ({
  namespaceId: 'public',
  groupName: 'DEFAULT_GROUP',
  dataId,
  type: 'yaml',
  ...more,
});

test('a reader proposes again after a rejection, and the published change can be reverted', async () => {
  await at.server.addUser('lena', 'public:*:*', 'r');
  await at.server.publish('again.yaml', 'name: a\nhost: b\npool: 1', { type: 'yaml', configTags: 'red' });
  await at.server.guard('public', PUBLIC_RULES);
  const lena = await visit(at, configPage('again.yaml'), { user: 'lena' });
  await lena.page.getByRole('button', { name: 'Propose a change' }).click();
  await typeAtEnd(lena.page, 'again.yaml', '\npool: 2');
  await lena.page.getByLabel('Tags').fill('blue');
  await lena.page.getByLabel('Reason for change').fill('a larger pool');
  await goOn(lena.page);
  const dialog = lena.page.getByRole('dialog');
  for (const text of ['Line 4: Map keys must be unique', 'red → blue']) await dialog.getByText(text).waitFor();
  assert.equal(await dialog.getByLabel('Publish at').count(), 0);
  await confirm(lena.page, 'Propose anyway');
  await lena.page.getByRole('heading', { name: 'a larger pool' }).waitFor();
  await go(lena.page, 'configs');

  const { page, wrong } = await visit(at, configPage('again.yaml'));
  await page.getByRole('link', { name: 'a larger pool' }).click();
  for (const text of ['Syntax error.', 'red → blue']) await page.getByText(text).waitFor();
  await page.getByRole('button', { name: 'Reject…' }).click();
  await page.getByLabel('Reason').fill('One pool, please');
  await confirm(page, 'Reject');

  await go(lena.page, 'proposals');
  await lena.page.reload();
  await lena.page
    .getByRole('row', { name: /a larger pool.*public.*Rejected/ })
    .getByRole('link')
    .click();
  await lena.page.getByText('Rejected by nacos: One pool, please').waitFor();
  await lena.page.locator('.cm-merge-b').getByText('pool: 2').waitFor();
  await isAccessible(lena.page);
  await shoot(lena.page, 'rejected');
  const rejected = new URL(lena.page.url()).hash.slice(2);
  await lena.page.getByRole('button', { name: 'Propose again…' }).click();
  await typeAtEnd(lena.page, 'again.yaml', '');
  await lena.page.keyboard.press('Home');
  await lena.page.keyboard.type('other');
  await lena.page.getByRole('button', { name: 'Continue' }).click();
  await confirm(lena.page, 'Propose');
  await lena.page.getByText('0 of 1 approvals').first().waitFor();
  await go(page, new URL(lena.page.url()).hash.slice(2));
  await go(lena.page, rejected);
  await lena.page.getByRole('link', { name: /^Superseded by proposal/ }).waitFor();
  await lena.page.locator('.cm-merge-b').getByText('pool: 2', { exact: true }).waitFor();
  assert.equal(await lena.page.getByRole('button', { name: 'Propose again…' }).count(), 0);
  await go(lena.page, 'proposals');
  await lena.page.getByText('Nothing needs your attention').waitFor();

  await approveAndPublish(page);
  assert.equal(await at.server.read('again.yaml'), 'name: a\nhost: b\npool: 1\notherpool: 2');
  await page.getByText('nacos approved it').waitFor();
  await page.getByRole('button', { name: 'Undo…' }).waitFor();
  await shoot(page, 'published-proposal');
  await page.getByRole('button', { name: 'Undo…' }).click();
  await page.getByRole('dialog').getByText('will return to its previous content').waitFor();
  await confirm(page, 'Propose');
  await page.locator('.cm-merge-a').getByText('otherpool: 2').waitFor();
  await page.getByText('0 of 1 approvals').first().waitFor();
  assert.deepEqual([...wrong, ...lena.wrong], []);
});

test('a new gray version is compared with the stable version and appears on the open page once published', async () => {
  await at.server.publish('trial.yaml', 'retries: 3', { type: 'yaml' });
  const id = await proposer(at.server.token)({
    reason: 'on one client',
    changes: [
      guarded('trial.yaml', { content: 'retries: 5', grayName: 'beta', grayType: 'beta', grayRuleExp: '10.0.0.8' }),
    ],
  });
  const config = await visit(at, configPage('trial.yaml'));
  await config.page.getByRole('link', { name: 'on one client' }).waitFor();
  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page.locator('.cm-merge-a').getByText('retries: 3').waitFor();
  await page.getByRole('button', { name: 'Publish…' }).click();
  await confirm(page, 'Publish');
  await at.server.publish('trial.yaml', 'retries: 9', { type: 'yaml' });
  await page.reload();
  await page.getByLabel('Base version').getByText('retries: 3').waitFor();
  assert.equal(await page.getByText('Priority').count(), 0);
  // The page asks for proposals every 30 seconds.
  await config.page.getByText('Stable version').waitFor({ timeout: 45_000 });
  assert.deepEqual([...wrong, ...config.wrong], []);
});

test('a scheduled time shows its date and time zone, and publishing early shows a warning', async () => {
  const atMs = Date.now() + 14 * 86_400_000;
  const id = await proposer(at.server.token)({
    reason: 'later',
    atMs,
    changes: [guarded('later.yaml', { content: 'a: 1' })],
  });
  const { page, wrong } = await visit(at, `proposals/${id}`, { timezoneId: 'Asia/Shanghai' });
  const day = new Date(atMs).toLocaleDateString('en-US', { timeZone: 'Asia/Shanghai', day: 'numeric' });
  await page
    .getByText(new RegExp(`Scheduled for \\w{3} ${day} \\w{3}( \\d{4})?, \\d\\d:\\d\\d \\(UTC\\+8\\), in 14 days\\.`))
    .waitFor();
  await page.getByRole('button', { name: 'Publish now instead…' }).click();
  await page.getByText('It will be published now instead of on').waitFor();
  await confirm(page, 'Publish now instead');
  assert.equal(await at.server.read('later.yaml'), 'a: 1');
  assert.deepEqual(wrong, []);
});

test('a newly added rule updates the buttons, and emergency publishing requires the role', async () => {
  await at.server.addUser('kim');
  await at.server.addUser('noor');
  await at.server.allowEmergencies('noor');
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'prod', namespaceName: 'Production' });
  for (const size of [1, 2])
    await at.server.publish('night.yaml', `size: ${size}`, { namespaceId: 'prod', type: 'yaml', desc: `size ${size}` });
  const path = 'config/prod/DEFAULT_GROUP/night.yaml/history';
  const buttons = page => page.getByRole('dialog').locator('.row.end button').allInnerTexts();
  const { page, wrong } = await visit(at, path, { user: 'kim' });
  await page.getByRole('button', { name: /^Roll back to / }).click();
  await at.server.guard('prod');
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Roll back to / })
    .click();
  await page.getByText('This change requires approval').waitFor();
  assert.deepEqual(await buttons(page), ['Cancel', 'Propose']);
  await isAccessible(page);
  await shoot(page, 'ruled');
  await confirm(page, 'Propose');
  await page.getByText('kim proposed it').waitFor();
  assert.equal(await page.getByRole('button', { name: /emergency/ }).count(), 0);

  // Nobody approves it at night. On a phone, in Chinese and in the dark.
  const night = await visit(at, new URL(page.url()).hash.slice(2), {
    user: 'noor',
    locale: 'zh-CN',
    colorScheme: 'dark',
    viewport: { width: 400, height: 800 },
  });
  await night.page.getByText('审批进度 0/1').first().waitFor();
  await night.page.locator('.cm-content').waitFor();
  await fits(night.page, 'a proposal');
  await shoot(night.page, 'night-proposal');
  await night.page.getByRole('button', { name: '紧急发布…' }).click();
  await night.page.locator('[role=dialog] input:focus').fill('shop is down');
  await fits(night.page, 'the release dialog');
  await isAccessible(night.page);
  await shoot(night.page, 'night-dialog');
  await confirm(night.page, '立即发布');
  assert.equal(await at.server.read('night.yaml', 'DEFAULT_GROUP', 'prod'), 'size: 1');
  await night.page.locator('.phase').getByText('紧急发布').waitFor();
  assert.match(await night.page.locator('.proposal-change h2').innerText(), /Production，DEFAULT_GROUP/);
  await page.reload();
  await page.getByText('noor published it in an emergency').waitFor();
  await page.locator('.cm-merge-b').waitFor();
  assert.equal(await page.getByText(/Propose again|[Rr]ejected/).count(), 0);
  await go(night.page, path);
  await night.page.getByRole('row', { name: /紧急.*申请人 kim.*shop is down/ }).waitFor();
  assert.deepEqual([...wrong, ...night.wrong], []);
});

test('proposals of a prompt and of an MCP server can be read', async () => {
  const prompt = await at.server.ask('POST', '/v3/console/ai/prompt/draft', {
    namespaceId: 'public',
    promptKey: 'greeting',
    template: 'Hello {{name}},\nwelcome.',
    publish: true,
    propose: true,
  });
  const serverSpecification = JSON.stringify({
    name: 'weather',
    protocol: 'stdio',
    description: 'Tells the weather',
    versionDetail: { version: '1.0.0' },
  });
  const mcp = await at.server.ask('POST', '/v3/console/ai/mcp', {
    namespaceId: 'public',
    serverSpecification,
    propose: true,
  });
  const { page, wrong } = await visit(at, `proposals/${prompt.proposal}`);
  await page.locator('.cm-merge-b').getByText('welcome.', { exact: true }).waitFor();
  assert.match(
    await page.getByRole('link', { name: 'greeting' }).getAttribute('href'),
    /ai\/prompts\/public\/greeting$/,
  );
  assert.equal(await page.getByRole('button', { name: 'Edit…' }).count(), 0);
  await shoot(page, 'prompt-proposal');
  await go(page, `proposals/${mcp.proposal}`);
  await page.getByRole('heading', { name: 'weather', level: 1 }).waitFor();
  await page
    .locator('.cm-merge-b .cm-line')
    .filter({ hasText: /^\s+"description": "Tells the weather",?$/ })
    .first()
    .waitFor();
  await shoot(page, 'mcp-proposal');
  assert.deepEqual(wrong, []);
});

test('an own proposal that was published in an emergency is not called withdrawn', async () => {
  await at.server.addUser('ravi');
  await at.server.allowEmergencies('ravi');
  await at.server.guard('public', PUBLIC_RULES);
  await at.server.addUser('second');
  const { accessToken } = JSON.parse(
    (await at.server.call('POST', '/nacos/v1/auth/login', { username: 'ravi', password: PASSWORD })).text,
  );
  const id = await proposer(accessToken)({
    reason: 'at once',
    changes: [guarded('guarded-own.yaml', { content: 'a: 1' })],
  });
  const { page, wrong } = await visit(at, `proposals/${id}`, { user: 'ravi' });
  await page.getByRole('button', { name: 'Emergency publish…' }).click();
  await page.getByLabel('Reason for skipping approval').fill('night');
  await confirm(page, 'Publish now');
  await page.getByText('Published in an emergency by ravi').waitFor();
  await go(page, 'proposals?show=all');
  await page.getByRole('row', { name: /at once.*Published without approval/ }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a published proposal of a prompt is compared with the version before', async () => {
  await at.server.ask('POST', '/v3/admin/ai/prompt', {
    promptKey: 'farewell',
    version: '1.0.0',
    template: 'Dear guest,\ngoodbye.',
  });
  const { proposal } = await at.server.ask('POST', '/v3/console/ai/prompt/draft', {
    namespaceId: 'public',
    promptKey: 'farewell',
    template: 'Dear guest,\nsee you.',
    publish: true,
    propose: true,
  });
  const { page, wrong } = await visit(at, `proposals/${proposal}`);
  await page.getByLabel('Version 1.0.0').getByText('goodbye.').waitFor();
  assert.doesNotMatch(await page.getByRole('main').innerText(), /MD5|disabled|Details/);
  await page.getByRole('button', { name: 'Publish…' }).click();
  await confirm(page, 'Publish');
  await page.getByText('Published by').waitFor();
  await page.getByLabel('Version 1.0.0').getByText('goodbye.').waitFor();
  assert.equal(await page.getByText('is no longer stored').count(), 0);
  assert.deepEqual(wrong, []);
});

test('a moved label shows its diff, and a scheduled publish is attributed to the server', async () => {
  const name = { namespaceId: 'public', promptKey: 'farewell' };
  await at.server.ask('PUT', '/v3/console/ai/prompt/labels', { ...name, labels: '{"stable":"1.0.0"}' });
  const move = more =>
    at.server.ask('PUT', '/v3/console/ai/prompt/labels', { ...name, labels: '{"stable":"1.0.1"}', ...more });
  const { page, wrong } = await visit(at, `proposals/${(await move({ propose: true })).proposal}`);
  await page.getByLabel('Version 1.0.0').getByText('goodbye.').waitFor();
  assert.match(await page.locator('.changed-attributes').innerText(), /^Label “stable”\s+1\.0\.0 → 1\.0\.1$/);
  await shoot(page, 'label-proposal');
  const { proposal } = await move({ atMs: Date.now() + 2_000 });
  await until(
    'it is published',
    async () => (await at.server.ask('GET', '/v3/console/rnacos/proposals', { id: proposal }))[0].phase === 'published',
  );
  await go(page, `proposals/${proposal}`);
  await page.getByText('Label “stable”').waitFor();
  await page.getByText('Published automatically,').waitFor();
  assert.doesNotMatch(await page.getByRole('main').innerText(), /MD5|disabled/);
  await go(page, 'activity?kind=proposals');
  await page.getByRole('row', { name: /farewell.*Proposal published.*Server \(scheduled\)/ }).waitFor();
  assert.deepEqual(wrong, []);
});

test('a proposal that weakens a rule offers emergency publishing and reports when the rules already match', async () => {
  const namespaceId = 'lowered';
  await at.server.ask('POST', '/v3/console/core/namespace', {
    customNamespaceId: namespaceId,
    namespaceName: namespaceId,
  });
  await at.server.guard(namespaceId, [{ ...GUARDED[0], approvals: 5 }]);
  await at.server.allowEmergencies('nacos');
  const propose = more => proposer(at.server.token)({ ...more, rules: { namespaceId, rules: GUARDED } });
  const first = await propose({ reason: 'fewer' });
  // Without its own schedule, the server would return the first proposal again.
  const second = await propose({ reason: 'fewer, later', atMs: Date.now() + 3_600_000 });
  const { page, wrong } = await visit(at, `proposals/${first}`);
  await page.getByText(/too few (administrators|users) can approve/i).waitFor();
  await page.getByRole('button', { name: 'Emergency publish…' }).click();
  await page.getByLabel('Reason for skipping approval').fill('night');
  await isAccessible(page);
  await shoot(page, 'rules-emergency');
  await confirm(page, 'Publish now');
  await page.getByText(/^Published in an emergency by nacos/).waitFor();
  assert.deepEqual((await at.server.ask('GET', '/v3/console/rnacos/approvals', { namespaceId })).rules, GUARDED);
  await go(page, `proposals/${second}`);
  await page.getByText('The rules already match this proposal.').waitFor();
  assert.equal(await page.getByText(/Propose the change again|too few/i).count(), 0);
  assert.deepEqual(wrong, []);
});

test('a proposal shows syntax errors and tags in Chinese, with a visible link', async () => {
  const change = guarded('chinese.yaml', {
    content: 'a: [',
    grayName: 'tag_canary',
    grayType: 'tag',
    grayRuleExp: 'canary',
  });
  await at.server.publish('chinese.yaml', 'a: 1', { type: 'yaml' });
  await at.server.ask('POST', '/v3/console/cs/config/gray', { ...change, content: 'a: 2', grayPriority: 1 });
  const id = await proposer(at.server.token)({ reason: '测试', changes: [change] });
  const { page, wrong } = await visit(at, `proposals/${id}`, {
    locale: 'zh-CN',
    colorScheme: 'dark',
    viewport: { width: 400, height: 800 },
  });
  await page.getByText('此处应为值，而不是文本结尾。').first().waitFor();
  await isAccessible(page);
  await go(page, configPage('chinese.yaml'));
  await page.getByRole('radio', { name: '标签 canary' }).check();
  await page.locator('.aside').getByText('标签 canary 的灰度版本').waitFor();
  assert.deepEqual(wrong, []);
});

test('the timeline explains an approval that no longer counts', async () => {
  await at.server.addUser('leaver');
  const id = await proposer(at.server.token)({
    reason: 'lapse',
    changes: [guarded('lapse.yaml', { content: 'a: 1' })],
  });
  const login = await at.server.call('POST', '/nacos/v1/auth/login', { username: 'leaver', password: PASSWORD });
  const { accessToken } = JSON.parse(login.text);
  await at.server.call('PUT', '/v3/console/rnacos/proposals', { id, revision: id, action: 'approve' }, { accessToken });
  await at.server.ask('PUT', '/v3/console/rnacos/access/users/lock', { username: 'leaver', locked: true });

  const { page, wrong } = await visit(at, `proposals/${id}`);
  await page
    .getByRole('listitem')
    .filter({ hasText: 'leaver approved it' })
    .getByText(/no longer counts/)
    .waitFor();
  assert.deepEqual(wrong, []);
});
