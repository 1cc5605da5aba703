// Before the console: the first administrator, the login, and where the page is served.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PASSWORD, isAccessible, login, makeNode, openPage, setUp, shoot, until } from './server.mjs';

const at = setUp({ administrator: false });

test('the first administrator is created with the setup code from the log', async () => {
  const { page, wrong } = await openPage(at.browser, at.server.address);
  await page.goto(`${at.server.address}/nacos/`);
  const [, code] = await until('the log has a set-up code', () => /setupCode=(\w+)/.exec(at.server.said()));
  await page.getByLabel('Setup code').fill('wrong');
  await isAccessible(page);
  const password = page.getByRole('textbox', { name: /^Password/ });
  await password.fill(PASSWORD);
  await page.getByLabel('Confirm password').fill('correct hrose');
  await page.getByRole('button', { name: 'Create administrator' }).click();
  await page.getByText('The passwords do not match.').waitFor();
  await page.getByLabel('Show password').check();
  assert.equal(await password.getAttribute('type'), 'text');
  await shoot(page, 'set-up');
  await page.getByLabel('Confirm password').fill(PASSWORD);
  await page.getByRole('button', { name: 'Create administrator' }).click();
  await page.getByRole('alert').filter({ hasNotText: 'The passwords do not match.' }).waitFor();
  await page.getByLabel('Setup code').fill(code);
  await page.getByRole('button', { name: 'Create administrator' }).click();
  await page.getByRole('heading', { name: 'Welcome to rnacos' }).waitFor();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByLabel('Password').fill('wrong');
  await page.getByLabel('User').fill('nacos');
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('alert').waitFor();
  await shoot(page, 'login');
  await login(page);
  await page.getByRole('heading', { name: 'Welcome to rnacos' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('the console is served under any path prefix and cannot be framed', async () => {
  for (const path of ['/', '/nacos', '/nacos/', '/rnacos/', '/index.html']) {
    const response = await fetch(`${at.server.address}${path}`);
    assert.equal(response.status, 200, path);
    assert.match(response.headers.get('content-security-policy'), /frame-ancestors 'none'/);
    const { page, wrong } = await openPage(at.browser, at.server.address);
    await page.goto(`${at.server.address}${path}`);
    await page.getByRole('button', { name: 'Log in' }).waitFor();
    assert.deepEqual(wrong, [], path);
  }
});

test('the setup link in the log fills in the setup code', async context => {
  const node = await makeNode(at.folder);
  await node.start();
  context.after(() => node.end('SIGKILL'));
  const [, link, code] = await until('the log has a setup link', () =>
    /setup link: (\S+#\/\?code=(\w+))/.exec(node.said()),
  );
  assert.equal(new URL(link).origin, node.address);
  const { page, wrong } = await openPage(at.browser, node.address);
  await page.goto(link);
  assert.equal(await page.getByLabel('Setup code').inputValue(), code);
  await page.getByRole('textbox', { name: /^Password/ }).fill(PASSWORD);
  await page.getByLabel('Confirm password').fill(PASSWORD);
  await page.getByRole('button', { name: 'Create administrator' }).click();
  await page.getByRole('heading', { name: 'Welcome to rnacos' }).waitFor();
  assert.deepEqual(wrong, []);
});
