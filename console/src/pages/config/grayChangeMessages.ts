// Reads the change messages of a gray release from the history.

import type { ConfigName, HistoryRow, GrayVersion } from '../../api/configTypes';
import { get } from '../../api/requests';
import { partsOfReason } from '../../lib/audit/changeReasons';

/** Rows of the history that are searched; the server returns no more in one page. */
const ROWS_MAX = 500;

/** The server takes a reason of this length in any language, bytes. */
const BYTES_MAX = 512;

/** Several reasons as one. The first one stays whole; the others follow where they fit. */
export const joined = (reasons: string[]): string =>
  [...new Set(reasons.filter(Boolean))].reduce((all, one) => {
    const longer = all ? `${all}; ${one}` : one;
    return all && new TextEncoder().encode(longer).length > BYTES_MAX ? all : longer;
  }, '');

/** The change descriptions since the gray release began, oldest first. The release to all clients includes them. */
export async function grayReasonOf(name: ConfigName, gray: GrayVersion): Promise<string> {
  const { pageItems } = await get('v3/console/cs/history/list', {
    ...name,
    pageNo: 1,
    pageSize: ROWS_MAX,
    withMd5: true,
  });
  const isOwn = (row: HistoryRow): boolean => row.grayName === gray.grayName;
  const reasonParts = (row: HistoryRow) => partsOfReason(row.plainReason ?? row.changeMessage ?? '');
  // A gray version that an undo has restored keeps its earlier descriptions.
  const start = pageItems.findIndex(row => isOwn(row) && row.opType.trim() === 'I' && !reasonParts(row).undoes);
  const since = start < 0 ? pageItems : pageItems.slice(0, start + 1);
  const reasons = since
    .filter(row => isOwn(row) && row.opType.trim() !== 'D' && !reasonParts(row).undoes)
    .map(row => reasonParts(row).words);
  return joined(reasons.reverse());
}
