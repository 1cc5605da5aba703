// Real servers with an administrator, and a real browser that looks at them.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { rewordErrors } from './rewording.mjs';

const require = createRequire(import.meta.url);

// With `import`, Node.js would first scan all of Playwright for its exports, in the process of every test file.
const { chromium } = require('playwright-core');

export const PASSWORD = 'correct horse';

/** `RNACOS_SERVER`, or the debug build. */
export const PROGRAM = process.env.RNACOS_SERVER ?? new URL('../../../target/debug/rnacos', import.meta.url).pathname;

/** With `UNDER_RULE=1`, every namespace has a rule for approvals. */
export const UNDER_RULE = process.env.UNDER_RULE === '1';

/** A test that releases something through the console. It also runs under a rule, and needs no test that does not. */
export const releasing = (name, work) => test(`${name} (releases)`, work);

/** A rule for all configs, and those for the groups that a rule must name. */
const RULES = [
  '',
  'prompt',
  'skill',
  'mcp-server-versions',
  'mcp-server',
  'mcp-tools',
  'mcp-resources',
  'agent',
  'agent-version',
].map(groupName => ({ groupName, dataId: '', approvals: 1 }));

const axe = readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');

const freePort = () =>
  new Promise((resolve, reject) => {
    const probe = createServer();
    probe.once('error', reject);
    probe.listen(0, '127.0.0.1', () => {
      const { port } = probe.address();
      probe.close(() => resolve(port));
    });
  });

/** Asks until there is an answer, and returns it. `what` names it for the error. */
export async function until(what, ask, seconds = 20) {
  const end = Date.now() + seconds * 1_000;
  for (;;) {
    const answer = await ask();
    if (answer) return answer;
    if (Date.now() > end) throw new Error(`not within ${seconds} s: ${typeof what === 'function' ? what() : what}`);
    await pause(50);
  }
}

/** One server process. Its folder outlives it, so that it can be killed and started again. */
class Node {
  constructor(folder, ports, settings) {
    this.folder = folder;
    this.address = `http://127.0.0.1:${ports.http}`;
    this.grpc = `127.0.0.1:${ports.grpc}`;
    this.log = join(folder, 'log');
    this.settings = {
      PATH: process.env.PATH,
      RNACOS_SDK_HOST: '127.0.0.1',
      RNACOS_HTTP_PORT: String(ports.http),
      RNACOS_GRPC_PORT: String(ports.grpc),
      RNACOS_HTTP_CONSOLE_PORT: '0',
      RNACOS_DATA_DIR: join(folder, 'db'),
      // No test registers this port, so health checks connect to none of the made-up addresses.
      RNACOS_NAMING_HEALTH_CHECK_PORTS: '65535',
      // A debug build then hashes passwords with the lowest cost.
      SHORT_TIMERS_FOR_TESTS: '1',
      ...settings,
    };
  }

  async start() {
    const out = openSync(this.log, 'a');
    this.process = spawn(PROGRAM, [], { cwd: this.folder, stdio: ['ignore', out, out], env: this.settings });
    this.ended = new Promise(resolve => this.process.once('exit', resolve));
    await until(
      () => `the server serves:\n${this.said()}`,
      async () => (await this.call('GET', '/health').catch(() => null))?.status === 200,
      30,
    );
  }

  /** With `SIGKILL`, as if the machine had lost its power. */
  async end(signal = 'SIGTERM') {
    this.process.kill(signal);
    await this.ended;
  }

  said() {
    return existsSync(this.log) ? readFileSync(this.log, 'utf8') : '';
  }

  /** Any request, as an application sends it. */
  async call(method, path, params = {}, headers = {}) {
    const body = new URLSearchParams(params);
    const isQuery = method === 'GET' || method === 'DELETE';
    const response = await fetch(`${this.address}${path}${isQuery ? `?${body}` : ''}`, {
      method,
      headers,
      body: isQuery ? undefined : body,
    });
    return { status: response.status, text: await response.text() };
  }

  async adminToken() {
    this.token ??= JSON.parse(
      (await this.call('POST', '/nacos/v1/auth/login', { username: 'nacos', password: PASSWORD })).text,
    ).accessToken;
    return this.token;
  }

  /** What the API answers to the administrator. */
  async ask(method, path, params = {}) {
    const isRuled = UNDER_RULE && method !== 'GET' && /\/(cs|ai)\//.test(path);
    const { status, text } = await this.call(
      method,
      path,
      isRuled ? { emergencyReason: 'set-up', ...params } : params,
      { accessToken: await this.adminToken() },
    );
    assert.equal(status, 200, `${method} ${path}: ${text}`);
    const told = JSON.parse(text);
    assert.ok(!told.code || told.code === 200, `${method} ${path}: ${text}`);
    if (UNDER_RULE && method === 'POST' && /\/namespaces?$/.test(path))
      await this.guard(params.customNamespaceId ?? params.namespaceId);
    return told.data;
  }

  /** As `ask`, for a POST with a JSON body. */
  async askJson(path, body) {
    const response = await fetch(`${this.address}${path}`, {
      method: 'POST',
      headers: { accessToken: await this.adminToken(), 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
    });
    const text = await response.text();
    assert.equal(response.status, 200, `POST ${path}: ${text}`);
    return JSON.parse(text).data;
  }

  /** One other must approve every change in this namespace. */
  guard(namespaceId, rules = RULES) {
    const named = rules.map(rule => ({ approverRole: '*', ...rule }));
    return this.ask('PUT', '/v3/console/rnacos/approvals', { namespaceId, rules: JSON.stringify(named) });
  }

  /** Makes a user with one permission, in a role of its own. */
  async addUser(username, resource = '*:*:*', action = 'rw') {
    await this.ask('POST', '/v3/auth/user', { username, password: PASSWORD });
    await this.ask('POST', '/v3/auth/role', { role: `role-${username}`, username });
    await this.ask('POST', '/v3/auth/permission', { role: `role-${username}`, resource, action });
  }

  allowEmergencies(username) {
    return this.ask('POST', '/v3/auth/role', { role: 'ROLE_EMERGENCY', username });
  }

  publish(dataId, content, more = {}) {
    return this.ask('POST', '/v3/admin/cs/config', {
      namespaceId: 'public',
      groupName: 'DEFAULT_GROUP',
      dataId,
      content,
      ...more,
    });
  }

  /** A config in `public` with its attributes; `null`: none. */
  config(dataId) {
    return this.ask('GET', '/v3/console/cs/config', { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId });
  }

  delete(dataId) {
    return this.ask('DELETE', '/v3/admin/cs/config', { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId });
  }

  /** The text that applications get; `undefined`: none. */
  async read(dataId, groupName = 'DEFAULT_GROUP', namespaceId = 'public') {
    const found = await this.call('GET', '/nacos/v1/cs/configs', {
      tenant: namespaceId === 'public' ? '' : namespaceId,
      group: groupName,
      dataId,
    });
    return found.status === 404 ? undefined : found.text;
  }

  /** Persistent instances stay without a client. */
  register(serviceName, ip, more = {}) {
    return this.call('POST', '/nacos/v1/ns/instance', { serviceName, ip, port: 80, ephemeral: false, ...more });
  }
}

/** The console says who it is; it is not told that a login worked when none is needed. */
const MARK = { 'X-Rnacos-Console': '1' };

const ADMINISTRATOR = { RNACOS_INIT_ADMIN_PASSWORD: PASSWORD };

/** Once a lone node has an administrator, it lets only nodes with its token join. */
export const CLUSTER = { RNACOS_CLUSTER_TOKEN: 'token-of-the-clusters-in-browser-tests' };

/** Makes a server on a fresh folder below `folder`; it is not started. */
export async function makeNode(folder, settings = {}) {
  return new Node(mkdtempSync(join(folder, 'node-')), { http: await freePort(), grpc: await freePort() }, settings);
}

/** Most pages of a test are closed before optimizing their code pays off. Benchmarks keep the defaults of V8. */
const LATE_OPTIMIZATION = '--js-flags=--invocation-count-for-maglev=10000 --invocation-count-for-turbofan=60000';

/** Approves what is proposed under the rule. */
const APPROVER = 'approver';

/** The server under the rule, how many releases have ended, and the page of the approver. */
let ruled;

/**
 * One server and one browser for all tests of a file. The pages of a test are closed after it.
 * With `nodes`, a cluster: `at.server` is its first node. `administrator: false`: nobody can log in yet.
 */
export function setUp({ nodes = 1, administrator = true, settings = {} } = {}) {
  const at = { nodes: [] };
  before(async () => {
    at.folder = mkdtempSync(join(tmpdir(), 'rnacos-console-'));
    at.browser = await startBrowser([LATE_OPTIMIZATION]);
    for (let id = 1; id <= nodes; id += 1) {
      const joining = id === 1 ? (administrator ? ADMINISTRATOR : {}) : { RNACOS_RAFT_JOIN_ADDR: at.nodes[0].grpc };
      const node = await makeNode(at.folder, {
        RNACOS_RAFT_NODE_ID: String(id),
        ...joining,
        ...(nodes > 1 && CLUSTER),
        ...settings,
      });
      at.nodes.push(node);
      await node.start();
    }
    at.server = at.nodes[0];
    if (administrator)
      await until(
        'the administrator can log in',
        async () =>
          (await at.server.call('POST', '/v3/auth/user/login', { username: 'nacos', password: PASSWORD }, MARK))
            .status === 200,
      );
    if (administrator && UNDER_RULE) {
      await at.server.addUser(APPROVER);
      await at.server.allowEmergencies('nacos');
      await at.server.guard('public');
      ruled = { at, turn: 0 };
    }
  });
  // An open page would keep polling the server until the last test has ended.
  afterEach(async () => {
    await Promise.all(at.browser.contexts().map(closeContext));
    delete ruled?.approver;
  });
  after(async () => {
    await at.browser?.close();
    await Promise.all(at.nodes.map(node => node.process && node.end('SIGKILL')));
    if (at.folder) rmSync(at.folder, { recursive: true, force: true });
  });
  return at;
}

/** Removes the routes first, because a handler that is answering a poll would fail with its page. */
async function closeContext(context) {
  for (const routed of [...context.pages(), context]) await routed.unrouteAll({ behavior: 'ignoreErrors' });
  await context.close();
}

/** Chromium from the path, or `CHROMIUM`. */
export async function startBrowser(flags = []) {
  const executablePath = process.env.CHROMIUM ?? '/usr/bin/chromium';
  return chromium.launch({
    executablePath,
    args: [
      '--disable-gpu',
      '--disable-dev-shm-usage',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      ...flags,
    ],
  });
}

/** With `BUILT=1`, the page that `vite build` has made in `dist`; with a folder, the one there: no `cargo build` between two tries. */
async function serveBuilt(context, address) {
  const file = path =>
    join(process.env.BUILT === '1' ? new URL('../../dist', import.meta.url).pathname : process.env.BUILT, path);
  await context.route(`${address}/nacos/`, route => route.fulfill({ path: file('index.html') }));
  await context.route(`${address}/nacos/assets/*`, route => {
    const path = file(new URL(route.request().url()).pathname.replace('/nacos/', ''));
    // After a redirect, the browser has the embedded page, which requests its own assets.
    return existsSync(path) ? route.fulfill({ path }) : route.continue();
  });
}

/**
 * With `RNACOS_CONSOLE=http://127.0.0.1:PORT`, the source as `npx vite --port PORT` serves it. Requests of the API go
 * to the server of the test as always.
 */
async function serveSource(context, address) {
  const isPage = url => url.origin === address && !url.pathname.includes('/v3/');
  await context.route(isPage, async route => {
    const { pathname, search } = new URL(route.request().url());
    const response = await route.fetch({
      url: `${process.env.RNACOS_CONSOLE}${pathname.replace(/^\/nacos\//, '/')}${search}`,
    });
    await route.fulfill({ response });
  });
  // The page of vite asks for changes of the source; a test has none.
  await context.routeWebSocket(/./, () => {});
}

/** A page without a login. `wrong` holds complaints of the browser, and requests to other hosts. */
export async function openPage(browser, address, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 860 }, locale: 'en-US', ...options });
  context.setDefaultTimeout(20_000);
  if (process.env.BUILT) await serveBuilt(context, address);
  if (process.env.RNACOS_CONSOLE) await serveSource(context, address);
  await rewordErrors(context);
  const page = await context.newPage();
  const wrong = [];
  page.on('pageerror', error => wrong.push(`error: ${error.message}`));
  page.on('console', message => {
    // The browser reports each failed request; the page has to tell it, which is tested there.
    if (message.type() === 'error' && !/status of 4\d\d|status of 5\d\d|net::ERR_/.test(message.text()))
      wrong.push(message.text());
  });
  page.on('request', request => {
    if (!request.url().startsWith(address) && !/^(data|blob):/.test(request.url()))
      wrong.push(`asked ${request.url()}`);
  });
  return { page, context, wrong };
}

/** Sessions by the user and the node that has given them: each login costs time. */
const sessions = new Map();

async function session(browser, server, username) {
  const context = await browser.newContext();
  const answer = await context.request.post(`${server.address}/v3/auth/user/login`, {
    headers: MARK,
    form: { username, password: PASSWORD },
  });
  assert.equal(answer.status(), 200, await answer.text());
  const state = await context.storageState();
  await context.close();
  return state;
}

/** A page of the console, as the administrator or another `user` sees it. */
export async function visit({ browser, server }, path, { user = 'nacos', ...options } = {}) {
  const { address } = server;
  const key = `${user} ${server.folder}`;
  if (!sessions.has(key)) sessions.set(key, session(browser, server, user));
  const opened = await openPage(browser, address, { storageState: await sessions.get(key), ...options });
  opened.context.on('request', request => {
    const isLogout = request.method() === 'DELETE' && request.url().includes('/rnacos/session');
    if (isLogout) sessions.delete(key);
  });
  await opened.page.goto(`${address}/nacos/#/${path}`);
  await opened.page.getByRole('heading', { level: 1 }).waitFor();
  return opened;
}

/** The page of a config in `public`. */
export const configPage = name => `config/public/DEFAULT_GROUP/${name}`;

/** Types at the end of the text in the editor of a config. */
export async function typeAtEnd(page, name, text) {
  await page.getByLabel(`Content of ${name}`).click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type(text);
}

/** Another place in the same page. */
export async function go(page, path) {
  await page.evaluate(to => (window.location.hash = to), `/${path}`);
}

/** Opens the import from the config list of an administrator, and selects a file. */
export async function selectImportFile(page, name, buffer) {
  await page.getByRole('button', { name: 'Import…' }).click();
  await page
    .getByLabel('Dump of the Nacos database, or exported configs')
    .setInputFiles({ name, mimeType: 'application/octet-stream', buffer });
}

/** Logs in as people do. */
export async function login(page, user = 'nacos', password = PASSWORD) {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('navigation', { name: 'Main' }).waitFor();
}

/** The button that publishes the open config. A change is shown before it is published. */
const next = page => page.locator('.aside [type=submit]:enabled');

/** Shows the change of the open config, as the first press does. A new config has none. */
export async function review(page) {
  await next(page).waitFor();
  // The page reads what was typed a tenth of a second after the first key. A timer of its own comes after that.
  await page.evaluate(() => new Promise(done => setTimeout(() => setTimeout(done), 100)));
  if (!(await next(page).innerText()).startsWith('Review')) return;
  await next(page).click();
  await page.getByText('Your draft (editable)').waitFor({ state: 'attached' });
}

/** Looks at the change of the open config, and presses the button that publishes or proposes it. */
export async function goOn(page) {
  await review(page);
  await next(page).click();
}

/** Publishes the change of the open config. Options and result are those of `release`. */
export async function publish(page, options) {
  await goOn(page);
  return UNDER_RULE ? release(page, null, options) : true;
}

/**
 * Ends the open release dialog with the button `name`. Under the rule, two ways take turns: another user approves and
 * publishes a proposal, or it is an emergency. `isOwn`: never the first way. Returns whether this page has published, and
 * so tells of the arrival and offers Undo.
 */
export async function release(page, name, { isOwn = false } = {}) {
  if (!UNDER_RULE) return confirm(page, name).then(() => true);
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: /^Propose( anyway)?$/, disabled: false }).waitFor();
  const emergency = dialog.getByRole('button', { name: 'Emergency publish…' });
  if (isOwn || (ruled.turn++ % 2 === 1 && (await emergency.count()) > 0)) {
    await emergency.click();
    await dialog.getByLabel('Reason for skipping approval').fill('night');
    await confirm(page, 'Publish now');
    return true;
  }
  const from = page.url();
  await confirm(page, /^Propose( anyway)?$/);
  await page.waitForURL(/#\/proposals\/\d+$/);
  const path = new URL(page.url()).hash.slice(2);
  ruled.approver ??= await visit(ruled.at, path, { user: APPROVER });
  await go(ruled.approver.page, path);
  await approveAndPublish(ruled.approver.page);
  assert.deepEqual(ruled.approver.wrong, []);
  await page.goto(from);
  await page.reload();
  await page.getByRole('heading', { level: 1 }).waitFor();
  return false;
}

/** Presses a button that releases without a question, unless a rule raises one. Options and result are those of `release`. */
export async function releaseAtOnce(page, name, options) {
  await page.getByRole('button', { name, exact: typeof name === 'string' }).click();
  return UNDER_RULE ? release(page, null, options) : true;
}

/** As `publish`, and waits for the line that tells of it. */
export async function published(page, line = 'Published to public.', options = {}) {
  if (await publish(page, options)) await page.getByText(line).waitFor();
}

/** On the page of a proposal that needs one more approval. */
export async function approveAndPublish(page) {
  await page.getByRole('button', { name: 'Approve', exact: true }).click();
  await page.getByRole('dialog').getByLabel('Also publish now').check();
  await confirm(page, 'Approve and publish');
  await page.getByText(/^Published by /).waitFor();
}

/** Presses the button of an open dialog, which closes when the work is done. */
export async function confirm(page, name) {
  const dialog = page.getByRole('dialog');
  // A pattern names what changes from run to run, such as a time.
  await dialog.getByRole('button', { name, exact: typeof name === 'string' }).click();
  await dialog.waitFor({ state: 'detached' });
}

/** A picture for people, in the folder `SHOTS`. */
export async function shoot(page, name) {
  if (!process.env.SHOTS) return;
  mkdirSync(process.env.SHOTS, { recursive: true });
  await page.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
}

/** No serious finding of axe-core on the page as it is. */
export async function isAccessible(page) {
  // The policy of the page forbids inline scripts; the test adds its own by the protocol of the browser.
  // Once for each document is enough.
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe);
  const findings = await page.evaluate(async () => {
    // A button that has just been enabled changes its colours gradually.
    const transitions = document.getAnimations().filter(one => one instanceof window.CSSTransition);
    await Promise.allSettled(transitions.map(one => one.finished));

    // Only the findings leave the page, because transferring the whole report costs as much as the scan.
    const { violations } = await window.axe.run(document, { resultTypes: ['violations'] });
    return violations
      .filter(one => ['serious', 'critical'].includes(one.impact))
      .map(one => `${one.id}: ${one.nodes[0].html}`);
  });
  assert.deepEqual(findings, [], page.url());
}

/** Nothing makes the page wider than its window. */
export async function fits(page, what) {
  const over = await page.evaluate(() => {
    const { clientWidth, scrollWidth } = document.documentElement;
    const isScrolled = one =>
      one && (/auto|scroll|hidden|clip/.test(window.getComputedStyle(one).overflowX) || isScrolled(one.parentElement));
    // The text of an element may stick out without making it wider.
    const out = [...document.querySelectorAll('main *, [role=dialog] *')].filter(
      one => one.getBoundingClientRect().right > clientWidth + 1 && !isScrolled(one.parentElement),
    );
    return scrollWidth > clientWidth + 1 || out.length > 0
      ? `${scrollWidth} > ${clientWidth}: ${out.slice(-1).map(one => one.outerHTML.slice(0, 200))}`
      : '';
  });
  assert.equal(over, '', `${what} is too wide`);
}
