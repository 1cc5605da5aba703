// Processor time of the page for typing in large configs: node console/tests/typingBenchmark.mjs [KiB…]
//
// Each key is typed 100 ms after the last one, at the end of a line in the middle of a YAML. What the main thread of the
// page computes from one key to the next counts: waiting does not, so other work on the machine changes little. With
// `BUILT=1`, the page that `npx vite build` has made; otherwise the one in the server. Fails if a size is over its limit.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { PASSWORD, makeNode, startBrowser, until, visit } from './browser/server.mjs';

const KEYS = Number(process.env.KEYS ?? 200);
const BETWEEN_KEYS_MS = 100;
const sizes = process.argv.slice(2).map(Number);

/** By size in KiB, ms: processor time for a key, and time until the text can be read. */
const LIMITS = { 240: { key: 16, open: 2_000 }, 2_048: { key: 50, open: 2_000 } };
const over = [];

/** A routing table of at least so many KiB. Some routes have a password, which the editor covers. */
function routes(kib) {
  let text = 'routes:\n';
  for (let number = 0; text.length < kib * 1024; number += 1) {
    text += `  service-${number}:\n    path: /api/v1/service-${number}\n    timeout: ${number % 5_000}\n    hosts: [10.0.${number % 250}.1, 10.0.${number % 250}.2]\n`;
    if (number % 10 === 0) text += `    password: word-${number}\n`;
  }
  return text;
}

/** Processor time of the main thread until now, ms. */
async function clock(page) {
  const protocol = await page.context().newCDPSession(page);
  await protocol.send('Performance.enable', { timeDomain: 'threadTicks' });
  return async () => {
    const { metrics } = await protocol.send('Performance.getMetrics');
    return metrics.find(one => one.name === 'TaskDuration').value * 1_000;
  };
}

const sorted = all => all.toSorted((one, other) => one - other);

async function measure(browser, server, kib) {
  const name = `routes-${kib}.yaml`;
  await server.publish(name, routes(kib), { type: 'yaml' });
  const { page, context } = await visit({ browser, server }, 'settings');
  const now = await clock(page);
  const [begun, computed] = [Date.now(), await now()];
  await page.evaluate(to => (window.location.hash = to), `/config/public/DEFAULT_GROUP/${name}`);
  const editor = page.getByLabel(`Content of ${name}`);
  await editor.getByText('routes').first().waitFor({ timeout: 120_000 });
  const opened = { waited: Date.now() - begun, computed: (await now()) - computed };
  await editor.click();
  await page.keyboard.press('Control+Home');
  for (let line = 0; line < 4; line += 1) await page.keyboard.press('PageDown');
  await page.keyboard.press('End');
  await page.keyboard.type(' #');
  await pause(2_000);
  const keys = [];
  for (let key = 0, last = await now(); key < KEYS; key += 1) {
    await page.keyboard.press('x');
    await pause(BETWEEN_KEYS_MS);
    const at = await now();
    keys.push(at - last);
    last = at;
  }
  const last = await now();
  await pause(5_000);
  const after = (await now()) - last;
  const [median, most] = [sorted(keys)[Math.floor(KEYS / 2)], Math.max(...keys)];
  const limit = LIMITS[kib];
  if (limit && median > limit.key) over.push(`${kib} KiB: ${limit.key} ms for a key`);
  if (limit && opened.waited > limit.open) over.push(`${kib} KiB: ${limit.open} ms to open`);
  await context.close();
  const row = [`${kib} KiB`, opened.waited, opened.computed, median, most, after];
  console.log(row.map(one => String(typeof one === 'number' ? Math.round(one * 10) / 10 : one).padStart(12)).join(''));
}

const folder = mkdtempSync(join(tmpdir(), 'rnacos-typing-'));
const browser = await startBrowser();
const server = await makeNode(folder, { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD });
try {
  await server.start();
  const logIn = () =>
    server.call('POST', '/v3/auth/user/login', { username: 'nacos', password: PASSWORD }, { 'X-Rnacos-Console': '1' });
  await until('the administrator can log in', async () => (await logIn()).status === 200);
  console.log(['ms', 'open', 'opening', 'a key', 'worst key', 'the 5 s after'].map(one => one.padStart(12)).join(''));
  for (const kib of sizes.length > 0 ? sizes : [20, 240, 2_048]) await measure(browser, server, kib);
  for (const one of over) console.log(`over the limit: ${one}`);
  process.exitCode = over.length > 0 ? 1 : 0;
} finally {
  await browser.close();
  await server.end('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
}
