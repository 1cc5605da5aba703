// The tasks of `clicks.mjs` in the AI registry.
import { until } from '../browser/server.mjs';

const PROMPT = { promptKey: 'summary' };

let server;

/** A prompt that lacks its full stop. */
export async function fillAi(ofTest) {
  server = ofTest;
  await server.ask('POST', '/v3/admin/ai/prompt', { ...PROMPT, version: '1.0.0', template: 'Summarize {{text}}' });
}

async function correctPrompt({ open, press, type, click, dialog, page }) {
  await open('summary');
  await page.locator('[contenteditable]:focus').waitFor();
  await press('Control+End');
  await type('.');
  await click('button', 'Review and publish…');
  await click('button', 'Publish to public', dialog);
  await until(
    'programs get the corrected prompt',
    async () => (await server.ask('GET', '/v3/client/ai/prompt', PROMPT)).template === 'Summarize {{text}}.',
  );
}

export const aiTasks = [{ name: 'Correct a prompt', limit: 3, work: correctPrompt }];
