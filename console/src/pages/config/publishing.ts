// Publishing what somebody has written, and what happens when somebody else was quicker.

import { useEffect, useEffectEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { type Config, type ConfigName, type Params, type Variant } from '../../api';
import { attributesOf } from '../../lib/attributes';
import { type Mistake, Superseded, check } from '../../lib/checker';
import { plain, withEndsOf } from '../../lib/ends';
import { hasMarks, merge } from '../../lib/merge';
import { useRefresh } from '../../session';
import type { Base, Writing } from './draft';
import { NOTHING, isConflict, newest, publishVersion } from './publish';

/** What somebody else has published. */
interface Theirs {
  text: string;
  md5: string;
  user: string;
}

interface State {
  busy: boolean;
  error: string;
  /** Asks whether to publish all the same. */
  mistake: Mistake | null;
  /** After publishing: the version before, and the MD5 of the new one. */
  done: { before: Params | null; md5: string } | null;
  isUndone: boolean;
}

const IDLE: State = { busy: false, error: '', mistake: null, done: null, isUndone: false };

interface Work {
  name: ConfigName;
  source: Config | Variant | null;
  variant?: Variant;
  writing: Writing;
  onReview: (shows: boolean) => void;
}

export function usePublishing({ name, source, variant, writing, onReview }: Work) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [theirs, setTheirs] = useState<Theirs | null>(null);
  const [state, setState] = useState(IDLE);
  const { original, fields } = writing;
  /** The published text that the draft has taken in, and may replace. */
  const base: Base = theirs ?? writing.base;

  /** What was published after the draft began, unless this page has published it or has taken it in. */
  const newer = source && source.md5 !== base.md5 && !theirs && !state.busy && !state.done ? source : null;
  const isUntouched = writing.text === original;
  const takeNewer = useEffectEvent(({ content, md5 }: Config | Variant) => {
    if (writing.now() !== original) return;
    writing.rebase({ text: content, md5 });
    writing.write(plain(content));
  });
  // Without a change of the text, the editor shows what is published.
  useEffect(() => {
    if (newer && isUntouched) takeNewer(newer);
  }, [newer, isUntouched]);

  /** Puts the changes of both together, to be looked at. */
  const bringTogether = (text: string, now: Config | Variant | null): void => {
    const user = (now && 'createUser' in now && now.createUser) || t('somebody');
    const other: Theirs = { text: now?.content ?? '', md5: now?.md5 ?? '', user };
    setTheirs(other);
    writing.write(merge(text, plain(base.text), plain(other.text), { mine: t('your text'), theirs: user }).text);
    onReview(true);
    setState(IDLE);
    // Tags and description that only the others have changed are theirs from now on.
    void refresh();
  };

  /** Whether the draft replaces what is published now. If somebody else was quicker, both changes are put together. */
  const isCurrent = async (): Promise<boolean> => {
    const now = await newest(name, variant);
    if ((now?.md5 ?? '') === base.md5) return true;
    bringTogether(writing.now(), now);
    return false;
  };

  /** `seen`: MD5 of the published text that this one may replace. `emergency`: why nobody else approves it. */
  const send = async (text: string, seen: string, emergency?: string): Promise<void> => {
    const content = withEndsOf(base.text, text);
    const version = { ...attributesOf(source), ...name, content, type: fields.type, changeMessage: fields.why, casMd5: seen || NOTHING, emergencyReason: emergency };
    try {
      await publishVersion(variant ? version : { ...version, configTags: fields.tags, desc: fields.description || undefined }, variant);
    } catch (error) {
      if (!isConflict(error)) throw error;
      const now = await newest(name, variant);
      // An earlier try has arrived, only its answer has not.
      if (now?.content === content && now.md5 !== seen) return send(text, now.md5, emergency);
      return bringTogether(text, now);
    }
    await refresh();
    const now = await newest(name, variant);
    setTheirs(null);
    onReview(false);
    writing.published({ text: content, md5: now?.md5 ?? '' });
    setState({ ...IDLE, done: { before: source && { ...attributesOf(source), ...name, content: base.text }, md5: now?.md5 ?? '' } });
  };

  const publish = async (isSure = false, emergency?: string): Promise<void> => {
    const text = writing.now();
    const isNew = writing.base.md5 === '';
    if (state.busy || text.trim() === '' || (theirs && hasMarks(text)) || !(writing.isChanged || text !== original || isNew)) return;
    setState({ ...IDLE, busy: true });
    try {
      const mistake = isSure ? null : await check(fields.type, text);
      if (mistake) setState({ ...IDLE, mistake });
      else await send(text, base.md5, emergency);
    } catch (error) {
      // Somebody went on typing: that text is another one.
      setState(error instanceof Superseded ? IDLE : { ...IDLE, error: error instanceof Error ? error.message : String(error) });
    }
  };

  const undo = async (): Promise<void> => {
    const { before, md5 } = state.done!;
    await publishVersion({ ...before, casMd5: md5, changeMessage: t('Undone') }, variant);
    await refresh();
    const now = await newest(name, variant);
    writing.rebase({ text: now?.content ?? '', md5: now?.md5 ?? '' });
    setState({ ...IDLE, isUndone: true });
  };

  return {
    ...state,
    base,
    theirs,
    newer: isUntouched ? null : newer,
    isCurrent,
    isMarked: theirs !== null && hasMarks(writing.text),
    publish,
    isDone: state.done !== null,
    undo: state.done?.before ? undo : undefined,
    forget: () => setTheirs(null),
    forgetMistake: () => setState(before => ({ ...before, mistake: null })),
  };
}
