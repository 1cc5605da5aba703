// Counts the clicks that everyday tasks take in a real browser: node console/tests/clicks.mjs [PART OF A NAME]
//
// Each task starts on the first page after a login. A click, a choice in a select and a page opened by its address
// count one each. Typing is free, with Tab to the next field and Enter in a search. Keyboard shortcuts are not used.
//
// Each task has a limit. The program fails if a task cannot be done, or if more than one takes longer than its limit.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PASSWORD, makeNode, startBrowser, until, visit } from './browser/server.mjs';
import { fill, tasks } from './clicks/tasks.mjs';

const wanted = process.argv[2] ?? '';
const folder = mkdtempSync(join(tmpdir(), 'rnacos-clicks-'));
const browser = await startBrowser();
const server = await makeNode(folder, { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD });
const [slow, impossible] = [[], []];
try {
  await server.start();
  const logIn = () =>
    server.call('POST', '/v3/auth/user/login', { username: 'nacos', password: PASSWORD }, { 'X-Rnacos-Console': '1' });
  await until('the administrator can log in', async () => (await logIn()).status === 200);
  await fill(server);
  console.log('clicks  limit  task');
  for (const { name, limit, options, work } of tasks)
    if (name.includes(wanted)) await measure(name, limit, work, options);
} finally {
  await browser.close();
  await server.end('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
}
for (const name of impossible) console.log(`impossible: ${name}`);
for (const name of slow) console.log(`over its limit: ${name}`);
process.exitCode = impossible.length > 0 || slow.length > 1 ? 1 : 0;

/** Prints how many clicks `work` takes, and what was clicked. */
async function measure(name, limit, work, options) {
  const { page, context, wrong } = await visit({ browser, server }, '', options);
  const steps = [];
  try {
    await work(hand(page, steps));
    assert.deepEqual(wrong, []);
  } catch (error) {
    impossible.push(`${name}: ${error.message}\nThe page shows:\n${await page.locator('body').innerText()}`);
  }
  await context.close();
  if (steps.length > limit) slow.push(name);
  console.log(
    `${String(steps.length).padStart(6)}  ${String(limit).padStart(5)}  ${name}\n               ${steps.join(' > ')}`,
  );
}

/** What somebody does with a mouse and a keyboard; `steps` gets what counts. */
function hand(page, steps) {
  const dialog = page.getByRole('dialog');
  const type = async text => {
    // Whatever is typed goes where the page has put the cursor.
    await page.locator('input:focus, textarea:focus, [contenteditable]:focus').waitFor();
    await page.keyboard.type(text);
  };
  const press = async (key, times = 1) => {
    for (let time = 0; time < times; time += 1) await page.keyboard.press(key);
  };
  /** `part`: where to look, if several have the name. */
  const click = async (role, label, part = page) => {
    const found = part
      .getByRole(role, { name: label, exact: typeof label === 'string' })
      .filter({ visible: true })
      .first();
    const name = typeof label === 'string' ? label : await found.innerText();
    await found.click();
    steps.push(name.replace(/\s*\/$/, '') || label.source);
  };
  const choose = async (label, option, part = dialog) => {
    await part.getByLabel(label).selectOption({ label: option });
    steps.push(option);
  };
  const find = async text => {
    await click('button', /^Search( everything ?\/?)?$/);
    await type(text);
  };
  /** Opens a config by a search for its name. */
  const open = async name => {
    await find(name);
    await press('Enter');
    await page.getByRole('heading', { name, level: 1, exact: true }).waitFor();
  };
  return { page, dialog, steps, type, press, click, choose, find, open };
}
