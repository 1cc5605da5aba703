// The diff of all views: the changed lines, and within them the changed characters.

import { Change, type DiffConfig, diff } from '@codemirror/merge';
import { diffLines } from '../../lib/text/lineDiff';

/** Characters are compared in hunks up to this total size. Further hunks are marked as a whole. */
const REFINED_CHARACTERS_MAX = 200_000;

/** The library's limit for the changed characters in one hunk. */
const REFINING: DiffConfig = { scanLimit: 200 };

interface TextDiff {
  before: string;
  after: string;
  changes: readonly Change[];
  isApproximate: boolean;
}

/** A view and its masks ask for the same diff several times. */
let latest: TextDiff | undefined;

const linesOf = (text: string): string[] => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

/** The offset of each line, followed by the length of the text. */
function offsetsOf(lines: string[]): number[] {
  const offsets = [0];
  for (const line of lines) offsets.push(offsets.at(-1)! + line.length);
  return offsets;
}

export function diffTexts(before: string, after: string): TextDiff {
  if (latest?.before === before && latest.after === after) return latest;

  const [linesA, linesB] = [linesOf(before), linesOf(after)];
  const [offsetsA, offsetsB] = [offsetsOf(linesA), offsetsOf(linesB)];
  const { hunks, isApproximate } = diffLines(linesA, linesB);
  let room = REFINED_CHARACTERS_MAX;
  const changes = hunks.flatMap(hunk => {
    const whole = new Change(offsetsA[hunk.fromA]!, offsetsA[hunk.toA]!, offsetsB[hunk.fromB]!, offsetsB[hunk.toB]!);
    const [removed, added] = [before.slice(whole.fromA, whole.toA), after.slice(whole.fromB, whole.toB)];
    if (room < 0 || removed === '' || added === '') return [whole];
    room -= removed.length + added.length;
    return diff(removed, added, REFINING).map(
      part =>
        new Change(whole.fromA + part.fromA, whole.fromA + part.toA, whole.fromB + part.fromB, whole.fromB + part.toB),
    );
  });
  latest = { before, after, changes, isApproximate };
  return latest;
}

/** The library changes the list that it gets, so it gets a copy. */
export const DIFF_CONFIG: DiffConfig = { override: (before, after) => [...diffTexts(before, after).changes] };
