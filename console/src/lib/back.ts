// Rolling back a config change: finds the version to publish instead.

import { type Config, type ConfigName, type HistoryRow, type Page, get } from '../api';
import { historicalAttributes } from './attributes';
import { type ConfigRights, grayVersionsOf, nameOf, rightsTo } from './published';
import { changedPins } from './references';
import { type Change, changeOf, changedAttributes } from './release';
import { replaced } from './rolled';
import { version } from './versions';

/** Rows of the history that are searched; the server returns no more in one page. */
const ROWS_MAX = 500;

export interface RollbackPlan {
  kind: 'content';
  /** Restores the previous content, or deletes the config if there was none. */
  change: Change;
  /** The number of later changes, which are reverted too. */
  later: number;
  /** The row with which that content was published, if the history has it. */
  target: HistoryRow | undefined;
  rights: ConfigRights;
}

/** A change that publishing earlier stable content would not revert. */
export type OtherChange = { kind: 'gray' } | { kind: 'rotation'; release: number };

/** Whether the config already matches the rollback target. */
export const matchesRollback = ({ change }: RollbackPlan): boolean => change.before?.content === change.after?.content && changedAttributes(change).length === 0;

/** The version before the published one. After a roll-back, that is the one before the content that was published again. */
function before(formal: HistoryRow[], publishedMd5: string): HistoryRow | undefined {
  const mistakes = replaced(formal, publishedMd5);
  const [next, other] = formal.slice(1).filter(one => !mistakes.has(one.id));
  return mistakes.size > 0 ? (other ?? next) : next;
}

/** Whether any of these changes belongs to a gray release that is still running. */
async function hasRunningGrayRelease(name: ConfigName, rows: HistoryRow[]): Promise<boolean> {
  const grayRows = rows.filter(one => one.publishType === 'gray');
  if (grayRows.length === 0) return false;
  const running = await grayVersionsOf(name);
  return running.some(gray => grayRows.some(one => one.grayName === gray.grayName));
}

/** Whether an update has changed only the versions of secrets. */
async function isRotation(name: ConfigName, row: HistoryRow): Promise<boolean> {
  if (row.opType.trim() !== 'U' || !row.attributes?.['secretVersions']) return false;
  const after = await version(name, row.id);
  return after.content === row.content && changedPins(row.attributes, after.attributes).length > 0;
}

/** The rollback of the last change, or of the change at the time of an audit row. `null`: there is none. */
export async function planRollback(config: ConfigName, atMs?: number): Promise<RollbackPlan | OtherChange | null> {
  const name = nameOf(config);
  const [now, { pageItems }, rights] = await Promise.all([
    get<Config | null>('v3/console/cs/config', { ...name }),
    get<Page<HistoryRow>>('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: ROWS_MAX, withMd5: true }),
    rightsTo(name),
  ]);
  const formal = pageItems.filter(one => one.publishType !== 'gray');
  if (atMs === undefined && now) {
    const sinceStableChange = pageItems.filter(one => one.modifyTime >= (formal[0]?.modifyTime ?? 0));
    if (await hasRunningGrayRelease(name, sinceStableChange)) return { kind: 'gray' };
    const target = before(formal, now.md5);
    if (!target) return null;
    const found = await version(name, target.id);
    return { kind: 'content', change: changeOf(name, now, found.content ?? '', historicalAttributes(found, now)), later: 0, target, rights };
  }
  const at = atMs === undefined ? 0 : formal.findIndex(one => one.modifyTime === atMs);
  const row = formal[at];
  if (!row) {
    const selected = pageItems.filter(one => one.modifyTime === atMs);
    return (await hasRunningGrayRelease(name, selected)) ? { kind: 'gray' } : null;
  }
  const isNew = row.opType.trim() === 'I';
  // The history row of an update or deletion contains the previous content.
  const found = isNew ? row : await get<HistoryRow>('v3/console/cs/history', { ...name, nid: row.id });
  if (row.release && (await isRotation(name, found))) return { kind: 'rotation', release: row.release };
  const change = changeOf(name, now, isNew ? null : (found.content ?? ''), historicalAttributes(found, now));
  return { kind: 'content', change, later: at, target: isNew ? undefined : formal[at + 1], rights };
}
