// Backups, and what a browser remembers.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { PROGRAM, setUp, shoot, until, visit } from './server.mjs';

const at = setUp();

test('a backup is downloaded with or without users', async () => {
  await at.server.publish('kept.txt', 'of the backup');
  const { page, wrong } = await visit(at, 'backups');
  await page.getByText('Node 1 has no scheduled backups').waitFor();
  const save = async () => {
    const [saved] = await Promise.all([page.waitForEvent('download'), page.getByText('Download a backup').click()]);
    assert.match(saved.suggestedFilename(), /\.backup$/);
    return JSON.parse(execFileSync(PROGRAM, ['backup', 'verify', '--json', await saved.path()], { encoding: 'utf8' }));
  };
  const whole = await save();
  assert.deepEqual([whole.counts.configs, whole.counts.users, whole.manifest.withUsers], [1, 1, true]);
  await page.getByLabel('Include users, permissions and the audit log').uncheck();
  const some = await save();
  assert.deepEqual([some.counts.configs, some.counts.users, some.manifest.withUsers], [1, 0, false]);
  await shoot(page, 'backups');
  assert.deepEqual(wrong, []);
});

test('language, theme and density stay in this browser', async () => {
  const { page, wrong } = await visit(at, 'settings');
  const shown = () =>
    page.evaluate(() => ({ ...document.documentElement.dataset, lang: document.documentElement.lang }));
  await page.getByLabel('Compact rows').check();
  await page.getByLabel('Theme').selectOption('dark');
  await page.getByLabel('Language').selectOption('zh-CN');
  await page.getByRole('heading', { name: '设置' }).waitFor();
  await page.reload();
  await page.getByRole('heading', { name: '设置' }).waitFor();
  assert.deepEqual(await shown(), { theme: 'dark', density: 'compact', lang: 'zh-CN' });
  await page.getByRole('button', { name: 'English' }).click();
  await page.getByRole('heading', { name: 'Settings' }).waitFor();
  assert.deepEqual(wrong, []);
});

test('the first load in Chinese is below 200 KiB', async () => {
  const { page } = await visit(at, '', { locale: 'zh-CN' });
  const files = await page.evaluate(() =>
    window.performance
      .getEntriesByType('resource')
      .map(({ name, startTime, encodedBodySize }) => ({ name, startTime, encodedBodySize })),
  );
  // The overview asks for its data once it is loaded. Later files are prefetched.
  const loaded = await until('the overview asks for its data', () =>
    page.evaluate(
      () =>
        window.performance.getEntriesByType('resource').find(one => one.name.includes('/rnacos/services?'))?.startTime,
    ),
  );
  const first = files.filter(one => one.name.includes('/assets/') && one.startTime < loaded);
  const bytes = first.reduce((sum, one) => sum + one.encodedBodySize, 0);
  assert.ok(first.length > 3 && bytes < 200 << 10, `${bytes} bytes in ${first.map(one => one.name).join(' ')}`);
});

test('the overview is in Chinese before the remaining translations load', async () => {
  const { page, wrong } = await visit(at, '');
  let release;
  const released = new Promise(resolve => (release = resolve));
  await page.route('**/assets/zh-*.js', route => released.then(() => route.fallback()));
  await page.evaluate(() => localStorage.setItem('language', 'zh-CN'));
  await page.reload();
  await page.locator('main h1', { hasText: /[一-鿿]/ }).waitFor();
  await page.getByRole('link', { name: '变更申请', exact: true }).click();
  release();
  await page.getByText('没有等待你处理的变更申请').waitFor();
  assert.deepEqual(wrong, []);
});
