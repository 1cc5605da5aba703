// The state of the editor and the fields beside it. All of it is kept as a draft.

import { useEffect, useEffectEvent, useMemo, useRef, useState } from 'react';
import {
  type Draft,
  type DraftName,
  type Fields,
  FLUSH_DRAFTS,
  discardEventOf,
  saveDraft,
  loadDraft,
} from '../../lib/configs/drafts';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import type { Read } from '../../ui/editor';

/**
 * The editor is read after this pause in typing, ms; the content is then checked and kept as a draft. Reading large content and
 * rendering for each key would delay the next one.
 */
const PAUSE_MS = 1_000;

/** The delay after the first keystroke, so that the publish button is enabled quickly, ms. */
const FIRST_MS = 100;

/** During continuous typing, the editor is read at this interval, ms. */
const READ_MS = 5_000;

/** A draft is saved this long after a change, ms, and when the page is left. */
const KEEP_MS = 500;

/** Published content, with its own line ends. */
export interface Base {
  text: string;
  /** Empty: there was none. */
  md5: string;
}

export interface DraftState {
  /** The published content that this one began from. */
  base: Base;
  /** The base content with normalized line endings. */
  original: string;
  text: string;
  fields: Fields;
  /** Whether content or fields differ from what is published. */
  isChanged: boolean;
  /** Whether the editor opened with a saved draft that has not been published or discarded since. */
  isRestored: boolean;
  /** Incremented when the page replaces the content, so that the editor reloads it. */
  edition: number;
  /** Incremented when the draft is published or discarded. */
  round: number;
  /** The editor's change callback. */
  typed: (read: Read) => void;
  /** The current content, including the latest keystroke. */
  now: () => string;
  write: (text: string) => void;
  setField: (name: keyof Fields, value: string) => void;
  /** Updates the base version and keeps the draft. */
  rebase: (base: Base) => void;
  /** Marks the draft as published. */
  published: (base: Base) => void;
  discard: () => void;
}

/** A reason alone changes nothing. */
const differ = (given: Partial<Fields>, published: Fields): boolean =>
  (Object.keys(published) as (keyof Fields)[]).some(
    one => one !== 'why' && (given[one] ?? published[one]) !== published[one],
  );

/** `published`: fields of the published version, or of a new config. */
export function useDraftState(name: DraftName, source: Base, published: Fields): DraftState {
  const [begun] = useState(() => {
    const draft = loadDraft(name);
    // Another tab may have published this very content.
    const isOld = draft !== null && draft.text === normalizeLineEndings(source.text) && !differ(draft, published);
    return isOld ? null : draft;
  });
  const [base, setBase] = useState<Base>(begun ? { text: begun.base, md5: begun.md5 } : source);
  const [text, show] = useState(() => begun?.text ?? normalizeLineEndings(source.text));
  /** The latest `text`, for asynchronous work that started before an edit. */
  const last = useRef(text);
  const setText = (text: string): void => {
    last.current = text;
    show(text);
  };
  const [given, setGiven] = useState<Partial<Fields>>(() => {
    const { type, why, description, tags, application } = begun ?? {};
    return Object.fromEntries(
      Object.entries({ type, why, description, tags, application }).filter(([, value]) => value !== undefined),
    );
  });
  const [edition, setEdition] = useState(0);
  const [round, setRound] = useState(0);
  const unread = useRef<{ read: Read; timer: number; sinceMs: number } | null>(null);
  const original = useMemo(() => normalizeLineEndings(base.text), [base]);
  const fields = { ...published, ...given };
  const hasOtherFields = differ(given, published);
  const isChanged = text !== original || hasOtherFields;

  const now = (): string => {
    if (!unread.current) return last.current;
    const { read, timer } = unread.current;
    clearTimeout(timer);
    unread.current = null;
    const typed = read();
    setText(typed);
    return typed;
  };
  const typed = (read: Read): void => {
    const readLater = (): void => {
      const typed = unread.current;
      unread.current = null;
      if (typed) setText(typed.read());
    };
    const { timer, sinceMs } = unread.current ?? { timer: undefined, sinceMs: Date.now() };
    clearTimeout(timer);
    const left = sinceMs + (text !== original ? READ_MS : FIRST_MS) - Date.now();
    const pause = Math.min(PAUSE_MS, Math.max(0, left));
    unread.current = { read, timer: window.setTimeout(readLater, pause), sinceMs };
  };

  const isKept = useRef(begun !== null);
  const saved = useRef(begun);
  const save = useEffectEvent(() => {
    const text = now();
    const isChanged = text !== original || hasOtherFields;
    // A tab without edits must not delete another tab's draft.
    if (!isChanged && !isKept.current) return;
    isKept.current = isChanged;
    // Only a change makes a draft the newest one, not a reload of its tab.
    const before = saved.current;
    const isSame =
      before?.text === text &&
      before.md5 === base.md5 &&
      (Object.keys(given) as (keyof Fields)[]).every(one => given[one] === before[one]);
    const draft: Draft = { ...given, md5: base.md5, base: base.text, text, at: isSame ? before.at : Date.now() };
    saved.current = draft;
    saveDraft(name, isChanged ? draft : null);
  });
  useEffect(() => {
    const later = setTimeout(() => save(), isChanged ? KEEP_MS : 0);
    return () => clearTimeout(later);
  }, [text, given, base, isChanged]);
  useEffect(() => {
    const leave = (): void => save();
    addEventListener('pagehide', leave);
    addEventListener(FLUSH_DRAFTS, leave);
    document.addEventListener('visibilitychange', leave);
    return () => {
      removeEventListener('pagehide', leave);
      removeEventListener(FLUSH_DRAFTS, leave);
      document.removeEventListener('visibilitychange', leave);
      leave();
    };
  }, []);

  const write = (text: string): void => {
    now();
    setText(text);
    setEdition(before => before + 1);
  };
  const discardContent = useEffectEvent(() => write(original));
  const discardEvent = discardEventOf(name);
  useEffect(() => {
    const listener = (): void => discardContent();
    addEventListener(discardEvent, listener);
    return () => removeEventListener(discardEvent, listener);
  }, [discardEvent]);
  return {
    base,
    original,
    text,
    fields,
    isChanged,
    isRestored: begun !== null && round === 0 && isChanged,
    edition,
    round,
    typed,
    now,
    write,
    setField: (name, value) => {
      // The button must not offer to publish the field alone while typed content still has to be reviewed.
      now();
      setGiven(before => ({ ...before, [name]: value }));
    },
    rebase: setBase,
    published: base => {
      setBase(base);
      setRound(before => before + 1);
      setGiven({});
    },
    discard: () => {
      write(original);
      setRound(before => before + 1);
      setGiven({});
    },
  };
}
