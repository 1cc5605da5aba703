import { diffArrays } from 'diff';
import { expect, test } from 'vitest';
import { randomConfig, randomEdits, seededRandom } from '../../../tests/configEditGenerator';
import { type Hunk, diffLines } from './lineDiff';
import { merge } from './threeWayMerge';

function applied(before: string[], after: string[], hunks: Hunk[]): string[] {
  const pieces = hunks.map((hunk, at) => [
    ...before.slice(hunks[at - 1]?.toA ?? 0, hunk.fromA),
    ...after.slice(hunk.fromB, hunk.toB),
  ]);
  return [...pieces.flat(), ...before.slice(hunks.at(-1)?.toA ?? 0)];
}

const marked = (hunks: Hunk[]): number =>
  hunks.reduce((sum, hunk) => sum + hunk.toA - hunk.fromA + hunk.toB - hunk.fromB, 0);

test('a diff turns one text into the other, and marks at most twice the minimum', () => {
  for (let seed = 0; seed < 40; seed += 1) {
    const random = seededRandom(seed);
    const before = randomConfig(random, 20_000);
    const after = randomEdits(random, before, [1, 5, 40, 150][seed % 4]!);
    const { hunks, isApproximate } = diffLines(before, after);
    const minimum = diffArrays(before, after).reduce(
      (sum, part) => sum + (part.added || part.removed ? part.count : 0),
      0,
    );
    expect(applied(before, after, hunks), `seed ${seed}`).toEqual(after);
    expect(marked(hunks), `seed ${seed}`).toBeLessThanOrEqual(2 * minimum);
    expect(isApproximate, `seed ${seed}`).toBe(false);
  }
});

test('a diff that is too much work says so, and is still correct', () => {
  const random = seededRandom(1);
  const shuffled = (): string[] => Array.from({ length: 8_000 }, () => String(Math.floor(random() * 50)));
  const [before, after] = [shuffled(), shuffled()];
  const { hunks, isApproximate } = diffLines(before, after);
  expect(isApproximate).toBe(true);
  expect(applied(before, after, hunks)).toEqual(after);
});

test('edits in different halves of a config with repeated lines are merged', () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const random = seededRandom(seed);
    const [top, bottom] = [randomConfig(random, 10_000), randomConfig(random, 10_000)];
    const [newTop, newBottom] = [randomEdits(random, top, 10), randomEdits(random, bottom, 10)];
    const text = (first: string[], second: string[]): string => [...first, 'the middle', ...second].join('\n');
    const merged = merge(text(newTop, bottom), text(top, bottom), text(top, newBottom), {
      mine: 'yours',
      theirs: 'theirs',
    });
    expect(merged, `seed ${seed}`).toEqual({ text: text(newTop, newBottom), conflicts: 0 });
  }
});
