// Compares the diffs of the console with those of git, and measures the processor time of diffs and merges:
//   node console/tests/diffBenchmark.mjs [SETS]
//
// Each seeded set has 1 to 500 edits in a config of 5 to 500 KB. Fails if a diff marks more than twice the lines that
// `git diff` does, or if a diff or a merge takes over a second.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Chunk } from '@codemirror/merge';
import { Text } from '@codemirror/state';
import { runnerImport } from 'vite';

const load = async path => (await runnerImport(new URL(path, import.meta.url).pathname)).module;
const { DIFF_CONFIG, diffTexts } = await load('../src/ui/editor/diff.ts');
const { merge } = await load('../src/lib/text/threeWayMerge.ts');
const { restoreLineEndings } = await load('../src/lib/text/lineEndings.ts');
const { randomConfig, randomEdits, seededRandom } = await load('./configEditGenerator.ts');

const SETS = Number(process.argv[2] ?? 200);
const SIZES = [5_000, 20_000, 100_000, 500_000];
const EDITS = [1, 5, 30, 150, 500];
const LIMITS = { ratio: 2, diffMs: 1_000, mergeMs: 1_000 };

const folder = mkdtempSync(join(tmpdir(), 'rnacos-diff-'));

function linesMarkedByGit(before, after) {
  writeFileSync(join(folder, 'before'), `${before.join('\n')}\n`);
  writeFileSync(join(folder, 'after'), `${after.join('\n')}\n`);
  const { stdout } = spawnSync('git', ['diff', '--no-index', '--numstat', 'before', 'after'], {
    cwd: folder,
    encoding: 'utf8',
  });
  const [added = 0, removed = 0] = stdout.split('\t').map(Number);
  return added + removed;
}

function measured(work) {
  const start = process.cpuUsage();
  const result = work();
  const { user, system } = process.cpuUsage(start);
  return [result, Math.round((user + system) / 1_000)];
}

const linesBetween = (doc, from, to) =>
  from < to ? doc.lineAt(Math.min(to - 1, doc.length)).number - doc.lineAt(from).number + 1 : 0;

const worst = { ratio: 0, diffMs: 0, mergeMs: 0 };
let approximate = 0;
for (let seed = 0; seed < SETS; seed += 1) {
  const random = seededRandom(seed);
  const base = randomConfig(random, SIZES[seed % SIZES.length]);
  const mine = randomEdits(random, base, EDITS[seed % EDITS.length]);
  const theirs = randomEdits(random, base, EDITS[seed % EDITS.length]);

  const [before, after] = [Text.of([...base, '']), Text.of([...mine, ''])];
  const [chunks, diffMs] = measured(() => Chunk.build(before, after, DIFF_CONFIG));
  const marked = chunks.reduce(
    (sum, chunk) => sum + linesBetween(before, chunk.fromA, chunk.toA) + linesBetween(after, chunk.fromB, chunk.toB),
    0,
  );
  if (diffTexts(before.toString(), after.toString()).isApproximate) approximate += 1;

  const withMixedEndings = theirs.map((line, at) => line + (at % 3 ? '\n' : '\r\n')).join('');
  const [, mergeMs] = measured(() => {
    const { text } = merge(mine.join('\n'), base.join('\n'), theirs.join('\n'), { mine: 'yours', theirs: 'theirs' });
    return restoreLineEndings(withMixedEndings, text);
  });

  const figures = { ratio: marked / Math.max(1, linesMarkedByGit(base, mine)), diffMs, mergeMs };
  for (const [name, value] of Object.entries(figures)) {
    worst[name] = Math.max(worst[name], value);
    if (value > LIMITS[name]) console.log(`seed ${seed}: ${name} is ${value}`);
  }
}
rmSync(folder, { recursive: true });

console.log(`${SETS} sets, ${approximate} of them approximate`);
console.log(`most marked lines: ${worst.ratio.toFixed(2)} times those of git (limit ${LIMITS.ratio})`);
console.log(`slowest diff: ${worst.diffMs} ms; slowest merge: ${worst.mergeMs} ms (limit ${LIMITS.diffMs} ms)`);
process.exitCode = Object.keys(LIMITS).some(name => worst[name] > LIMITS[name]) ? 1 : 0;
