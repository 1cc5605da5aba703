// Finds the base of a proposal's diff when the server has not stored it.

import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import type { Proposal, Resource } from '../../lib/proposals/proposalStatus';
import { entryOf } from '../ai/entryLoading';
import { compare } from '../ai/versionNumbers';

/** Rows of the history that are searched; the server returns no more in one page. */
const ROWS_MAX = 500;

/** The stable version at a given time (default: now); `null` if none existed. */
export async function stableContentAt(name: ConfigName, atMs?: number): Promise<string | null> {
  const now = await get('v3/console/cs/config', { ...name });
  if (atMs === undefined) return now?.content ?? null;
  const { pageItems } = await get('v3/console/cs/history/list', {
    ...name,
    pageNo: 1,
    pageSize: ROWS_MAX,
  });
  const next = pageItems.findLast(row => row.publishType !== 'gray' && row.modifyTime >= atMs);
  if (!next) return now?.content ?? null;
  // The history row of an update or deletion contains the previous content.
  return next.opType.trim() === 'I'
    ? null
    : ((await get('v3/console/cs/history', { ...name, nid: next.id })).content ?? null);
}

/** A version may have the time of the request that proposed it, which is at most so much before the proposal, ms. */
const EARLIER_MS = 1_000;

/**
 * The version of a prompt or skill that a proposal has published, and the online one before it (empty: none) in the
 * `resource` of that proposal. `null`: it has added no version, or one of the two is deleted.
 */
export async function versionsAt(
  name: AiName,
  resource: Resource,
  { openedMs, endedMs }: Proposal,
): Promise<{ before: string; after: string } | null> {
  const stored = (await entryOf(name))?.versions ?? [];
  // Any other version of that time would have made the proposal outdated.
  const after = stored.find(one => one.atMs >= openedMs - EARLIER_MS && one.atMs <= endedMs)?.version;
  if (!after) return null;
  const online = resource.versions.filter(one => one.state === 'online').map(one => one.version);
  const before =
    online
      .filter(one => compare(one, after) < 0)
      .sort(compare)
      .at(-1) ?? '';
  return before === '' || stored.some(one => one.version === before) ? { before, after } : null;
}
