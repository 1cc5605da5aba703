// Why a variant was published. Only the history has it, and it goes along when everybody gets the text.

import { type ConfigName, type HistoryRow, type Page, get } from '../../api';
import type { WhichVariant } from './publish';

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

/** The reasons that were given since the variant began, oldest first. */
export async function reasonOf(name: ConfigName, variant: WhichVariant): Promise<string> {
  const { pageItems } = await get<Page<HistoryRow>>('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: ROWS_MAX, withMd5: true });
  const rows = pageItems.filter(one => one.grayName === variant.grayName);
  const start = rows.findIndex(one => one.opType.trim() === 'I');
  const own = start < 0 ? rows : rows.slice(0, start + 1);
  return joined(own.map(one => one.changeMessage ?? '').reverse());
}
