// Measures every page of the console on a server with 100,000 configs, 10,000 services and 10,000 connected clients: the
// time until it is complete, and the processor time that the server spends on it while it stays open.
//   cargo build --release && cargo build --release -p loadtest && node console/tests/large.mjs [PART OF AN ADDRESS…]
//
// Fails if a page takes longer than a second, or costs more than 1 % of a core. With `BUILT=1`, the page that
// `npx vite build` has made; otherwise the one in the server. `LOADTEST`: another path of that program.
// `REQUESTS=1` also prints when each request of a page began and was answered.
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';

const release = name => new URL(`../../target/release/${name}`, import.meta.url).pathname;
process.env.RNACOS_SERVER ??= release('rnacos');
const loadtest = process.env.LOADTEST ?? release('loadtest');
const { PASSWORD, makeNode, startBrowser, until, visit } = await import('./browser/server.mjs');

const [CONFIGS, SERVICES, CLIENTS] = [100_000, 10_000, 10_000];
const TURNS = 3;
/** A page that asks for nothing for so long is complete, ms. */
const QUIET = 1_000;
/** How long each page stays open, ms. Most ask again every ten seconds. 0: only the times are measured. */
const OPEN = Number(process.env.OPEN ?? 10_000);
/** So many pages are open at once, so that their share stands out from the rest. */
const TABS = 4;
const LIMITS = { ms: 1_000, percent: 1 };

const PAGES = [
  '',
  'configs',
  'configs?name=99',
  'configs?content=nothing',
  'configs/deleted',
  'configs/stages',
  'config/public/DEFAULT_GROUP/shop.yaml',
  'config/public/DEFAULT_GROUP/shop.yaml/readers',
  'config/public/DEFAULT_GROUP/shop.yaml/history',
  'happened',
  'happened?range=day',
  'services',
  'services?name=99',
  'services?state=troubled',
  'service/public/loadtest/load.fill.7',
  'service/public/loadtest/load.fill.7/callers',
  'service/public/loadtest/load.fill.7/subscribers',
  'machines?address=10.0.0.7',
  'machines?state=out',
  'clients',
  'clients/busiest',
  'namespaces',
  'namespaces/compare',
  'access',
  'access/audit',
  'access/refused',
  'access/logins',
  'cluster',
  'backups',
  'proposals',
  'webhooks',
  'migration',
  'ai',
  'settings',
];
const wanted = process.argv.slice(2);
const pages = PAGES.filter(path => wanted.length === 0 || wanted.some(part => (path || 'overview').includes(part)));

const folder = mkdtempSync(join(tmpdir(), 'rnacos-large-'));
const server = await makeNode(folder, { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD });
const http = new URL(server.address);
// The load generator looks for gRPC there.
server.settings.RNACOS_GRPC_PORT = String(Number(http.port) + 1_000);
const running = [];
// Whoever stops the measurement leaves nothing behind.
process.once('SIGINT', () => {
  for (const child of [...running, server.process]) child?.kill('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
  process.exit(130);
});

const load = (...options) => {
  const child = spawn(loadtest, [...options, '--address', http.host], { stdio: ['ignore', 'ignore', 'inherit'] });
  running.push(child);
  return new Promise(resolve => child.once('exit', resolve));
};

/** Time until a freshly opened page has its last answer, ms. */
async function time(page, path) {
  await page.goto('about:blank');
  const begun = Date.now();
  let last = begun;
  const open = new Map();
  const sent = request => open.set(request, Date.now());
  // Some requests, such as those of a worker, have an answer but never an end.
  const answered = request => {
    if (!open.has(request)) return;
    last = Date.now();
    if (process.env.REQUESTS) console.log(`  ${open.get(request) - begun} to ${last - begun} ms: ${request.url().slice(server.address.length)}`);
    open.delete(request);
  };
  const response = answer => answered(answer.request());
  page.on('request', sent);
  page.on('response', response);
  page.on('requestfailed', answered);
  await page.goto(`${server.address}/nacos/#/${path}`);
  await until(() => `${path} is complete; open: ${[...open.keys()].map(request => request.url()).join(' ')}`, async () => open.size === 0 && Date.now() - last > QUIET, 20);
  page.off('request', sent);
  page.off('response', response);
  page.off('requestfailed', answered);
  return last - begun;
}

/** Ticks of the processor that the server has used, 100 a second. */
const ticks = () => {
  const fields = readFileSync(`/proc/${server.process.pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return Number(fields[11]) + Number(fields[12]);
};

/** Share of a core that the server uses meanwhile, percent. */
async function share(ms) {
  const [begun, used] = [Date.now(), ticks()];
  await pause(ms);
  return ((ticks() - used) * 1_000) / (Date.now() - begun);
}

/** What one open page adds to `rest`, which the clients need without it, percent of a core. */
async function cost(tabs, path, rest) {
  for (const page of tabs) await page.goto(`${server.address}/nacos/#/${path}`);
  for (const page of tabs) await page.waitForLoadState('networkidle');
  const all = await share(OPEN);
  for (const page of tabs) await page.goto('about:blank');
  return Math.max(0, all - rest) / tabs.length;
}

const median = all => all.toSorted((one, other) => one - other)[Math.floor(all.length / 2)];

let browser;
const over = [];
try {
  await server.start();
  await load('run', '--work', 'write', '--keys', String(CONFIGS), '--connections', '32', '--seconds', '30');
  void load('fill', '--over', 'grpc', '--instances', String(10 * SERVICES), '--services', String(SERVICES), '--rest', '1800');
  void load('idle', '--clients', String(CLIENTS), '--seconds', '1800');
  const metric = async name => Number((await server.call('GET', '/metrics')).text.split('\n').find(line => line.startsWith(`${name} `))?.split(' ')[1]);
  const instances = async () => (await server.ask('GET', '/v3/admin/ns/ops/metrics', { onlyStatus: 'false' })).instanceCount;
  const seen = { instances: 0, clients: 0 };
  const isThere = async () => {
    Object.assign(seen, { instances: await instances(), clients: await metric('rnacos_grpc_connections{kind="client"}') });
    return seen.instances === 10 * SERVICES && seen.clients >= CLIENTS;
  };
  await until(() => `all instances and clients are there: ${JSON.stringify(seen)}`, isThere, 180);
  await server.publish('shop.yaml', 'size: 20', { type: 'yaml' });
  browser = await startBrowser();
  const tabs = await Promise.all(Array.from({ length: TABS }, async () => (await visit({ browser, server }, 'settings')).page));
  for (const page of tabs) await page.goto('about:blank');
  const rest = OPEN && median([await share(OPEN), await share(OPEN), await share(OPEN)]);
  console.log(`${'without a page'.padEnd(50)}            ${rest.toFixed(2)} %`);
  for (const path of pages) {
    const took = [];
    for (let turn = 0; turn < TURNS; turn += 1) took.push(await time(tabs[0], path));
    const [ms, percent] = [median(took), OPEN && (await cost(tabs, path, rest))];
    if (ms > LIMITS.ms || percent > LIMITS.percent) over.push(path || 'overview');
    console.log(`${(path || 'overview').padEnd(50)} ${String(ms).padStart(6)} ms  ${percent.toFixed(2)} %`);
  }
} finally {
  for (const child of running) child.kill();
  await browser?.close();
  if (server.process) await server.end('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
}
for (const path of over) console.log(`over the limits: ${path}`);
process.exitCode = over.length > 0 ? 1 : 0;
