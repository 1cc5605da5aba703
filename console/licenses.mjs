// Writes THIRD-PARTY.txt, the licenses of the packages in the bundle. With --check, fails if that file is outdated.
// It is committed with the bundle, so that packaging needs no Node.js.

import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import process from 'node:process';

const OUTPUT = 'THIRD-PARTY.txt';
const LICENSE_FILE = /^(licen[cs]e|copying|copyright|notice)/i;

const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8'));
const usersByText = new Map();
let result = 'Packages of the web console\n\n';
for (const [path, { version, license, dev, devOptional }] of Object.entries(packages)) {
  if (!path || dev || devOptional) continue;
  const name = `${path.split('node_modules/').at(-1)} ${version}`;
  const files = readdirSync(path).filter(file => LICENSE_FILE.test(file));
  result += `${name}: ${license}${files.length === 0 ? ' (the package has no license file)' : ''}\n`;
  for (const file of files.sort()) {
    const text = readFileSync(`${path}/${file}`, 'utf8').replaceAll('\r', '').trim();
    usersByText.set(text, [...(usersByText.get(text) ?? []), name]);
  }
}
for (const [text, names] of usersByText) result += `\n${'='.repeat(80)}\n${names.join(', ')}\n\n${text}\n`;

if (!process.argv.includes('--check')) writeFileSync(OUTPUT, result);
else if (readFileSync(OUTPUT, 'utf8') !== result) throw new Error(`${OUTPUT} is outdated: run npm run build`);
