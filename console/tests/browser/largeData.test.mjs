// Every page with the amounts of data that installations have: 40 namespaces, configs of 20 KB and 500 KB, 300 versions,
// and a service of 2,000 instances.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { before, test } from 'node:test';
import { configPage, confirm, fits, go, selectImportFile, setUp, shoot, typeAtEnd, until, visit } from './server.mjs';

const at = setUp();
const NAMESPACES = Array.from({ length: 40 }, (_, number) => `team-${number}`);
const SERVICE = 'service/public/DEFAULT_GROUP/shop';

/** A gateway config with six lines per route. The routes in `changed` have another timeout. */
function routes(count, changed = []) {
  const route = number =>
    [
      `  - id: service-${number}`,
      `    uri: lb://service-${number}`,
      '    predicates:',
      `      - Path=/api/version-1/internal/service-${number}/**`,
      '    metadata:',
      `      response-timeout: ${changed.includes(number) ? 9000 : 3000}`,
    ].join('\n');
  return `routes:\n${Array.from({ length: count }, (_, number) => route(number)).join('\n')}\n`;
}

async function inBatches(count, work) {
  for (let from = 0; from < count; from += 50) {
    await Promise.all(Array.from({ length: Math.min(50, count - from) }, (_, offset) => work(from + offset)));
  }
}

async function fill() {
  const { server } = at;
  await inBatches(NAMESPACES.length, async number => {
    const namespaceId = NAMESPACES[number];
    await server.ask('POST', '/v3/admin/core/namespace', {
      customNamespaceId: namespaceId,
      namespaceName: `Team ${number} of the platform`,
    });
    for (const name of ['app.yaml', 'db.yaml'])
      await server.publish(name, `owner: ${namespaceId}\n`, { namespaceId, type: 'yaml' });
  });
  for (const [name, count] of [
    ['routes.yaml', 125],
    ['huge.yaml', 3_000],
  ]) {
    await server.publish(name, routes(count), { type: 'yaml' });
    await server.publish(name, routes(count, [0, 30, 60, 90, count - 1]), { type: 'yaml' });
  }
  await inBatches(300, number => server.publish('busy.yaml', `size: ${number}\n`, { type: 'yaml' }));
  await inBatches(2_000, number => {
    const metadata = JSON.stringify({ zone: number % 2 ? 'a' : 'b', version: `2.8.${number % 13}` });
    return server.register('shop', `10.0.${Math.floor(number / 250)}.${(number % 250) + 1}`, {
      metadata,
      healthy: number !== 7,
    });
  });
  await server.register('stray', '10.1.0.1', { namespaceId: 'Production' });
}

before(async () => {
  await until(
    'the administrator can log in',
    () => at.server?.ask('GET', '/v3/console/core/namespace/list').catch(() => null),
    60,
  );
  await fill();
});

const PAGES = [
  '',
  'configs',
  'configs?namespaceId=team-39',
  'configs/deleted',
  'configs/stages',
  ...[
    'routes.yaml',
    'huge.yaml',
    'huge.yaml/history',
    'busy.yaml/history',
    'routes.yaml/details',
    'routes.yaml/readers',
  ].map(configPage),
  'secrets',
  'proposals',
  'services',
  ...['', '/callers', '/subscribers', '/changes', '/settings'].map(tab => SERVICE + tab),
  'machines?address=10.0.',
  'clients',
  'ai',
  'namespaces',
  'access',
  'access/roles',
  'activity',
  'cluster',
  'backups',
  'webhooks',
  'migration',
  'settings',
];

for (const width of [1280, 390]) {
  test(`every page loads and fits at ${width} px`, async () => {
    const { page, wrong } = await visit(at, 'settings', { viewport: { width, height: 860 } });
    let pending = 0;
    page.on('request', () => (pending += 1));
    for (const event of ['requestfinished', 'requestfailed']) page.on(event, () => (pending -= 1));
    for (const path of PAGES) {
      await go(page, path);
      await page.waitForTimeout(250);
      await until(`${path} is loaded`, () => pending <= 0);
      await page.getByRole('heading', { level: 1 }).waitFor();
      await fits(page, path);
      await shoot(page, `large-${width}-${path.replace(/\W+/g, '-')}`);
    }
    assert.deepEqual(wrong, []);
  });
}

test('a diff marks only the changed lines, and its folded lines can be searched', async () => {
  for (const name of ['routes.yaml', 'huge.yaml']) {
    const { page } = await visit(at, configPage(`${name}/history`), { viewport: { width: 1280, height: 2_000 } });
    const marked = page.locator('.cm-merge-b .cm-changedLine');
    await until('five lines are marked', async () => (await marked.count()) === 5);
    await page.keyboard.press('Control+f');
    await page.keyboard.type('service-110/');
    await page.keyboard.press('Enter');
    await page.locator('.cm-searchMatch-selected').waitFor();
    assert.ok(await page.locator('.cm-mergeView').evaluate(view => view.scrollTop > 0), 'the diff has scrolled');
  }
});

test('neither a double click nor a held key publishes a draft', async () => {
  await at.server.publish('careful.yaml', 'size: 1\n', { type: 'yaml' });
  const { page } = await visit(at, configPage('careful.yaml'));
  await typeAtEnd(page, 'careful.yaml', 'draft: true');
  await page.getByRole('button', { name: /^Review and publish/ }).dblclick({ delay: 60 });
  await page.getByText('Your draft (editable)').waitFor();
  await page.getByText('Edit', { exact: true }).click();
  await page.keyboard.down('Control');
  for (let repeat = 0; repeat < 5; repeat += 1) await page.keyboard.down('Enter');
  await page.getByText('Your draft (editable)').waitFor();
  await page.waitForTimeout(1_000);
  assert.equal(await at.server.read('careful.yaml'), 'size: 1\n');
});

test('an export is one file, reports its count, and can be imported into a new namespace', async () => {
  const { page, wrong } = await visit(at, 'configs');
  await page.getByLabel('Select this page').waitFor();
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Export all' }).click();
  await page.getByRole('dialog').getByLabel('Namespace').selectOption('team-39');
  await shoot(page, 'large-export');
  const [saved] = await Promise.all([page.waitForEvent('download'), confirm(page, 'Export')]);
  await page.getByText('Exported 2 configs from Team 39 of the platform.').waitFor();

  await selectImportFile(page, 'configs.zip', readFileSync(await saved.path()));
  await page.getByRole('button', { name: 'New namespace' }).click();
  await page.getByRole('dialog').getByLabel(/^ID/).fill('team-new');
  await page.getByRole('dialog').getByLabel(/^Name/).fill('New team');
  await page.getByRole('button', { name: 'Create', exact: true }).click();
  await page.getByText('To be written: 2').waitFor();
  await confirm(page, 'Import');
  assert.equal(await at.server.read('db.yaml', 'DEFAULT_GROUP', 'team-new'), 'owner: team-39\n');
  assert.deepEqual(wrong, []);
});

test('a filter matches a whole label, and clears the selection', async () => {
  const { page } = await visit(at, SERVICE);
  await page.getByLabel('Filter instances').fill('version=2.8.1');
  await page.getByRole('button', { name: 'Select all 154 matches' }).click();
  await page.getByText('154 selected').waitFor();
  await page.getByLabel('Filter instances').fill('10.0.0.1');
  await page.getByText('154 selected').waitFor({ state: 'detached' });
  await until('one row is left', async () => (await page.getByLabel(/^Select 10/).count()) === 1);
});

test('the overview and the searches include a namespace that was never created', async () => {
  const { page } = await visit(at, '');
  await page.locator('.tile.is-warn', { hasText: '1 unhealthy' }).waitFor();
  assert.equal(await page.locator('.tile.is-bad').count(), 0);
  await page.getByRole('link', { name: /^Services 2 / }).waitFor();
  await go(page, 'services?name=stray');
  await page.getByText('Production (unknown namespace)').filter({ visible: true }).waitFor();
});
