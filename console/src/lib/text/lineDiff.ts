// Compares texts line by line. The result depends only on the texts, so that a diff, its masks and a merge always agree.

import { diffArrays } from 'diff';

/** The lines from `fromA` to `toA` of the first text are replaced by those from `fromB` to `toB` of the second. Ends are exclusive. */
export interface Hunk {
  fromA: number;
  toA: number;
  fromB: number;
  toB: number;
}

export interface LineDiff {
  hunks: Hunk[];
  /** Comparing a part would have taken too long, so all its lines count as changed. */
  isApproximate: boolean;
}

/** A line of the first text, and the equal line of the second. */
type Match = [inA: number, inB: number];

/** Edits of the first attempt, which compares all lines and suffices for ordinary changes. */
const ORDINARY_EDITS_MAX = 300;

/** Edits of each further attempt, which compares a part of the lines. */
const PART_EDITS_MAX = 700;

/** The work of an attempt is the square of its edits. This is the total for all of them. */
const WORK_MAX = 2_000_000;

/** A longer part without unique lines is compared in overlapping windows of this many lines. */
const WINDOW_LINES = 3_000;

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

/** Lines are identified by their positions, and compared by numbers that stand for their texts. */
class Comparison {
  matches: Match[] = [];
  isApproximate = false;
  private work = WORK_MAX;

  constructor(
    private readonly a: number[],
    private readonly b: number[],
  ) {}

  compareAll(): void {
    const [linesA, linesB] = [range(0, this.a.length), range(0, this.b.length)];
    const shortest = this.shortestScript(linesA, linesB, ORDINARY_EDITS_MAX);
    if (shortest) {
      this.matches = shortest;
      return;
    }

    // Lines that are unique on both sides split the texts into small parts.
    let [fromA, fromB] = [0, 0];
    for (const [inA, inB] of this.anchors()) {
      this.comparePart(range(fromA, inA), range(fromB, inB));
      this.matches.push([inA, inB]);
      [fromA, fromB] = [inA + 1, inB + 1];
    }
    this.comparePart(range(fromA, this.a.length), range(fromB, this.b.length));
  }

  private comparePart(linesA: number[], linesB: number[]): void {
    // A line that only one side has is changed in any case.
    const [textsA, textsB] = [new Set(linesA.map(line => this.a[line])), new Set(linesB.map(line => this.b[line]))];
    const sharedA = linesA.filter(line => textsB.has(this.a[line]));
    const sharedB = linesB.filter(line => textsA.has(this.b[line]));
    if (sharedA.length === 0) return;

    let [fromA, fromB] = [0, 0];
    while (fromA < sharedA.length && fromB < sharedB.length) {
      const [windowA, windowB] = [
        sharedA.slice(fromA, fromA + WINDOW_LINES),
        sharedB.slice(fromB, fromB + WINDOW_LINES),
      ];
      const isLast = fromA + WINDOW_LINES >= sharedA.length && fromB + WINDOW_LINES >= sharedB.length;
      const editsMax = Math.min(PART_EDITS_MAX, Math.sqrt(Math.max(1, this.work)));
      const found = this.shortestScript(windowA, windowB, Math.ceil(editsMax));
      // The end of a window lacks the lines that follow it, so the next window compares it again.
      const kept = (isLast ? found : found?.slice(0, Math.ceil(found.length / 2))) ?? [];
      for (const [atA, atB] of kept) this.matches.push([windowA[atA]!, windowB[atB]!]);
      this.isApproximate ||= found === undefined;
      if (isLast) return;
      const [lastA, lastB] = kept.at(-1) ?? [WINDOW_LINES - 1, WINDOW_LINES - 1];
      [fromA, fromB] = [fromA + lastA + 1, fromB + lastB + 1];
    }
  }

  /** The positions in the two lists that the shortest edit script keeps; undefined if it has more than `editsMax` edits. */
  private shortestScript(linesA: number[], linesB: number[], editsMax: number): Match[] | undefined {
    const parts = diffArrays(
      linesA.map(line => this.a[line]),
      linesB.map(line => this.b[line]),
      { maxEditLength: editsMax },
    );
    if (!parts) {
      this.work -= editsMax ** 2;
      return undefined;
    }

    const kept: Match[] = [];
    let [atA, atB] = [0, 0];
    for (const { added, removed, count } of parts) {
      for (let step = 0; !added && !removed && step < count; step += 1) kept.push([atA + step, atB + step]);
      if (!added) atA += count;
      if (!removed) atB += count;
    }
    this.work -= (linesA.length + linesB.length - 2 * kept.length) ** 2;
    return kept;
  }

  /** The longest sequence of unique lines that has the same order on both sides. */
  private anchors(): Match[] {
    const [uniqueA, uniqueB] = [uniquePositions(this.a), uniquePositions(this.b)];
    const pairs = [...uniqueA].flatMap(([text, inA]): Match[] =>
      uniqueB.has(text) ? [[inA, uniqueB.get(text)!]] : [],
    );
    return longestIncreasing(pairs);
  }
}

function uniquePositions(texts: number[]): Map<number, number> {
  const counts = new Map<number, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return new Map(texts.flatMap((text, line): [number, number][] => (counts.get(text) === 1 ? [[text, line]] : [])));
}

/** `pairs` are sorted by their first line. Returns the most that are also sorted by their second. */
function longestIncreasing(pairs: Match[]): Match[] {
  const lastOfLength: number[] = [];
  const previous: (number | undefined)[] = [];
  pairs.forEach(([, inB], at) => {
    let [low, high] = [0, lastOfLength.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (pairs[lastOfLength[middle]!]![1] < inB) low = middle + 1;
      else high = middle;
    }
    previous[at] = lastOfLength[low - 1];
    lastOfLength[low] = at;
  });
  const sequence: Match[] = [];
  for (let at = lastOfLength.at(-1); at !== undefined; at = previous[at]) sequence.push(pairs[at]!);
  return sequence.reverse();
}

export function diffLines(before: readonly string[], after: readonly string[]): LineDiff {
  const numbers = new Map<string, number>();
  const numberOf = (line: string): number => {
    if (!numbers.has(line)) numbers.set(line, numbers.size);
    return numbers.get(line)!;
  };
  const comparison = new Comparison(before.map(numberOf), after.map(numberOf));
  comparison.compareAll();

  const hunks: Hunk[] = [];
  const end: Match = [before.length, after.length];
  let [fromA, fromB] = [0, 0];
  for (const [toA, toB] of [...comparison.matches, end]) {
    if (fromA < toA || fromB < toB) hunks.push({ fromA, toA, fromB, toB });
    [fromA, fromB] = [toA + 1, toB + 1];
  }
  return { hunks, isApproximate: comparison.isApproximate };
}
