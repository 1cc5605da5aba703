// Two users edit, publish, undo and delete one config in a random order.
//
// Every value that a user enters is a unique token. The test compares the config before and after each write. A token
// of the other user may disappear only if the writer's page has shown it, and the writer has asked for that change.
//
// `CONCURRENT_EDITS=FIRST-LAST:STEPS`, such as `1-20:300`, selects the seeds and the length of each run.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configPage, go, setUp, until, visit } from './server.mjs';

const at = setUp();

const selection = /^(\d+)(?:-(\d+))?:(\d+)$/.exec(process.env.CONCURRENT_EDITS ?? '2:50');
assert.ok(selection, 'CONCURRENT_EDITS must have the form FIRST-LAST:STEPS');
const FIRST_SEED = Number(selection[1]);
const LAST_SEED = Number(selection[2] ?? selection[1]);
const STEPS = Number(selection[3]);

const KEYS = ['k0', 'k1', 'k2'];
const INITIAL = KEYS.map(key => `${key}=initial`).join('\n-\n');
const TOKEN = /(?:ann|bob)_\d+_/g;
const FIELD_LABELS = { desc: 'Config description', appName: 'Application', configTags: 'Tags' };
const PARTS = [...KEYS, ...Object.keys(FIELD_LABELS)];

/** Mulberry32. Returns a function that picks one of its choices. */
function pickerFor(seed) {
  let state = seed;
  return choices => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return choices[((mixed ^ (mixed >>> 14)) >>> 0) % choices.length];
  };
}

/** Runs in the page. Its timers of 5 s, among them the poll for changes, fire only when the test says so. */
function holdPolls() {
  const held = new Map();
  for (const kind of ['Interval', 'Timeout']) {
    const start = window[`set${kind}`];
    const stop = window[`clear${kind}`];
    window[`set${kind}`] = (work, ms, ...rest) => {
      if (ms !== 5_000) return start(work, ms, ...rest);
      const id = start(() => {}, 2 ** 30);
      held.set(id, { work, isRepeated: kind === 'Interval' });
      return id;
    };
    window[`clear${kind}`] = id => {
      held.delete(id);
      stop(id);
    };
  }
  window.firePolls = () => {
    for (const [id, { work, isRepeated }] of [...held]) {
      if (!isRepeated) held.delete(id);
      work();
    }
  };
}

/** Each action is one task of the page, and does nothing if its control is missing. So no timing can make it fail. */
class User {
  /** The tokens that the page has shown. */
  seen = new Set();
  /** The parts of the config that the draft changes on purpose. */
  intended = new Set();
  /** The same for the last publish, which an undo turns into a draft again. */
  lastIntended = [];
  requests = new Set();

  constructor(name, { page, context, wrong }, path) {
    Object.assign(this, { name, page, context, wrong, path });
    page.on('request', request => this.requests.add(request));
    for (const end of ['requestfinished', 'requestfailed']) page.on(end, request => this.requests.delete(request));
  }

  async look() {
    const text = await this.page.evaluate(() =>
      [document.body.textContent, ...[...document.querySelectorAll('input')].map(input => input.value)].join(' '),
    );
    for (const token of text.match(TOKEN) ?? []) this.seen.add(token);
  }

  /** Waits until the page is idle, so that a seed repeats its run. The checks do not rely on that. */
  async settle() {
    const render = () =>
      this.page.evaluate(() => new Promise(done => window.requestAnimationFrame(() => setTimeout(done))));
    await until(`the page of ${this.name} is idle`, async () => {
      if (this.requests.size > 0) return false;
      await render();
      await render();
      return this.requests.size === 0;
    });
    await this.look();
  }

  press(selector, label = '') {
    return this.page.evaluate(
      ([selector, label]) => {
        const control = [...document.querySelectorAll(selector)].find(one => one.textContent.startsWith(label));
        control?.click();
        return control !== undefined && !control.disabled;
      },
      [selector, label],
    );
  }

  has(selector) {
    return this.page.evaluate(selector => document.querySelector(selector) !== null, selector);
  }

  async editLine(key, token) {
    await this.press('.segments label', 'Edit');
    this.intended.add(key);
    await this.page.evaluate(
      ([key, token, initial]) => {
        const editor = document.querySelector('.cm-content[aria-label^="Content of"]');
        const isEmpty = editor?.textContent === '';
        const line = [...(editor?.children ?? [])].find(one => isEmpty || one.textContent.startsWith(`${key}=`));
        if (!line) return;
        editor.focus();
        window.getSelection().selectAllChildren(line);
        const text = isEmpty ? initial.replace(`${key}=initial`, `${key}=${token}`) : `${key}=${token}`;
        document.execCommand('insertText', false, text);
      },
      [key, token, INITIAL],
    );
  }

  /** A tag is added to the last two. */
  editField(field, token) {
    this.intended.add(field);
    return this.page.evaluate(
      ([label, token]) => {
        const field = [...document.querySelectorAll('.aside .field')].find(one => one.textContent.startsWith(label));
        const input = field?.querySelector('input');
        if (!input) return;
        const kept = label === 'Tags' ? input.value.split(',').filter(Boolean).slice(-2) : [];
        input.select();
        input.focus();
        document.execCommand('insertText', false, [...kept, token].join(','));
      },
      [FIELD_LABELS[field], token],
    );
  }

  /** The review, and the publish. */
  async publish() {
    const isReview = await this.press('.aside [type=submit]', 'Review');
    if (isReview) await this.settle();
    await this.press('.aside [type=submit]', 'Publish');
  }

  /** Performs one action, and returns its description. */
  async act(pick, token) {
    if (await this.has('[role=dialog]')) {
      const action = pick(['confirm', 'confirm', 'confirm', 'poll', 'cancel']);
      // A user confirms only when the diff has loaded.
      if (action === 'confirm' && (await this.press('[role=dialog]:has(.cm-content) [type=submit]'))) return action;
      if (action === 'poll') await this.page.evaluate(() => window.firePolls());
      else if (!(await this.press('[role=dialog] button', 'Cancel'))) await this.press('[role=dialog] button', 'Close');
      return action === 'poll' ? action : 'cancel';
    }
    if (this.page.url().endsWith('/history')) return go(this.page, this.path).then(() => 'return to the editor');
    if (await this.press('main button', 'Create config')) return 'create';

    const resolution = pick(['Use my', 'Use changes by', 'Use published', 'Keep both']);
    if (await this.has('.note[role=alert] button')) {
      if (resolution === 'Use my') KEYS.forEach(key => this.intended.add(key));
      if (await this.press('.note[role=alert] button', resolution)) return resolution;
    }

    const action = pick([
      'edit',
      'edit',
      'ship',
      'ship',
      'ship',
      'ship',
      'publish',
      'publish',
      'undo',
      'undo',
      'poll',
      'poll',
      'delete',
      'reload',
    ]);
    const part = pick(PARTS);
    const isEdit = action === 'edit' || action === 'ship';
    if (isEdit) await (KEYS.includes(part) ? this.editLine(part, token) : this.editField(part, token));
    // Ctrl+Enter reads the editor immediately, while the button waits for a pause in typing.
    if (action === 'ship') await this.page.keyboard.press('Control+Enter').then(() => this.settle());
    if (action === 'ship' || action === 'publish') await this.publish();
    if (action === 'undo') await this.press('.note button', 'Undo');
    if (action === 'poll') await this.page.evaluate(() => window.firePolls());
    if (action === 'delete') await this.press('.head button', 'Delete');
    if (action === 'reload') await this.reload();
    return isEdit ? `${action} ${part}=${token}` : action;
  }

  async reload() {
    await this.page.reload();
    this.requests.clear();
    await this.page.locator('main .cm-content, main .empty').first().waitFor();
  }
}

/** The tokens of the published config, each with the part that has it. */
async function publishedTokens(dataId) {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId };
  const config = await at.server.ask('GET', '/v3/console/cs/config', name);
  const lines = (config?.content ?? '').split('\n').map(line => [line.split('=')[0], line]);
  const fields = Object.keys(FIELD_LABELS).map(field => [field, config?.[field] ?? '']);
  return new Map(
    [...lines, ...fields].flatMap(([part, text]) => (text.match(TOKEN) ?? []).map(token => [token, part])),
  );
}

/** Executes a write of a user, and records what it has removed without that user's knowledge. */
async function checkWrite(run, user, route) {
  const { changes, dryRun } = route.request().postDataJSON();
  await user.look();
  const before = await publishedTokens(run.dataId);
  const response = await route.fetch();
  const after = await publishedTokens(run.dataId);

  if (response.ok() && !dryRun) {
    const isPublish = changes?.[0].content !== undefined;
    for (const [token, part] of before) {
      if (after.has(token) || token.startsWith(user.name)) continue;
      if (!user.seen.has(token)) run.losses.push(`${user.name} removed ${token} without seeing it`);
      else if (isPublish && !user.intended.has(part))
        run.losses.push(`${user.name} removed ${token} without editing ${part}`);
    }
    run.writes += 1;
    if (isPublish) {
      user.lastIntended = [...user.intended];
      user.intended.clear();
    } else if (!changes) user.lastIntended.forEach(part => user.intended.add(part));
  }
  run.log.push(`  ${dryRun ? 'dry run' : 'write'} of ${user.name}: ${response.status()}`);
  await route.fulfill({ response });
}

for (let seed = FIRST_SEED; seed <= LAST_SEED; seed += 1) {
  test(`no user removes the other's change unknowingly (seed ${seed})`, async context => {
    const run = { dataId: `shared-${seed}.txt`, losses: [], log: [], writes: 0, queue: Promise.resolve() };
    const path = configPage(run.dataId);
    await at.server.publish(run.dataId, INITIAL, { type: 'text' });
    const users = [];
    for (const name of ['ann', 'bob']) {
      if (seed === FIRST_SEED) await at.server.addUser(name);
      const user = new User(name, await visit(at, path, { user: name }), path);
      context.after(() => user.context.close());
      await user.page.addInitScript(holdPolls);
      await user.page.route(
        url => url.pathname.endsWith('/rnacos/releases'),
        route => (run.queue = run.queue.then(() => checkWrite(run, user, route))),
      );
      await user.reload();
      users.push(user);
    }

    const pick = pickerFor(seed);
    for (let step = 1; step <= STEPS && run.losses.length === 0; step += 1) {
      const user = pick(users);
      await user.look();
      const action = await user.act(pick, `${user.name}_${step}_`);
      await user.settle();
      run.log.push(`${step} ${user.name}: ${action}`);
    }
    await run.queue;

    assert.deepEqual(run.losses, [], [...run.log, ...run.losses].join('\n'));
    assert.ok(run.writes > 0, run.log.join('\n'));
    context.diagnostic(`${run.writes} writes`);
    for (const user of users) assert.deepEqual(user.wrong, []);
  });
}
