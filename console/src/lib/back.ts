// The way back from a change of a config: what is published instead.

import i18next from 'i18next';
import { type Config, type ConfigName, type HistoryRow, type Page, type Params, type Variant, get, remove } from '../api';
import { NOTHING, publishVersion, variantsOf } from '../pages/config/publish';
import { attributesOf, attributesThen } from './attributes';
import { replaced } from './rolled';
import { version } from './versions';

/** Rows of the history that are searched; the server gives no more at once. */
const ROWS_MAX = 500;

export interface Way {
  /** What is published now; `null`: nothing. */
  now: Config | null;
  /** The text from before the change; `null`: there was none, so the config is deleted. */
  text: string | null;
  attributes: Params;
  /** Changes after that one. They are taken back, too. */
  later: number;
  /** The row with which that text was published, if the history has it. */
  target: HistoryRow | undefined;
  /** Their clients keep another text. */
  variants: Variant[];
}

/** The version before the published one. After a roll-back, that is the one before the text that was published again. */
function before(formal: HistoryRow[], publishedMd5: string): HistoryRow | undefined {
  const mistakes = replaced(formal, publishedMd5);
  const [next, other] = formal.slice(1).filter(one => !mistakes.has(one.id));
  return mistakes.size > 0 ? (other ?? next) : next;
}

/** The way back from the last change, or from the one at a moment of the audit. `null`: there is none. */
export async function wayBack(name: ConfigName, atMs?: number): Promise<Way | null> {
  const [now, { pageItems }, variants] = await Promise.all([
    get<Config | null>('v3/console/cs/config', { ...name }),
    get<Page<HistoryRow>>('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: ROWS_MAX, withMd5: true }),
    variantsOf(name),
  ]);
  const formal = pageItems.filter(one => one.publishType !== 'gray');
  if (atMs === undefined && now) {
    const target = before(formal, now.md5);
    if (!target) return null;
    const found = await version(name, target.id);
    return { now, text: found.content ?? '', attributes: attributesThen(found, now), later: 0, target, variants };
  }
  const at = atMs === undefined ? 0 : formal.findIndex(one => one.modifyTime === atMs);
  const row = formal[at];
  if (!row) return null;
  const isNew = row.opType.trim() === 'I';
  // Of an update or a deletion, the row has the text from before.
  const found = isNew ? row : await get<HistoryRow>('v3/console/cs/history', { ...name, nid: row.id });
  return { now, text: isNew ? null : (found.content ?? ''), attributes: attributesThen(found, now), later: at, target: isNew ? undefined : formal[at + 1], variants };
}

/** Goes that way. Returns how to take it back. */
export async function goBack(name: ConfigName, way: Way, why: string): Promise<() => Promise<void>> {
  const { now, text, attributes } = way;
  if (text === null) await remove('v3/console/cs/config', { ...name });
  else await publishVersion({ ...attributes, ...name, content: text, casMd5: now?.md5 ?? NOTHING, changeMessage: why });
  const published = text === null ? null : await get<Config | null>('v3/console/cs/config', { ...name });
  return async () => {
    if (now) await publishVersion({ ...attributesOf(now), ...name, content: now.content, casMd5: published?.md5 ?? NOTHING, changeMessage: i18next.t('Undone') });
    else await remove('v3/console/cs/config', { ...name });
  };
}
