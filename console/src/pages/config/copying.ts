// Copies configs for the page that compares two namespaces.

import i18next from 'i18next';
import { type Config, type ConfigName, type Difference, type HistoryRow, type Page, get, postJson, remove } from '../../api';
import { inOwnWords } from '../../i18n/server';
import { attributesThen } from '../../lib/attributes';
import { allFound } from './many';
import { publishVersion } from './publish';

/** What copying configs answers. */
interface Copied {
  succCount: number;
  failData?: { dataId: string; message?: string }[];
}

/** So many configs are taken back at the same time. */
const AT_ONCE = 20;

/** Publishes texts of one namespace in another one. Returns how many were published, and how to take that back. */
export async function publishTo(all: Difference[], to: string): Promise<{ count: number; undo: () => Promise<void> }> {
  const ids = all.map(one => ({ configId: one.from!.id }));
  const { succCount: count, failData = [] } = await postJson<Copied>('v3/console/cs/config/clone', { targetNamespaceId: to, policy: 'OVERWRITE' }, ids);
  // What was published is what has changed last.
  const newest = await allFound({ namespaceId: to, order: 'changed' }, all.length);
  const known = new Map(newest.map(hit => [`${hit.groupName}/${hit.dataId}`, hit.md5]));
  const failed = new Set(failData.map(one => one.dataId));
  if (failData[0]) {
    const { dataId, message = '' } = failData[0];
    throw new Error(i18next.t('{{count}} were published, {{failed}} were not. {{name}}: {{reason}}', { count, failed: failed.size, name: dataId, reason: inOwnWords(message) }));
  }
  const undo = async (): Promise<void> => {
    let left = 0;
    for (let at = 0; at < all.length; at += AT_ONCE) {
      const some = all.slice(at, at + AT_ONCE).map(({ groupName, dataId }) => takeBack({ namespaceId: to, groupName, dataId }, known.get(`${groupName}/${dataId}`)));
      left += (await Promise.all(some)).filter(isBack => !isBack).length;
    }
    if (left > 0) throw new Error(i18next.t('{{count}} configs were changed since, and stay as they are.', { count: left }));
  };
  return { count, undo };
}

/** Publishes the text from before the last change, or deletes what that change has created. Returns false if somebody has changed it since. */
async function takeBack(name: ConfigName, md5: string | undefined): Promise<boolean> {
  const now = await get<Config | null>('v3/console/cs/config', { ...name });
  const { pageItems } = await get<Page<HistoryRow>>('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: 1 });
  const last = pageItems[0];
  if (!now || !last || now.md5 !== md5) return false;
  if (last.opType.trim() === 'I') {
    await remove('v3/console/cs/config', { ...name });
    return true;
  }
  const row = await get<HistoryRow>('v3/console/cs/history', { ...name, nid: last.id });
  await publishVersion({ ...attributesThen(row, now), ...name, content: row.content, casMd5: md5, changeMessage: i18next.t('Undone') });
  return true;
}
