// Makes the pictures of docs/guides/web-console.md from a running server with data and connected applications:
//   node console/tests/docScreenshots.mjs http://127.0.0.1:8848 PASSWORD NAMESPACE/GROUP/CONFIG NAMESPACE/GROUP/SERVICE NAMESPACE/PROMPT [PICTURE…]
//
// PASSWORD is that of the user `nacos`. At least two applications must listen to the config. One of them gets a gray
// version for a moment, so no rule may cover it. Another user's proposal must be open. With `BUILT=1`, the page that `npx vite build` has made.
import { mkdirSync, writeFileSync } from 'node:fs';
import { openPage, startBrowser } from './browser/server.mjs';

const [address, password, config, service, prompt, ...wanted] = process.argv.slice(2);
const folder = new URL('../../docs/pictures/', import.meta.url).pathname;
const size = { width: 1280, height: 760 };

const change = async page => {
  await page.locator('.cm-content').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('# checked by two people\n');
};

const showCharts = page => page.setViewportSize({ ...size, height: 900 });

/** By name: the page, and what is done there before the picture. Each returns how to revert that. A name with `-zh` is in Chinese. */
const PICTURES = {
  overview: ['', showCharts],
  'overview-zh': ['', showCharts],
  activity: ['activity', async () => undefined],
  review: [
    `config/${config}`,
    async page => {
      await change(page);
      await page.getByRole('button', { name: /^Review and/ }).click();
      await page.getByText('Your draft (editable)').waitFor();
      return () => page.getByRole('button', { name: 'Discard draft' }).click();
    },
  ],
  release: [
    `config/${config}`,
    async page => {
      await change(page);
      await page.getByRole('button', { name: 'Start gray release (10%)…' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Start gray release' }).click();
      await page.getByRole('group', { name: 'Gray version' }).getByText('1 client', { exact: true }).waitFor();
      await page.locator('.cm-merge-b').waitFor();
      return async () => {
        await page.getByRole('button', { name: 'Stop gray release…' }).click();
        await page.getByRole('dialog').getByRole('button', { name: 'Stop gray release' }).click();
      };
    },
  ],
  proposal: [
    'proposals',
    async page => {
      await page.locator('main a[href^="#/proposals/"]').first().click();
      await page.locator('.cm-content').first().waitFor();
    },
  ],
  prompt: [`ai/prompts/${prompt}`, async () => undefined],
  stages: ['configs/stages', async () => undefined],
  callers: [`service/${service}/callers`, async () => undefined],
};

mkdirSync(folder, { recursive: true });
const browser = await startBrowser();
try {
  for (const [name, [path, prepare]] of Object.entries(PICTURES)) {
    if (wanted.length > 0 && !wanted.includes(name)) continue;
    const { page, context } = await openPage(browser, address, {
      viewport: size,
      colorScheme: 'light',
      locale: name.endsWith('-zh') ? 'zh-CN' : 'en-US',
    });
    const answer = await context.request.post(`${address}/v3/auth/user/login`, {
      headers: { 'X-Rnacos-Console': '1' },
      form: { username: 'nacos', password },
    });
    if (!answer.ok()) throw new Error(await answer.text());
    const protocol = await context.newCDPSession(page);
    await page.goto(`${address}/nacos/#/${path}`);
    await page.getByRole('heading', { level: 1 }).waitFor();
    const takeBack = await prepare(page);
    await page.waitForLoadState('networkidle');
    // Some marks are faded in.
    await page.waitForTimeout(500);
    const { data } = await protocol.send('Page.captureScreenshot', { format: 'webp', quality: 85 });
    writeFileSync(`${folder}${name}.webp`, Buffer.from(data, 'base64'));
    await takeBack?.();
    await page.waitForTimeout(500);
    await context.close();
  }
} finally {
  await browser.close();
}
