// Whether the published content of a config was published before: the history has the MD5s for it.

import type { HistoryRow } from '../../api/configTypes';

type Row = Pick<HistoryRow, 'id' | 'opType' | 'md5'>;

/**
 * Index of the latest earlier version with the current content and a different version in between; -1 if none. `stableRows` has the
 * rows of the stable version, newest first. An update row has the previous content, so a version's MD5 is in the next row.
 */
export const earlierVersionWithSameContent = (stableRows: Row[], publishedMd5: string | undefined): number =>
  stableRows.findIndex(
    (_, at) =>
      at > 1 &&
      stableRows[at - 1]!.opType.trim() === 'U' &&
      stableRows[at - 1]!.md5 === publishedMd5 &&
      stableRows.slice(0, at - 1).some(one => one.md5 !== publishedMd5),
  );

/** Ids of the versions between these two: earlier content has replaced them. */
export function replaced(stableRows: Row[], publishedMd5: string | undefined): Set<string> {
  const same = earlierVersionWithSameContent(stableRows, publishedMd5);
  return new Set(same < 0 ? [] : stableRows.slice(1, same).map(one => one.id));
}
