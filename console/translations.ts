import { readFileSync } from 'node:fs';
import type { Plugin } from 'vite';
import { keysIn } from './src/i18n/keyExtraction.ts';
import { zh } from './src/i18n/zh.ts';

const PLACEHOLDER = '__FIRST_PAGE_TRANSLATIONS__';

/** Reduces `zh.firstPage.ts` to the translations used by the entry chunk, the overview and their static imports. */
export const firstPageTranslations = (): Plugin => ({
  name: 'first-page-translations',
  apply: 'build',
  enforce: 'pre',
  load: id => (id.endsWith('/src/i18n/zh.firstPage.ts') ? `export const zh = ${PLACEHOLDER};` : null),
  renderChunk(code, _chunk, _options, { chunks }) {
    if (!code.includes(PLACEHOLDER)) return null;
    const first = new Set(
      Object.values(chunks).filter(
        chunk => chunk.isEntry || chunk.moduleIds.some(id => id.endsWith('/src/pages/overview.tsx')),
      ),
    );
    for (const chunk of first) for (const name of chunk.imports) first.add(chunks[name]!);
    const sources = [...first].flatMap(chunk => chunk.moduleIds).filter(id => /\.tsx?$/.test(id));
    const keys = new Set(sources.flatMap(id => keysIn(readFileSync(id, 'utf8'))));
    return code.replace(PLACEHOLDER, () =>
      JSON.stringify(Object.fromEntries(Object.entries(zh).filter(([key]) => keys.has(key)))),
    );
  },
});
