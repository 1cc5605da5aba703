// A login that ends while somebody works.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PASSWORD, confirm, isAccessible, login, openPage, setUp, shoot, until, visit } from './server.mjs';

const at = setUp();

const again = page => page.getByRole('dialog', { name: 'Log in again' });

const enter = async (page, password = PASSWORD) => {
  await again(page).getByLabel('Password').fill(password);
  await again(page).getByRole('button', { name: 'Log in' }).click();
};

test('an expired session keeps the page, and a write resumes after login', async () => {
  const { page, context, wrong } = await visit(at, 'namespaces');
  await page.getByRole('button', { name: 'New namespace' }).click();
  const dialog = page.getByRole('dialog', { name: 'New namespace' });
  await dialog.getByLabel('Name', { exact: true }).fill('Typed before');
  await dialog.getByLabel('Description', { exact: true }).fill('and not lost');
  await context.clearCookies();
  await dialog.getByRole('button', { name: 'Create' }).click();
  await again(page).waitFor();
  assert.equal(await again(page).getByLabel('User').inputValue(), 'nacos');
  await isAccessible(page);
  await shoot(page, 'login-again');
  await enter(page, 'wrong');
  await again(page).getByText('Incorrect username or password.').waitFor();
  await enter(page);
  await again(page).waitFor({ state: 'detached' });
  await page.getByRole('link', { name: 'Typed before' }).waitFor();
  const made = (await at.server.ask('GET', '/v3/admin/core/namespace/list')).filter(
    one => one.namespaceShowName === 'Typed before',
  );
  assert.deepEqual(
    made.map(one => one.namespaceDesc),
    ['and not lost'],
  );
  assert.deepEqual(wrong, []);
});

test('logging in as another user does not resume the previous work', async () => {
  await at.server.ask('POST', '/v3/auth/user', { username: 'ann', password: PASSWORD });
  const { page, context, wrong } = await visit(at, 'namespaces');
  await page.getByRole('button', { name: 'New namespace' }).click();
  await page.getByRole('dialog').getByLabel('Name', { exact: true }).fill('Of the first one');
  await context.clearCookies();
  await page.getByRole('dialog').getByRole('button', { name: 'Create' }).click();
  await again(page).getByLabel('User').fill('ann');
  await enter(page);
  await page.getByRole('dialog').first().waitFor({ state: 'detached' });
  assert.equal(await page.getByText('Of the first one').count(), 0);
  assert.deepEqual(wrong, []);
});

test('only the login page is shown after logout', async () => {
  const { page, wrong } = await openPage(at.browser, at.server.address);
  await page.goto(`${at.server.address}/nacos/#/settings`);
  await login(page);
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('heading', { name: 'Log in to rnacos' }).waitFor();
  assert.equal(await page.getByRole('navigation').count(), 0);
  // The next one may not be allowed to see that page.
  await login(page, 'ann');
  await page.getByRole('heading', { name: 'ann has no permissions yet', level: 1 }).waitFor();
  assert.equal(await page.getByRole('heading', { name: 'Settings' }).count(), 0);
  assert.deepEqual(wrong, []);
});

test('a dialog keeps what was typed', async () => {
  const { page } = await visit(at, 'namespaces');
  await page.getByRole('button', { name: 'New namespace' }).click();
  const dialog = page.getByRole('dialog');
  // Nothing is typed yet: it just closes.
  await page.mouse.click(5, 5);
  await dialog.waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'New namespace' }).click();
  const name = dialog.getByLabel('Name', { exact: true });
  await name.fill('half a na');
  for (const leave of [() => page.mouse.click(5, 5), () => page.keyboard.press('Escape')]) {
    await leave();
    await dialog.getByText('Discard your changes?').waitFor();
    await dialog.getByRole('button', { name: 'Keep editing' }).click();
    assert.equal(await name.inputValue(), 'half a na');
  }
  await page.keyboard.press('Escape');
  await dialog.getByRole('button', { name: 'Discard', exact: true }).click();
  await dialog.waitFor({ state: 'detached' });
  await until('the focus is back at the button', () =>
    page.getByRole('button', { name: 'New namespace' }).evaluate(one => one === document.activeElement),
  );

  // React keeps the default value of a controlled field, as those of a rule are, equal to what is typed.
  await page.getByRole('button', { name: /^Approval rules for public/ }).click();
  await dialog.getByRole('button', { name: 'Add a rule' }).click();
  await dialog.getByRole('textbox', { name: 'Group' }).last().fill('pay');
  await page.keyboard.press('Escape');
  await confirm(page, 'Discard');
});
