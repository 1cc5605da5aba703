// Line ends. The editor knows only LF. A stored text may have others, and its unchanged lines keep them.

import { diffComm } from 'node-diff3';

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
  let [from, to] = [0, 0];
  for (const { common, buffer1, buffer2 } of diffComm(before, after)) {
    common?.forEach((_, at) => (kept[to + at] = ends[from + at]));
    from += (common ?? buffer1).length;
    to += (common ?? buffer2).length;
    for (let back = 1; !common && back <= Math.min(buffer1.length, buffer2.length); back += 1) kept[to - back] = ends[from - back];
  }
  return kept;
}
