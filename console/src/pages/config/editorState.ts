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
import {
  type AttributeField,
  type FieldConflict,
  type FieldEdits,
  afterPublish,
  afterUndo,
  changedFields,
  conflictsOf,
  followPublished,
  withoutFields,
} from '../../lib/configs/draftFields';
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
  edits: FieldEdits;
  /** The draft cannot be published until these are resolved. */
  conflicts: FieldConflict[];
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
  resolveConflict: (field: AttributeField, value: string) => void;
  /** Updates the base version and keeps the draft. */
  rebase: (base: Base) => void;
  /** Marks the draft as published. */
  published: (base: Base, sent: FieldEdits) => void;
  /** Turns a publish that was reverted into a draft again. */
  undone: (base: Base, sent: FieldEdits) => void;
  /** Discards the content and the type. The other fields belong to the config, not to one of its versions. */
  discardContent: () => void;
  discard: () => void;
}

/**
 * `published`: the fields of the published version, if there is one. `defaults`: those of a new config. `initialText`: the
 * content that a new draft starts with.
 */
export function useDraftState(
  name: DraftName,
  source: Base,
  published: Fields | null,
  defaults: Fields,
  initialText = source.text,
): DraftState {
  const [begun] = useState(() => {
    const draft = loadDraft(name);
    // Another tab may have published this very content.
    const isOld =
      draft?.text === normalizeLineEndings(source.text) && changedFields(draft, published ?? defaults).length === 0;
    return isOld ? null : draft;
  });
  const [base, setBase] = useState<Base>(begun ? { text: begun.base, md5: begun.md5 } : source);
  const [text, show] = useState(() => begun?.text ?? normalizeLineEndings(initialText));
  /** The latest `text`, for asynchronous work that started before an edit. */
  const last = useRef(text);
  const setText = (text: string): void => {
    last.current = text;
    show(text);
  };
  const [storedEdits, setEdits] = useState<FieldEdits>(() => {
    const { type, why, description, tags, application } = begun ?? {};
    const entered = Object.entries({ type, why, description, tags, application });
    return {
      values: Object.fromEntries(entered.filter(([, value]) => value !== undefined)),
      bases: begun?.baseFields ?? published ?? defaults,
    };
  });
  const edits = published ? followPublished(storedEdits, published) : storedEdits;
  if (edits !== storedEdits) setEdits(edits);
  const { values, bases } = edits;
  const [edition, setEdition] = useState(0);
  const [round, setRound] = useState(0);
  const unread = useRef<{ read: Read; timer: number; sinceMs: number } | null>(null);
  const original = useMemo(() => normalizeLineEndings(base.text), [base]);
  const fields = { ...bases, ...values };
  const hasOtherFields = changedFields(values, published ?? bases).length > 0;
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
      (Object.keys(values) as (keyof Fields)[]).every(one => values[one] === before[one]);
    const at = isSame ? before.at : Date.now();
    const draft: Draft = { ...values, md5: base.md5, base: base.text, baseFields: bases, text, at };
    saved.current = draft;
    saveDraft(name, isChanged ? draft : null);
  });
  useEffect(() => {
    const later = setTimeout(() => save(), isChanged ? KEEP_MS : 0);
    return () => clearTimeout(later);
  }, [text, edits, base, isChanged]);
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
  const discardContent = (): void => {
    write(original);
    setRound(before => before + 1);
    setEdits(before => ({ ...before, values: withoutFields(before.values, ['type', 'why']) }));
  };
  const onDiscardEvent = useEffectEvent(discardContent);
  const discardEvent = discardEventOf(name);
  useEffect(() => {
    const listener = (): void => onDiscardEvent();
    addEventListener(discardEvent, listener);
    return () => removeEventListener(discardEvent, listener);
  }, [discardEvent]);
  return {
    base,
    original,
    text,
    fields,
    edits,
    conflicts: published ? conflictsOf(edits, published) : [],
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
      setEdits(before => ({
        values: { ...before.values, [name]: value },
        // An edit of a field that shows the published value begins from that value.
        bases: published?.[name] === fields[name] ? { ...before.bases, [name]: fields[name] } : before.bases,
      }));
    },
    resolveConflict: (field, value) =>
      setEdits(before => ({
        values: { ...before.values, [field]: value },
        bases: { ...before.bases, [field]: (published ?? before.bases)[field] },
      })),
    rebase: setBase,
    published: (base, sent) => {
      setBase(base);
      setRound(before => before + 1);
      setEdits(before => afterPublish(before, sent));
    },
    undone: (base, sent) => {
      setBase(base);
      setEdits(before => afterUndo(before, sent));
    },
    discardContent,
    discard: () => {
      discardContent();
      setEdits(before => ({ ...before, values: {} }));
    },
  };
}
