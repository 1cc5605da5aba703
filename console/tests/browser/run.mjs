// Runs the named test files, or all in this directory. With `UNDER_RULE=1`, it runs only the tests that publish
// (`releasing` in server.mjs), under an approval rule. A file with a failure is retried alone, because a busy machine can
// cause timeouts. Tests that failed only the first time are listed as UNSTEADY at the end.
import { readFileSync, readdirSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { run } from 'node:test';
import { tap } from 'node:test/reporters';

const folder = new URL('.', import.meta.url).pathname;
const named = process.argv.slice(2).map(one => resolve(one));
const all = readdirSync(folder)
  .filter(name => name.endsWith('.test.mjs'))
  .sort();

/** Number of files that run in parallel. A file waits for more than half of its time. */
const CONCURRENCY = 2;

/** Runs a file, and returns the names of its failed tests. Their own location can be a helper such as `releasing`. */
async function failuresOfFile(file, options) {
  const names = [];
  const tests = run({ files: [file], ...options });
  tests.on('test:fail', ({ name, nesting }) => {
    if (nesting === 0) names.push(name);
  });
  process.stdout.write(await text(tests.compose(tap)));
  return names;
}

/** Runs the files, and returns the names of failed tests by file. */
async function failures(files, options, concurrency) {
  const failed = new Map();
  const waiting = [...files];
  const work = async () => {
    for (let file = waiting.shift(); file; file = waiting.shift()) {
      const names = await failuresOfFile(file, options);
      if (names.length > 0) failed.set(file, names);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return failed;
}

/** Returns a line for each file with a failure. */
async function pass(files, remark = '', options = {}) {
  const first = await failures(files, options, CONCURRENCY);
  const again = await failures([...first.keys()], options, 1);
  return [...first].map(
    ([file, names]) =>
      `${again.has(file) ? 'FAILED' : 'UNSTEADY'} ${basename(file)}${remark}: ${(again.get(file) ?? names).join('; ')}`,
  );
}

const files = named.length > 0 ? named : all.map(name => join(folder, name));
const releasing = files.filter(file => /^\s*releasing\(/m.test(readFileSync(file, 'utf8')));
const lines =
  process.env.UNDER_RULE === '1'
    ? await pass(releasing, ' under a rule', { testNamePatterns: [/ \(releases\)$/] })
    : await pass(files);
for (const line of lines) console.log(line);
process.exitCode = lines.some(line => line.startsWith('FAILED')) ? 1 : 0;
