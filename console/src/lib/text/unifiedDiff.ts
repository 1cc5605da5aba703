// Reads the diffs that the server sends in the format of `diff -u`.

import { applyPatch } from 'diff';

/** Any note other than the standard one says that the server has shortened the diff. */
const SHORTENED = /\n\\ (?!No newline at end of file)/;

/** The content after a diff; `null` if the diff is incomplete, or does not fit `before`. */
export function contentAfter(before: string, diff: string): string | null {
  if (SHORTENED.test(diff)) return null;
  const after = applyPatch(before, diff, { autoConvertLineEndings: false });
  return after === false ? null : after;
}
