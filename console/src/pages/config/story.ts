// What only the history knows of a variant: why it was published, and which text for everyone it began from.

import { type ConfigName, type HistoryRow, type Page, type Variant, get } from '../../api';
import { partsOfReason } from '../../lib/reasons';

/** Rows of the history that are searched; the server gives no more at once. */
const ROWS_MAX = 500;

/** The server takes a reason of this length in any language, bytes. */
const BYTES_MAX = 512;

/** Several reasons as one. The first one stays whole; the others follow where they fit. */
export const joined = (reasons: string[]): string =>
  [...new Set(reasons.filter(Boolean))].reduce((all, one) => {
    const longer = all ? `${all}; ${one}` : one;
    return all && new TextEncoder().encode(longer).length > BYTES_MAX ? all : longer;
  }, '');

export interface Story {
  /** The reasons that were given since the variant began, oldest first. They go along when everybody gets its text. */
  reason: string;
  /** The text for everyone else when it began; `null`: nobody has published one since. */
  base: string | null;
}

export async function storyOf(name: ConfigName, variant: Variant): Promise<Story> {
  const { pageItems } = await get<Page<HistoryRow>>('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: ROWS_MAX, withMd5: true });
  const isOwn = (row: HistoryRow): boolean => row.grayName === variant.grayName;
  const told = (row: HistoryRow) => partsOfReason(row.changeMessage ?? '');
  // A variant that an undo has brought back goes on with its story.
  const start = pageItems.findIndex(row => isOwn(row) && row.opType.trim() === 'I' && !told(row).undoes);
  const since = start < 0 ? pageItems : pageItems.slice(0, start + 1);
  const reasons = since.filter(row => isOwn(row) && row.opType.trim() !== 'D' && !told(row).undoes).map(row => told(row).words);
  const reason = joined(reasons.reverse());
  const first = since.findLast(row => row.publishType !== 'gray' && (start >= 0 || row.modifyTime > variant.modifyTime));
  if (!first || first.opType.trim() === 'I') return { reason, base: first ? '' : null };
  // Of an update or a deletion, the row has the text from before.
  return { reason, base: (await get<HistoryRow>('v3/console/cs/history', { ...name, nid: first.id })).content ?? '' };
}
