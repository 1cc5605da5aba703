// Requests that fail: the page says so and offers to try again.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ERROR_MESSAGE } from './rewording.mjs';
import { confirm, go, isAccessible, setUp, shoot, until, visit } from './server.mjs';

const at = setUp();

const PAGES = [
  '',
  'configs',
  'configs/deleted',
  'config/public/DEFAULT_GROUP/some.txt',
  'config/public/DEFAULT_GROUP/some.txt/history',
  'config/public/DEFAULT_GROUP/some.txt/readers',
  'services',
  'service/public/DEFAULT_GROUP/some',
  'service/public/DEFAULT_GROUP/some/subscribers',
  'service/public/DEFAULT_GROUP/some/settings',
  'machines?address=10',
  'clients',
  'namespaces',
  'namespaces/id/public',
  'configs/stages',
  'proposals',
  'access',
  'access/roles',
  'access/refused',
  'access/effective?user=nacos',
  'access/tokens',
  'activity',
  'cluster',
  'backups',
  'migration',
  'migration/following',
];

/** All requests of the page, but not the one that asks who uses it. */
const DATA = /\/v3\/(?!console\/rnacos\/session)/;

const WAYS = {
  'an error of the server': {
    answer: route => route.fulfill({ status: 500, json: { code: 500, message: ERROR_MESSAGE } }),
    told: ERROR_MESSAGE,
  },
  'a refusal': {
    answer: route =>
      route.fulfill({
        status: 403,
        headers: { 'x-rnacos-reason': 'permission-denied' },
        json: { code: 403, message: ERROR_MESSAGE },
      }),
    told: /Access denied/,
  },
  'no connection': { answer: route => route.abort('connectionrefused'), told: /The server is not responding/ },
};

for (const [way, { answer, told }] of Object.entries(WAYS)) {
  test(`every page reports ${way}, and loads on retry`, async () => {
    await at.server.publish('some.txt', 'some');
    await at.server.register('some', '10.0.0.1');
    const left = [...PAGES];
    const see = async () => {
      const { page, context, wrong } = await visit(at, 'settings');
      for (let path = left.shift(); path !== undefined; path = left.shift()) {
        await context.route(DATA, answer);
        await go(page, path);
        await page.reload();
        await page
          .getByText(told)
          .first()
          .waitFor({ timeout: 30_000 })
          .catch(error => assert.fail(`${path} does not tell: ${error.message}`));
        if (path === 'configs') await isAccessible(page);
        await shoot(page, `${way.replaceAll(' ', '-')}-${path.replace(/\W/g, '-')}`);
        const again = page.getByRole('button', { name: 'Retry' });
        assert.ok((await again.count()) > 0, `${path} offers nothing`);
        await context.unroute(DATA);
        // Some pages have several parts; each goes away with its button.
        await until(`${path} is loaded`, async () => {
          // A part can reload itself before the click. Unlike a locator, a handle then fails instead of waiting.
          const [button] = await again.elementHandles();
          await button?.click().catch(() => null);
          return (await page.getByText(told).count()) === 0;
        });
      }
      assert.deepEqual(wrong, []);
    };
    // Requests without a connection are repeated for some seconds, so several pages wait at a time.
    await Promise.all([see(), see(), see(), see()]);
  });
}

test('a failed write is reported and succeeds on retry', async () => {
  await at.server.publish('some.txt', 'some');
  const { page, context, wrong } = await visit(at, 'configs');
  const { answer } = WAYS['an error of the server'];

  // A dialog stays open.
  await page.getByLabel('Select some.txt, DEFAULT_GROUP, public').check();
  await page.getByRole('button', { name: 'Delete…' }).click();
  await page.getByRole('button', { name: 'Delete 1 config', disabled: false }).waitFor();
  await context.route(DATA, answer);
  await page.getByRole('button', { name: 'Delete 1 config' }).click();
  await page.getByRole('dialog').getByText(ERROR_MESSAGE).waitFor();
  assert.equal(await at.server.read('some.txt'), 'some');
  await context.unroute(DATA);
  await confirm(page, 'Delete 1 config');
  assert.equal(await at.server.read('some.txt'), undefined);

  // What has no dialog is told above the page.
  await go(page, 'activity');
  await page
    .getByRole('rowheader', { name: /some\.txt/ })
    .first()
    .waitFor();
  await context.route(DATA, answer);
  await page.getByRole('button', { name: 'Export' }).click();
  await page.getByText('The operation failed.').waitFor();
  await isAccessible(page);
  await shoot(page, 'not-done');
  await context.unroute(DATA);
  await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Try again' }).click()]);
  await page.getByText('The operation failed.').waitFor({ state: 'detached' });
  assert.deepEqual(wrong, []);
});
