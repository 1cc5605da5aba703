// Loads the content of history versions. As in Nacos, an update row has the previous content, but the new message and author.
// This module finds the content that was published with the message.

import type { Config, ConfigName, HistoryRow, GrayVersion } from '../../api/configTypes';
import { get } from '../../api/requests';
import { attributesOf } from './attributes';
import { grayVersionsOf } from './publishedVersions';

/** Rows on a page of the history. */
export const PAGE_SIZE = 30;

/** Rows for each request; the server gives no more. */
const ROWS_MAX = 500;

/**
 * A row of the history with the content that was published with it, and with the attributes of this content. The row of a deletion has
 * the deleted content.
 */
export async function fetchVersion(name: ConfigName, id: string): Promise<HistoryRow> {
  const row = await whole(name, id);
  if (row.opType.trim() !== 'U') return row;
  // The order matters: a change between the two requests has a row, and its content is taken instead of the current one.
  const current = await currentVersion(name, row.grayName);
  const next = await nextOf(name, row);
  if (next) return { ...row, content: next.content, attributes: next.attributes, grayRule: next.grayRule };
  const grayRule = current && 'grayRule' in current ? current.grayRule : undefined;
  return { ...row, content: current?.content, attributes: attributesOf(current), grayRule };
}

/** The entry for the content from before the oldest change, if that is an update. `rows` must end with the oldest row. */
export function initialVersionOf(rows: readonly HistoryRow[]): HistoryRow | undefined {
  const oldestStable = rows.findLast(one => one.publishType !== 'gray');
  if (oldestStable?.opType.trim() !== 'U') return undefined;
  // The server and the command line use the same number.
  return asInitialVersion(oldestStable, String(BigInt(rows.at(-1)!.id) - 1n));
}

const asInitialVersion = (row: HistoryRow, id: string): HistoryRow => ({
  ...row,
  id,
  storedIn: row.id,
  srcUser: null,
  srcIp: null,
  changeMessage: '',
  plainReason: undefined,
  isEmergency: false,
  proposedBy: [],
  approvedBy: [],
  release: undefined,
});

/** Loads the version from before the oldest change. `storedIn` is the ID of that change. */
export const initialVersion = async (name: ConfigName, id: string, storedIn: string): Promise<HistoryRow> =>
  asInitialVersion(await whole(name, storedIn), id);

const whole = (name: ConfigName, id: string): Promise<HistoryRow> => get('v3/console/cs/history', { ...name, nid: id });

async function currentVersion(
  name: ConfigName,
  grayName: string | null | undefined,
): Promise<Config | GrayVersion | null | undefined> {
  if (!grayName) return get('v3/console/cs/config', { ...name });
  const grayVersions = await grayVersionsOf(name);
  return grayVersions.find(one => one.grayName === grayName);
}

/** The next change of the same version, stable or gray. Its row has the content from before that change. */
async function nextOf(name: ConfigName, row: HistoryRow): Promise<HistoryRow | null> {
  const next = (await newerThan(name, row)).findLast(one => (one.grayName ?? '') === (row.grayName ?? ''));
  return next ? whole(name, next.id) : null;
}

/** Newest first, without contents. With MD5s, rows of gray versions are named, too. */
async function newerThan(name: ConfigName, row: HistoryRow): Promise<HistoryRow[]> {
  const newer: HistoryRow[] = [];
  for (let pageNo = 1; ; pageNo += 1) {
    const { pageItems } = await get('v3/console/cs/history/list', {
      ...name,
      pageNo,
      pageSize: ROWS_MAX,
      withMd5: true,
    });
    const at = pageItems.findIndex(one => one.id === row.id);
    newer.push(...(at < 0 ? pageItems : pageItems.slice(0, at)));
    if (at >= 0 || pageItems.length < ROWS_MAX) return newer;
  }
}
