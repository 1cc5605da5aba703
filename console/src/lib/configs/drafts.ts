// Drafts, kept on this computer until they are published or discarded, or their author logs out. A session
// that has merely expired leaves them.
//
// Each tab has its own draft of a config, so that two tabs with the same config do not overwrite each other. A tab
// reads it back from `sessionStorage`, which survives a reload. `localStorage` has the drafts of all tabs, each under a
// key of its own: a new tab continues with the newest one, for example after the browser was closed.
//
// A draft is written after each change, the published content that it began from only once: large ones take too long.

import type { ConfigName } from '../../api/configTypes';
import { normalizeLineEndings } from '../text/lineEndings';

/** Only the user who has written a draft sees it. */
export interface DraftName extends ConfigName {
  /** `null`: the console needs no login. */
  user: string | null;
  /** Empty for the stable version. */
  gray: string;
}

/** Form fields other than the content. */
export interface Fields {
  type: string;
  /** Reason for the change, for the history. */
  why: string;
  description: string;
  /** Separated by commas. */
  tags: string;
  application: string;
}

export interface Draft extends Partial<Fields> {
  /** MD5 of the published content that it began from; empty for a new config. */
  md5: string;
  /** The base content. */
  base: string;
  /** The published values that its fields began from. Drafts of version 0.8 do not have them. */
  baseFields?: Fields;
  text: string;
  at: number;
}

/** The stored form is a patch, because large content would not fit in storage twice. */
interface Stored extends Omit<Draft, 'text' | 'base'> {
  /** Key of the published content in the same storage. */
  baseAt?: string;
  /** Older drafts have the published content, and the oldest ones also their own. */
  base?: string;
  text?: string;
  /** The range of `base` from here … */
  from?: number;
  /** … to here is replaced by `typed`. */
  to?: number;
  typed?: string;
}

function pack({ text, base, ...draft }: Draft): Stored {
  const most = Math.min(base.length, text.length);
  let from = 0;
  while (from < most && base[from] === text[from]) from += 1;
  let end = 0;
  while (end < most - from && base[base.length - 1 - end] === text[text.length - 1 - end]) end += 1;
  return { ...draft, baseAt: baseKey(base), from, to: base.length - end, typed: text.slice(from, text.length - end) };
}

/** `null`: the published content is gone. */
function unpack(
  storage: Storage,
  { text, baseAt = '', base = storage.getItem(baseAt) ?? undefined, from = 0, to = 0, typed = '', ...draft }: Stored,
): Draft | null {
  return base === undefined ? null : { ...draft, base, text: text ?? base.slice(0, from) + typed + base.slice(to) };
}

const BASE = 'base:';

let lastBase = { text: '', key: `${BASE}0` };

/** Equal versions have one key, also in other tabs. */
function baseKey(text: string): string {
  if (text !== lastBase.text) {
    // FNV-1a, twice with different starts.
    let [one, other] = [0x811c9dc5, 0x9747b28c];
    for (let at = 0; at < text.length; at += 1) {
      one = Math.imul(one ^ text.charCodeAt(at), 0x01000193);
      other = Math.imul(other ^ text.charCodeAt(at), 0x01000193);
    }
    lastBase = { text, key: `${BASE}${text.length}-${(one >>> 0).toString(36)}-${(other >>> 0).toString(36)}` };
  }
  return lastBase.key;
}

/** Writes a draft, then the content that it began from unless it is there. */
function write(storage: Storage, key: string, draft: Draft, packed: Stored): void {
  storage.setItem(key, JSON.stringify(packed));
  const { baseAt = '' } = packed;
  if (baseAt in storage) return;
  dropBases(storage);
  storage.setItem(baseAt, draft.base);
}

/** Removes the contents that no draft needs any more. */
function dropBases(storage: Storage): void {
  const keys = Object.keys(storage);
  const drafts = keys.filter(key => key.startsWith('draft:')).map(key => storage.getItem(key) ?? '');
  for (const key of keys)
    if (key.startsWith(BASE) && !drafts.some(draft => draft.includes(key))) storage.removeItem(key);
}

/** Drafts of one config in `localStorage`. The oldest are dropped first. */
const DRAFTS_MAX = 4;

/** When the draft that this page shows was written, by its key. In `localStorage` it is replaced by the next one. */
const shown = new Map<string, number>();

const key = ({ user, namespaceId, groupName, dataId, gray }: DraftName): string =>
  `draft:${JSON.stringify([user, namespaceId, groupName, dataId, gray])}`;

/** Storage may be full or switched off: then there are no drafts, and everything else works. */
function attempt<T>(work: () => T): T | null {
  try {
    return work();
  } catch {
    return null;
  }
}

/** Times of the drafts of all tabs, the newest last. */
const ofAllTabs = (at: string): number[] =>
  Object.keys(localStorage)
    .filter(one => one.startsWith(`${at}@`))
    .map(one => Number(one.slice(at.length + 1)))
    .sort((one, other) => one - other);

export function saveDraft(name: DraftName, draft: Draft | null): void {
  if (hasLoggedOut(name.user)) return;
  const at = key(name);
  const packed = draft && pack(draft);
  attempt(() => {
    if (draft && packed) return write(sessionStorage, at, draft, packed);
    // A tab that has no draft any more does not take the one of another tab.
    sessionStorage.setItem(at, 'null');
    dropBases(sessionStorage);
  });
  attempt(() => {
    const before = shown.get(at);
    if (before !== undefined) localStorage.removeItem(`${at}@${before}`);
    shown.delete(at);
    if (!draft || !packed) return dropBases(localStorage);
    for (const old of ofAllTabs(at).slice(0, 1 - DRAFTS_MAX)) localStorage.removeItem(`${at}@${old}`);
    write(localStorage, `${at}@${draft.at}`, draft, packed);
    shown.set(at, draft.at);
  });
}

export function loadDraft(name: DraftName): Draft | null {
  dropOutlived(name.user);
  const at = key(name);
  const read = (storage: Storage, key: string): Draft | null => {
    const stored = JSON.parse(storage.getItem(key) ?? 'null') as Stored | null;
    return stored && unpack(storage, stored);
  };
  const hadNone = attempt(() => sessionStorage.getItem(at)) === 'null';
  const draft = hadNone
    ? null
    : (attempt(() => read(sessionStorage, at)) ?? attempt(() => read(localStorage, `${at}@${ofAllTabs(at).at(-1)}`)));
  if (draft) shown.set(at, draft.at);
  return draft;
}

const ofUser = (storage: Storage, user: string | null): string[] =>
  Object.keys(storage).filter(one => one.startsWith(`draft:[${JSON.stringify(user)},`));

/** The event on which open editors write their drafts without waiting for a pause. */
export const FLUSH_DRAFTS = 'keepdrafts';

/** The event on which the open editor of a draft returns to the published content. */
export const discardEventOf = (name: DraftName): string => `discard:${key(name)}`;

/** Discards the content and the type of a draft, whether or not its editor is open. Description, tags and application remain. */
export function discardDraftContent(name: DraftName): void {
  const draft = loadDraft(name);
  const hasFields = draft !== null && [draft.description, draft.tags, draft.application].some(one => one !== undefined);
  saveDraft(name, hasFields ? { ...draft, type: undefined, text: normalizeLineEndings(draft.base) } : null);
  dispatchEvent(new Event(discardEventOf(name)));
}

/** The names of all drafts of this user in this browser. A name can occur several times. */
function storedNames(user: string | null): DraftName[] {
  dropOutlived(user);
  const keys =
    attempt(() =>
      [localStorage, sessionStorage].flatMap(storage =>
        ofUser(storage, user).filter(one => storage.getItem(one) !== 'null'),
      ),
    ) ?? [];
  return keys.map(one => {
    const parts = one.slice('draft:'.length, one.lastIndexOf(']') + 1);
    const [, namespaceId, groupName, dataId, gray] = JSON.parse(parts) as [unknown, string, string, string, string];
    return { user, namespaceId, groupName, dataId, gray };
  });
}

/** The configs of which this user has a draft in this browser, also one that was begun just now. */
export function draftsOf(user: string | null): DraftName[] {
  dispatchEvent(new Event(FLUSH_DRAFTS));
  return [...new Map(storedNames(user).map(name => [key({ ...name, gray: '' }), name])).values()];
}

/** The gray versions of a config, other than the `running` ones, for which this tab has a draft. */
export function endedGrayDrafts(stable: DraftName, running: string[]): string[] {
  const ofConfig = storedNames(stable.user).filter(name => key({ ...name, gray: '' }) === key(stable));
  const grayNames = [...new Set(ofConfig.map(name => name.gray))];
  return grayNames.filter(gray => gray !== '' && !running.includes(gray) && loadDraft({ ...stable, gray }) !== null);
}

/** In `localStorage`: when a user has last logged out. In `sessionStorage`: the last logout that this tab has followed. */
const LOGOUT = 'logout:';

/** In `localStorage` from a logout to the next login. A page that is left writes its draft once more, also in other tabs. */
const AWAY = 'away:';

const hasLoggedOut = (user: string | null): boolean =>
  attempt(() => localStorage.getItem(AWAY + JSON.stringify(user))) !== null;

function drop(storage: Storage, user: string | null): void {
  for (const one of ofUser(storage, user)) storage.removeItem(one);
  dropBases(storage);
}

/** Removes the drafts of this tab if their author has logged out in any tab since. */
function dropOutlived(user: string | null): void {
  attempt(() => {
    const at = LOGOUT + JSON.stringify(user);
    const last = localStorage.getItem(at);
    if (last === null || sessionStorage.getItem(at) === last) return;
    drop(sessionStorage, user);
    sessionStorage.setItem(at, last);
  });
}

/** Removes the drafts of a user who logs out, in all tabs. None are kept until `keepDraftsOf`. */
export function forgetDrafts(user: string | null): void {
  attempt(() => {
    drop(localStorage, user);
    localStorage.setItem(AWAY + JSON.stringify(user), '');
    localStorage.setItem(LOGOUT + JSON.stringify(user), String(Date.now()));
  });
  dropOutlived(user);
}

/** This user is logged in. */
export function keepDraftsOf(user: string | null): void {
  dropOutlived(user);
  attempt(() => localStorage.removeItem(AWAY + JSON.stringify(user)));
}

/** Applies logouts from other tabs, immediately or on the next reload. */
function followLogouts(): void {
  for (const one of attempt(() => Object.keys(localStorage)) ?? [])
    if (one.startsWith(LOGOUT)) attempt(() => dropOutlived(JSON.parse(one.slice(LOGOUT.length)) as string | null));
}

followLogouts();
addEventListener('storage', event => event.key?.startsWith(LOGOUT) && followLogouts());
