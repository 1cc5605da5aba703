// Packs what Vite has built for the server: each file compressed into `bundle/`, and a list in Rust that embeds them.
// With `--check` nothing is written: it fails when `bundle/` is not what the source builds.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { extname } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';

const here = new URL('.', import.meta.url);
const list = new URL('../src/http/console/bundle.rs', here);
const types = {
  '.css': 'text/css;charset=UTF-8',
  '.html': 'text/html;charset=UTF-8',
  '.js': 'text/javascript;charset=UTF-8',
};

const names = ['index.html', ...readdirSync(new URL('dist/assets/', here)).sort().map(name => `assets/${name}`)];
const files = names.map(path => {
  const content = readFileSync(new URL(`dist/${path}`, here));
  const type = types[extname(path)];
  if (!type) throw new Error(`${path}: what type is that?`);
  const hash = createHash('sha256').update(content).digest('hex').slice(0, 16);
  return { path, type, hash, content, packed: `${path.replace('assets/', '')}.gz` };
});

const entry = ({ path, type, hash, packed }) => `    File {
        path: "${path}",
        content_type: "${type}",
        hash: "${hash}",
        gzipped: include_bytes!("../../../console/bundle/${packed}"),
    },
`;
const rust = `//! The files of the web console. \`npm run build\` in \`console/\` writes this list.

use super::files::File;

pub(super) static FILES: &[File] = &[
${files.map(entry).join('')}];
`;

const FIRST_LOAD_MAX_KIB = 200;
const manifest = JSON.parse(readFileSync(new URL('dist/.vite/manifest.json', here), 'utf8'));

/** The compressed size of the HTML page and these modules, with all their static imports and style sheets. */
function loadKib(modules) {
  const chunks = new Set(modules);
  for (const name of chunks) for (const imported of manifest[name].imports ?? []) chunks.add(imported);
  const paths = new Set(['index.html', ...[...chunks].flatMap(name => [manifest[name].file, ...(manifest[name].css ?? [])])]);
  return files.filter(file => paths.has(file.path)).reduce((sum, file) => sum + gzipSync(file.content, { level: 9 }).length, 0) / 1024;
}

const firstPage = ['index.html', 'src/pages/overview.tsx'];
const firstLoad = loadKib(firstPage);
const inChinese = loadKib([...firstPage, 'src/i18n/zh.first.ts']);
console.log(`first load: ${firstLoad.toFixed(1)} KiB, in Chinese ${inChinese.toFixed(1)} KiB`);
if (Math.max(firstLoad, inChinese) >= FIRST_LOAD_MAX_KIB) {
  console.error(`the first load must be below ${FIRST_LOAD_MAX_KIB} KiB: load more code on demand with part() from src/lib/part.ts`);
  process.exit(1);
}

if (process.argv.includes('--check')) {
  const same = readFileSync(list, 'utf8') === rust
    && files.every(file => gunzipSync(readFileSync(new URL(`bundle/${file.packed}`, here))).equals(file.content));
  if (!same) {
    console.error('console/bundle is not what console/src builds: run `npm run build` in console/ and commit the result');
    process.exit(1);
  }
} else {
  const folder = new URL('bundle/', here);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  for (const file of files) writeFileSync(new URL(file.packed, folder), gzipSync(file.content, { level: 9 }));
  writeFileSync(list, rust);
}
const size = files.reduce((sum, file) => sum + gzipSync(file.content, { level: 9 }).length, 0);
console.log(`${files.length} files, ${Math.round(size / 1024)} KiB compressed`);
