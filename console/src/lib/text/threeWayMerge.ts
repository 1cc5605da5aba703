// Three-way merge of concurrent edits, with conflict detection.

import { diffLines } from './lineDiff';

export interface Merged {
  text: string;
  conflicts: number;
}

/** A merge region: resolved lines or a conflict. */
interface Part {
  ok?: string[];
  conflict?: { a: string[]; b: string[] };
}

type Conflict = Required<Part>['conflict'] & { o: string[] };

export function merge(mine: string, base: string, theirs: string, names: { mine: string; theirs: string }): Merged {
  const lines = (text: string): string[] => text.split('\n');
  const parts = regionsOf(lines(mine), lines(base), lines(theirs));
  const size = markerSizeFor([...lines(mine), ...lines(theirs)]);
  const start = `${'<'.repeat(size)} ${names.theirs}`;
  const end = `${'>'.repeat(size)} ${names.mine}`;
  const out = parts.flatMap(({ ok = [], conflict }) =>
    conflict ? [start, ...conflict.b, '='.repeat(size), ...conflict.a, end] : ok,
  );
  return { text: out.join('\n'), conflicts: parts.filter(part => part.conflict).length };
}

const MARKER_SIZE_MIN = 7;

/** The first or last line of a conflict. A line of equals signs alone is ordinary content, such as a heading rule. */
const MARKER = /^(<{7,}|>{7,}) /;

const longestMarkerIn = (lines: string[]): number =>
  lines.reduce((longest, line) => Math.max(longest, MARKER.exec(line)?.[1]?.length ?? 0), 0);

/** The length of conflict markers that cannot be mistaken for any of these lines. */
function markerSizeFor(lines: string[]): number {
  let size = Math.max(MARKER_SIZE_MIN, longestMarkerIn(lines) + 1);
  while (lines.includes('='.repeat(size))) size += 1;
  return size;
}

/** Changes of the two sides conflict if they overlap or touch, unless they are equal. */
function regionsOf(mine: string[], base: string[], theirs: string[]): Part[] {
  const hunks = [mine, theirs].flatMap((lines, side) => diffLines(base, lines).hunks.map(hunk => ({ ...hunk, side })));
  hunks.sort((one, other) => one.fromA - other.fromA);
  const parts: Part[][] = [];
  /** For each side, how many more lines than the base it has so far. */
  const growth = [0, 0];
  let done = 0;
  for (let at = 0; at < hunks.length;) {
    const from = hunks[at]!.fromA;
    const starts = growth.map(lines => from + lines);
    const changedSides = new Set<number>();
    let to = from;
    for (; at < hunks.length && hunks[at]!.fromA <= to; at += 1) {
      const { toA, toB, side } = hunks[at]!;
      to = Math.max(to, toA);
      growth[side] = toB - toA;
      changedSides.add(side);
    }
    const a = mine.slice(starts[0], to + growth[0]!);
    const b = theirs.slice(starts[1], to + growth[1]!);
    const isConflict = changedSides.size === 2 && (a.length !== b.length || a.some((line, place) => line !== b[place]));
    parts.push(
      [{ ok: base.slice(done, from) }],
      isConflict ? neighbours({ a, o: base.slice(from, to), b }) : [{ ok: changedSides.has(0) ? a : b }],
    );
    done = to;
  }
  return [...parts.flat(), { ok: base.slice(done) }];
}

interface Change {
  from: number;
  to: number;
  isMine: boolean;
}

/**
 * Splits edits of adjacent lines, such as a host and the port below it, which git treats as one conflict. This requires that
 * both sides kept the line count; otherwise the alignment is ambiguous and the conflict remains.
 */
function neighbours({ a, o, b }: Conflict): Part[] {
  const changes = [...changesOf(o, a, true), ...changesOf(o, b, false)].sort((one, other) => one.from - other.from);
  if (changes.some(one => Number.isNaN(one.to))) return [{ conflict: { a, b } }];
  const parts: Part[] = [];
  let done = 0;
  for (let at = 0; at < changes.length;) {
    const { from } = changes[at]!;
    let { to } = changes[at]!;
    const begun = at;
    // Changes of the same lines belong together.
    for (at += 1; at < changes.length && changes[at]!.from < to; at += 1) to = Math.max(to, changes[at]!.to);
    const some = changes.slice(begun, at);
    const [mine, theirs] = [a.slice(from, to), b.slice(from, to)];
    const isShared =
      some.some(one => one.isMine) && some.some(one => !one.isMine) && mine.join('\n') !== theirs.join('\n');
    parts.push(
      { ok: o.slice(done, from) },
      isShared ? { conflict: { a: mine, b: theirs } } : { ok: some[0]!.isMine ? mine : theirs },
    );
    done = to;
  }
  return [...parts, { ok: o.slice(done) }];
}

/** Lines of `before` that others have replaced. Without an end if these are more or fewer. */
function changesOf(before: string[], after: string[], isMine: boolean): Change[] {
  return diffLines(before, after).hunks.map(({ fromA, toA, fromB, toB }) => ({
    from: fromA,
    to: toA - fromA === toB - fromB ? toA : NaN,
    isMine,
  }));
}

const markersIn = (text: string): string[] => text.match(/^(?:<{7,}|>{7,}) .*/gm) ?? [];

export const hasConflictMarkers = (text: string): boolean => markersIn(text).length > 0;

/** The conflict markers of a draft, except lines that the published content has too. */
export function addedConflictMarkers(text: string, published: string): string[] {
  const markers = markersIn(text);
  const known = new Set(markers.length > 0 ? markersIn(published) : []);
  return markers.filter(line => !known.has(line));
}

/** Resolves all conflicts in favour of one side. */
export function resolveConflicts(text: string, whose: 'mine' | 'theirs'): string {
  const size = Math.max(MARKER_SIZE_MIN, longestMarkerIn(markersIn(text)));
  const conflict = new RegExp(`^<{${size}} [^\\n]*\\n([^]*?)^={${size}}\\n([^]*?)^>{${size}} [^\\n]*(\\n|$)`, 'gm');
  return text.replace(conflict, (_, theirs: string, mine: string, end: string) => {
    const chosen = whose === 'mine' ? mine : theirs;
    return end === '' ? chosen.replace(/\n$/, '') : chosen;
  });
}
