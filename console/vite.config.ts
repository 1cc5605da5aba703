import tailwindcss from '@tailwindcss/vite';
import react from '@vitejs/plugin-react';
import { defineConfig } from 'vitest/config';
import { firstPageTranslations } from './translations.ts';

// `npm run dev` passes what the console asks for on to a server on its usual port.
const server = process.env['RNACOS_ADDRESS'] ?? 'http://127.0.0.1:8848';

// Stable names for files and exports keep a change from spreading to its importers. crates/assets inserts the hash.
const name = 'assets/[name]-BUNDLEHASH';
const output = {
  entryFileNames: `${name}.js`,
  chunkFileNames: `${name}.js`,
  assetFileNames: `${name}[extname]`,
  minifyInternalExports: false,
};

export default defineConfig({
  base: './',
  plugins: [react(), tailwindcss(), firstPageTranslations()],
  build: {
    target: 'es2022',
    manifest: true,
    assetsInlineLimit: 0,
    chunkSizeWarningLimit: 700,
    modulePreload: { polyfill: false },
    rolldownOptions: { output },
  },
  worker: { rolldownOptions: { output } },
  server: { host: '127.0.0.1', proxy: { '/v3': server } },
  // The tests are CPU-bound, so a short timeout would only detect a busy machine.
  test: { include: ['src/**/*.test.ts'], testTimeout: 120_000 },
});
