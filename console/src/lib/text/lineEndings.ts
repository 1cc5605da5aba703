// Line ends. The editor knows only LF. A stored text may have others, and its unchanged lines keep them.

import { diffLines } from './lineDiff';

const END = /\r\n?|\n/g;

/** A text as the editor has it. */
export const normalizeLineEndings = (text: string): string => text.replace(END, '\n');

/**
 * A text from the editor with the line ends of the text that it was based on. Lines that are new get the end that most lines of
 * `original` have.
 */
export function restoreLineEndings(original: string, edited: string): string {
  const ends = original.match(END) ?? [];
  const usual = mostFrequent(ends);
  const lines = normalizeLineEndings(edited).split('\n');
  if (ends.every(end => end === usual)) return lines.join(usual);
  const kept = keptEnds(normalizeLineEndings(original).split('\n'), ends, lines);
  return lines.map((line, at) => (at === lines.length - 1 ? line : line + (kept[at] ?? usual))).join('');
}

function mostFrequent(ends: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const end of ends) counts.set(end, (counts.get(end) ?? 0) + 1);
  return [...counts].sort((one, other) => other[1] - one[1])[0]?.[0] ?? '\n';
}

/** The original line ending of each unchanged or edited line in `after`. */
function keptEnds(before: string[], ends: readonly string[], after: string[]): (string | undefined)[] {
  const kept: (string | undefined)[] = [];
  const end = { fromA: before.length, toA: before.length, fromB: after.length, toB: after.length };
  let next = 0;
  for (const { fromA, toA, fromB, toB } of [...diffLines(before, after).hunks, end]) {
    for (let line = next; line < fromB; line += 1) kept[line] = ends[fromA - fromB + line];
    for (let back = 1; back <= Math.min(toA - fromA, toB - fromB); back += 1) kept[toB - back] = ends[toA - back];
    next = toB;
  }
  return kept;
}
