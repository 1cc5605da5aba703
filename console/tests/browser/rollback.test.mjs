// Every front end asks for the same content when it rolls back. `HISTORIES=200` runs more random histories.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { PASSWORD, PROGRAM, go, setUp, visit } from './server.mjs';

// A short history also covers versions whose own row has expired.
const at = setUp({ settings: { RNACOS_CONFIG_HISTORY_MAX: '3' } });

const HISTORIES = Number(process.env.HISTORIES ?? 14);
const FIRST_SEED = Number(process.env.FIRST_SEED ?? 1);
/** Apart from its current version, the history of these configs only contains stopped gray releases. */
const ONLY_GRAY_CHANGES_SEEDS = [43, 65];
const NOTHING = 'nothing';

function seededRandom(seed) {
  let state = seed * 2654435761 + 1;
  return limit => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return (state >>> 16) % limit;
  };
}

function command(input, ...args) {
  const login = ['--url', at.server.address, '--user', 'nacos', '--password', PASSWORD];
  return spawnSync(PROGRAM, ['config', ...args, ...login], { input, encoding: 'utf8', env: {} });
}

/** Applies random changes. Returns the message of the last one if Activity lists it as a change of the stable version. */
async function createHistory(dataId, random) {
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId };
  await at.server.publish(dataId, 'value-0');
  let lastMessage = null;
  for (let step = 1 + random(5); step > 0; step -= 1) {
    const message = `${dataId} step ${step}.`;
    const before = await at.server.read(dataId);
    const kind = random(10);
    lastMessage = null;
    if (kind < 6 || before === undefined) {
      const content = `value-${random(3)}`;
      await at.server.publish(dataId, content, { changeMessage: message });
      if (content !== before) lastMessage = message;
    } else if (kind === 6) {
      await at.server.ask('DELETE', '/v3/admin/cs/config', name);
    } else {
      assert.equal(command('value-9', 'put', dataId, '--ips', '10.0.0.1').status, 0);
      assert.equal(command('', 'gray', kind === 7 ? 'stop' : 'promote', dataId).status, 0);
    }
  }
  return lastMessage;
}

async function offeredInDialog(page) {
  const dialog = page.getByRole('dialog', { name: /^Roll back / });
  const after = dialog.getByLabel('After', { exact: true }).getByText(/^value-\d$/);
  await after
    .or(dialog.getByText(/nothing to roll back|has been stopped|no earlier version|already has the content/))
    .waitFor();
  const offered = (await after.count()) > 0 ? await after.innerText() : NOTHING;
  await page.keyboard.press('Escape');
  await dialog.waitFor({ state: 'detached' });
  return offered;
}

/** The History tab marks one button as the main action if it proposes a rollback. */
async function offeredInHistory(page, dataId, wasDeleted) {
  await go(page, `config/public/DEFAULT_GROUP/${dataId}/history`);
  await page.getByRole('heading', { name: dataId, level: 1 }).waitFor();
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId, pageNo: 1, pageSize: 10 };
  const { pageItems } = await at.server.ask('GET', '/v3/console/cs/history/list', name);
  if (pageItems.every(row => row.publishType === 'gray')) {
    await page.getByText(`${pageItems.length} versions`).waitFor();
    assert.equal(
      await page.locator('main input[type=radio]:checked').count(),
      1,
      'only the current version is selected',
    );
    return NOTHING;
  }
  const older = page.getByLabel(/^Older: /).getByText(/^value-\d$/);
  await older
    .or(page.getByText(/The versions are identical|This is the only (stable )?version/))
    .first()
    .waitFor();
  const button = page.getByRole('button', { name: wasDeleted ? /^Restore version/ : /^Roll back to / });
  const isAfterGray = (await page.getByText('The newest change belongs to a gray release.').count()) > 0;
  return (await button.count()) > 0 && !isAfterGray ? older.innerText() : NOTHING;
}

test('the command, the History tab, Activity and the palette restore the same content', async () => {
  const { page, wrong } = await visit(at, 'services');
  const outcomes = new Set();
  const seeds = Array.from({ length: HISTORIES }, (_, index) => FIRST_SEED + index);
  for (const seed of new Set([...ONLY_GRAY_CHANGES_SEEDS, ...seeds])) {
    const dataId = `seed-${seed}-config`;
    const lastMessage = await createHistory(dataId, seededRandom(seed));
    const wasDeleted = (await at.server.read(dataId)) === undefined;
    const expected = /^\+(value-\d)/m.exec(command('', 'rollback', dataId, '--dry-run').stdout)?.[1] ?? NOTHING;
    outcomes.add(expected === NOTHING);

    assert.equal(await offeredInHistory(page, dataId, wasDeleted), expected, `History, seed ${seed}`);
    if (!wasDeleted) {
      await page.keyboard.press('Control+k');
      await page.getByRole('combobox', { name: 'Search everything' }).fill(`roll back ${dataId}`);
      await page.getByRole('option', { name: `Roll back ${dataId} in public` }).click();
      assert.equal(await offeredInDialog(page), expected, `palette, seed ${seed}`);
    }
    if (lastMessage) {
      await go(page, 'activity');
      await page.getByLabel('Name, address or reason').fill(lastMessage);
      await page.getByRole('row').filter({ hasText: lastMessage }).getByRole('button', { name: 'Show diff' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Roll back…' }).click();
      assert.equal(await offeredInDialog(page), expected, `Activity, seed ${seed}`);
    }
  }
  assert.equal(outcomes.size, 2, 'some histories can be rolled back, and some cannot');
  assert.deepEqual(wrong, []);
});
