// Measures every page of the console on a server with 100,000 configs, 10,000 services and 10,000 connected clients: the
// time until it is complete, and the processor time that the server spends on it while it stays open.
//   cargo build --release && cargo build --release -p loadtest && node console/tests/pageBenchmark.mjs [PART OF AN ADDRESS…]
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
/**
 * How long each page stays open by the clock of its browser, ms. That clock is put forward in steps, because the clients
 * take twenty times the processor time of a page, and vary by more than it. 0: only the times are measured.
 */
const OPEN = Number(process.env.OPEN ?? 120_000);
const STEP = 2_500;
/** How long the server is watched without a page, before and after each one, ms. */
const REST = 2_000;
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
  'activity?range=hour',
  'activity?range=day',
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
  'access',
  'access/roles',
  'activity',
  'activity?part=nothing',
  'access/refused',
  'activity?kind=logins',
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

/** Notes the requests of a page from now on, until `end`. */
function watch(page) {
  const begun = Date.now();
  const open = new Map();
  const seen = { open, begun, last: begun };
  const sent = request => open.set(request, Date.now());
  // Some requests, such as those of a worker, have an answer but never an end.
  const answered = request => {
    if (!open.has(request)) return;
    seen.last = Date.now();
    if (process.env.REQUESTS)
      console.log(
        `  ${open.get(request) - begun} to ${seen.last - begun} ms: ${request.url().slice(server.address.length)}`,
      );
    open.delete(request);
  };
  const listeners = Object.entries({
    request: sent,
    response: answer => answered(answer.request()),
    requestfailed: answered,
  });
  for (const [event, listener] of listeners) page.on(event, listener);
  return Object.assign(seen, { end: () => listeners.forEach(([event, listener]) => page.off(event, listener)) });
}

/** Time until a freshly opened page has its last answer, ms. */
async function time(page, path) {
  await page.goto('about:blank');
  const seen = watch(page);
  await page.goto(`${server.address}/nacos/#/${path}`);
  const isComplete = async () => seen.open.size === 0 && Date.now() - seen.last > QUIET;
  await until(
    () => `${path} is complete; open: ${[...seen.open.keys()].map(request => request.url()).join(' ')}`,
    isComplete,
    20,
  );
  seen.end();
  return seen.last - seen.begun;
}

/** Ticks of the processor that the server has used, 100 a second. */
const ticks = () => {
  const fields = readFileSync(`/proc/${server.process.pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return Number(fields[11]) + Number(fields[12]);
};

/** Processor time that the server uses during some work, and its duration, both in ms. */
async function usedDuring(work) {
  const [begun, before] = [Date.now(), ticks()];
  await work();
  return { cpu: (ticks() - before) * 10, lasted: Date.now() - begun };
}

/** What an open page adds to the work of the server, percent of a core. */
async function cost(page, path) {
  const before = await usedDuring(() => pause(REST));
  await time(page, path);
  const seen = watch(page);
  const open = await usedDuring(async () => {
    for (let passed = 0; passed < OPEN; passed += STEP) {
      await page.clock.fastForward(STEP);
      do await pause(20);
      while (seen.open.size > 0);
    }
  });
  seen.end();
  await page.goto('about:blank');
  const after = await usedDuring(() => pause(REST));
  const ofClients = (open.lasted * (before.cpu + after.cpu)) / (before.lasted + after.lasted);
  return (100 * Math.max(0, open.cpu - ofClients)) / OPEN;
}

const median = all => all.toSorted((one, other) => one - other)[Math.floor(all.length / 2)];

let browser;
const over = [];
try {
  await server.start();
  await load('run', '--work', 'write', '--keys', String(CONFIGS), '--connections', '32', '--seconds', '30');
  void load(
    'bulk-registration',
    '--over',
    'grpc',
    '--instances',
    String(10 * SERVICES),
    '--services',
    String(SERVICES),
    '--rest',
    '1800',
  );
  void load('idle-connections', '--clients', String(CLIENTS), '--seconds', '1800');
  const metric = async name =>
    Number(
      (await server.call('GET', '/metrics')).text
        .split('\n')
        .find(line => line.startsWith(`${name} `))
        ?.split(' ')[1],
    );
  const instances = async () =>
    (await server.ask('GET', '/v3/admin/ns/ops/metrics', { onlyStatus: 'false' })).instanceCount;
  const seen = { instances: 0, clients: 0 };
  const isThere = async () => {
    Object.assign(seen, {
      instances: await instances(),
      clients: await metric('rnacos_grpc_connections{kind="client"}'),
    });
    return seen.instances === 10 * SERVICES && seen.clients >= CLIENTS;
  };
  await until(() => `all instances and clients are there: ${JSON.stringify(seen)}`, isThere, 180);
  await server.publish('shop.yaml', 'size: 20', { type: 'yaml' });
  browser = await startBrowser();
  const { page: timed } = await visit({ browser, server }, 'settings');
  const { page: hurried } = await visit({ browser, server }, 'settings');
  await hurried.clock.install();
  await hurried.goto('about:blank');
  for (const path of pages) {
    const took = [];
    for (let turn = 0; turn < TURNS; turn += 1) took.push(await time(timed, path));
    await timed.goto('about:blank');
    const [ms, percent] = [median(took), OPEN && (await cost(hurried, path))];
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
