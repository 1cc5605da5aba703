// Every page, in both languages, light and dark, on a desk and on a phone.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fits, go, isAccessible, setUp, shoot, until, visit } from './server.mjs';
import { looksRight } from './visualChecks.mjs';

const at = setUp();

const PAGES = [
  '',
  'configs',
  'configs/deleted',
  'configs/stages',
  'secrets',
  'activity',
  'activity?range=hour',
  'activity?kind=logins',
  'proposals',
  'webhooks',
  'config/public/DEFAULT_GROUP/shop.yaml',
  'config/public/DEFAULT_GROUP/shop.yaml/readers',
  'config/public/DEFAULT_GROUP/shop.yaml/history',
  'config/public/DEFAULT_GROUP/shop.yaml/details',
  'services',
  'service/public/DEFAULT_GROUP/cart',
  'service/public/DEFAULT_GROUP/cart/callers',
  'service/public/DEFAULT_GROUP/cart/changes',
  'service/public/DEFAULT_GROUP/cart/subscribers',
  'service/public/DEFAULT_GROUP/cart/settings',
  'machines',
  'machines?address=192.168.100.200',
  'clients',
  'namespaces',
  'namespaces/id/prod',
  'configs/stages?stages=public,prod',
  'ai',
  'ai/agents',
  'ai/prompts',
  'ai/skills',
  'access',
  'access/roles',
  'access/refused',
  'access/effective',
  'access/tokens',
  'cluster',
  'backups',
  'migration',
  'migration/following',
  'settings',
];

const SCREENS = {
  desk: {},
  'small-desk-zh': { viewport: { width: 1024, height: 800 }, locale: 'zh-CN', colorScheme: 'dark' },
  phone: { viewport: { width: 390, height: 780 }, colorScheme: 'dark' },
  'phone-zh': { viewport: { width: 390, height: 780 }, locale: 'zh-CN' },
};

const QUIET_MS = 120;

let filled;

async function fill() {
  for (const size of [10, 20])
    await at.server.publish('shop.yaml', `size: ${size}`, { type: 'yaml', desc: 'The shop' });
  for (const port of [8080, 18080]) await at.server.register('cart', '192.168.100.200', { port });
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'prod', namespaceName: 'Production' });
  await at.server.publish('gateway.yaml', 'size: 10', { type: 'yaml', namespaceId: 'prod' });
}

/**
 * Returns a function that waits until the page has had no open request for a moment. Playwright's `networkidle` does not
 * wait again when only the hash of the address changes.
 */
function watchRequests(page) {
  const open = new Set();
  let last = 0;
  const answered = request => open.delete(request) && (last = Date.now());
  page.on('request', request => open.add(request));
  page.on('response', answer => answered(answer.request()));
  page.on('requestfailed', answered);
  return () => {
    last = Date.now();
    return until('the page has its answers', () => open.size === 0 && Date.now() - last > QUIET_MS);
  };
}

for (const [name, options] of Object.entries(SCREENS)) {
  test(`every page loads: ${name}`, async () => {
    await (filled ??= fill());
    const { page, wrong } = await visit(at, 'settings', options);
    const loaded = watchRequests(page);
    for (const path of PAGES) {
      await go(page, path);
      await page.getByRole('heading', { level: 1 }).waitFor();
      await loaded();
      assert.equal(await page.getByText(/Failed to load|Could not load|无法加载/).count(), 0, path);
      await fits(page, `${name} ${path}`);
      await looksRight(page, `${name} ${path}`);
      await isAccessible(page);
      await shoot(page, `${name}-${path.replace(/\W/g, '-') || 'overview'}`);
    }
    assert.deepEqual(wrong, []);
  });
}
