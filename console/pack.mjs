// Copies the output of Vite to `bundle/`, which the server embeds. With `--check`, fails if `bundle/` is outdated instead.
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { gzipSync } from 'node:zlib';

const here = new URL('.', import.meta.url);
const folder = new URL('bundle/', here);

const names = [
  'index.html',
  ...readdirSync(new URL('dist/assets/', here))
    .sort()
    .map(name => `assets/${name}`),
];
const files = names.map(path => {
  if (!/\.(css|html|js)$/.test(path)) throw new Error(`${path}: the server has no content type for this file`);
  if (!/^index\.html$|BUNDLEHASH/.test(path)) throw new Error(`${path}: the name has no placeholder for the hash`);
  return { path, name: basename(path), content: readFileSync(new URL(`dist/${path}`, here)) };
});

const FIRST_LOAD_MAX_KIB = 200;
const manifest = JSON.parse(readFileSync(new URL('dist/.vite/manifest.json', here), 'utf8'));

/** The compressed size of the HTML page and these modules, with all their static imports and style sheets. */
function loadKib(modules) {
  const chunks = new Set(modules);
  for (const name of chunks) for (const imported of manifest[name].imports ?? []) chunks.add(imported);
  const paths = new Set([
    'index.html',
    ...[...chunks].flatMap(name => [manifest[name].file, ...(manifest[name].css ?? [])]),
  ]);
  return (
    files
      .filter(file => paths.has(file.path))
      .reduce((sum, file) => sum + gzipSync(file.content, { level: 9 }).length, 0) / 1024
  );
}

const firstPage = ['index.html', 'src/pages/overview.tsx'];
const firstLoad = loadKib(firstPage);
const inChinese = loadKib([...firstPage, 'src/i18n/zh.firstPage.ts']);
console.log(`first load: ${firstLoad.toFixed(1)} KiB, in Chinese ${inChinese.toFixed(1)} KiB`);
if (Math.max(firstLoad, inChinese) >= FIRST_LOAD_MAX_KIB) {
  console.error(
    `the first load must be below ${FIRST_LOAD_MAX_KIB} KiB: load more code on demand with lazyComponent() from src/lib/browser/lazyImport.ts`,
  );
  process.exit(1);
}

if (process.argv.includes('--check')) {
  const stored = readdirSync(folder);
  const same =
    stored.length === files.length &&
    files.every(file => stored.includes(file.name) && readFileSync(new URL(file.name, folder)).equals(file.content));
  if (!same) {
    console.error(
      'console/bundle is not what console/src builds: run `npm run build` in console/ and commit the result',
    );
    process.exit(1);
  }
} else {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  for (const file of files) writeFileSync(new URL(file.name, folder), file.content);
}
const size = files.reduce((sum, file) => sum + gzipSync(file.content, { level: 9 }).length, 0);
console.log(`${files.length} files, ${Math.round(size / 1024)} KiB compressed`);
