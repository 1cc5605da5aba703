// Publishing a draft, and handling concurrent changes.

import { useEffect, useEffectEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Config, ConfigName, GrayVersion } from '../../api/configTypes';
import { ApiError } from '../../api/requests';
import { Superseded, check, syntaxOf } from '../../lib/syntax/workerClient';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/text/lineEndings';
import { messageOf } from '../../lib/common/numberAndTimeFormat';
import { addedConflictMarkers, merge } from '../../lib/text/threeWayMerge';
import { attributesIn, changedFields } from '../../lib/configs/draftFields';
import { fetchNewestVersion } from '../../lib/configs/publishedVersions';
import {
  type Change,
  type Released,
  changeOf,
  changedAttributes,
  deniesListeners,
  isConflict,
  isResultOf,
  isUnconfirmed,
  needsApproval,
  sendChanges,
} from '../../lib/configs/releases';
import { useRefresh } from '../../session';
import { useNotify } from '../../ui/actionNotice';
import type { Outcome, ReleaseInput, ReleaseProps } from '../../ui/release';
import type { Sent } from './deliveryStatus';
import type { DraftState } from './editorState';

/** A version published concurrently by another user. */
interface Theirs {
  text: string;
  md5: string;
  user: string;
}

interface State {
  busy: boolean;
  error: string;
  /** The failed request may have taken effect. */
  isUnconfirmed: boolean;
  /** After publishing. */
  sent: Sent | null;
  isUndone: boolean;
}

const IDLE: State = { busy: false, error: '', isUnconfirmed: false, sent: null, isUndone: false };

/** For this long, a different published version can be the page's own undo, or a response from before its merge, ms. */
const REPLACED_MS = 5_000;

/** The MD5 of a base that is not the published version. It matches no content, so the next publish is merged. */
const OUTDATED_MD5 = '0'.repeat(32);

type Begin = NonNullable<ReleaseProps<Released>['begin']>;

interface Options {
  name: ConfigName;
  source: Config | GrayVersion | null;
  /** The gray version that is edited; empty for the stable version. */
  grayName: string;
  writing: DraftState;
  isReviewing: boolean;
  onReview: (shows: boolean) => void;
}

export function usePublishing({ name, source, grayName, writing, isReviewing, onReview }: Options) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  // A restored draft can have unresolved conflicts.
  const [theirs, setTheirs] = useState<Theirs | null>(() => {
    const [marker] = addedConflictMarkers(writing.text, writing.original);
    return marker === undefined ? null : { ...writing.base, user: marker.replace(/^\S+ /, '') };
  });
  const [state, setState] = useState(IDLE);
  /** The state of the open release dialog. */
  const [asked, setAsked] = useState<{ change: Change; begin: Begin } | null>(null);
  /** The dialog's input from before the conflict. */
  const [dialogInput, setDialogInput] = useState<Begin>({});
  const { base, original, fields, edits } = writing;
  const syntax = syntaxOf(fields.type, name.dataId, Boolean(source?.encryptedDataKey));
  const published = () => fetchNewestVersion(name, grayName);
  const hasMarkers = (text: string): boolean => theirs !== null && addedConflictMarkers(text, original).length > 0;
  const isMarked = hasMarkers(writing.text);
  /** The config was deleted after the draft began, or the gray release has ended. */
  const isSourceGone = source === null && base.md5 !== '';

  /** A version published after the draft began, unless this page published or merged it. */
  const newer = source && source.md5 !== base.md5 && !theirs && !state.busy && !state.sent ? source : null;
  /**
   * Whether taking the newer version loses nothing. It can be the draft itself, after a lost response. After an undo, such a
   * version is the reverted one, which the page still has for a moment.
   */
  const isReplaceable = (text: string): boolean =>
    text === original || (newer !== null && !state.isUndone && text === normalizeLineEndings(newer.content));
  const isUntouched = isReplaceable(writing.text);
  const takeNewer = useEffectEvent(({ content, md5 }: Config | GrayVersion) => {
    if (!isReplaceable(writing.now())) return;
    writing.rebase({ text: content, md5 });
    writing.write(normalizeLineEndings(content));
  });
  // Without a change of the content, the editor shows what is published.
  useEffect(() => {
    if (newer && isUntouched) takeNewer(newer);
  }, [newer, isUntouched]);

  // The result of the last publish or merge is shown only until another version replaces it.
  const isReplaced =
    source !== null &&
    source.md5 !== base.md5 &&
    !state.busy &&
    (state.sent !== null || (theirs !== null && !isMarked));
  useEffect(() => {
    if (!isReplaced) return;
    const later = setTimeout(() => {
      setState(IDLE);
      setTheirs(null);
    }, REPLACED_MS);
    return () => clearTimeout(later);
  }, [isReplaced]);

  /** Whether the page has seen this version, and the draft is based on it. */
  const isBase = (now: Config | GrayVersion | null): boolean =>
    now ? now.md5 === base.md5 && isResultOf(changeOf(name, source, base.text), now) : source === null;

  const readPublished = useEffectEvent(published);
  const warnIfOutdated = useEffectEvent((now: Config | GrayVersion | null) => {
    if (!isReviewing || state.busy || isBase(now)) return;
    setState({ ...state, sent: null });
    void refresh();
  });
  // The diff compares with the draft's base, which may be outdated. If this check fails, publishing still detects the conflict.
  useEffect(() => {
    if (isReviewing)
      readPublished().then(
        now => warnIfOutdated(now),
        () => {},
      );
  }, [isReviewing]);

  /** Merges both changes for review. */
  const mergeDraft = async (now: Config | GrayVersion | null): Promise<void> => {
    if (now) {
      const user = ('createUser' in now && now.createUser) || t('another user');
      const labels = { mine: t('your draft'), theirs: user };
      const merged = merge(writing.now(), original, normalizeLineEndings(now.content), labels);
      setTheirs({ text: now.content, md5: now.md5, user });
      writing.rebase({ text: now.content, md5: now.md5 });
      writing.write(merged.text);
      onReview(true);
    }
    // The fields follow the page's copy of the published version, and so does the notice about a deletion.
    setState({ ...IDLE, busy: true });
    await refresh();
    setState(IDLE);
  };

  /** Whether the draft is based on the published version. If not, both changes are merged. */
  const isCurrent = async (): Promise<boolean> => {
    const now = await published();
    if (isBase(now)) return true;
    await mergeDraft(now);
    return false;
  };

  const changeWith = (content: string): Change => {
    const attributes = attributesIn(fields, source ? changedFields(edits.values, edits.bases) : undefined);
    const change = changeOf(name, source, content, attributes);
    const before = change.before && { ...change.before, content: base.text };
    return { ...change, md5: source ? base.md5 : '', before, isEdit: true };
  };

  const drafted = (): Change => changeWith(restoreLineEndings(base.text, writing.now()));

  const finish = async (change: Change, released: Released = {}): Promise<void> => {
    setState({ ...IDLE, busy: true });
    await refresh();
    // If the request fails, the next edit is merged with the published version.
    const now = await published().catch(() => null);
    setTheirs(null);
    setDialogInput({});
    onReview(false);
    const text = change.after!.content;
    writing.published({ text, md5: now?.content === text ? now.md5 : OUTDATED_MD5 }, edits);
    // The page has its own Undo for this publish. An older notice would show a second one.
    notify(null);
    setState({ ...IDLE, sent: { ...released, change, edits } });
  };

  /** After a conflict. It can stem from an earlier attempt that succeeded, but whose response was lost. */
  const finishOrMerge = async (change: Change): Promise<void> => {
    const now = await published();
    return isResultOf(change, now) ? finish(change) : mergeDraft(now);
  };

  /** Opens the release dialog, unless the content has to be looked at again. */
  const ask = async (begin: Begin = {}): Promise<void> => {
    if (!(await isCurrent())) return;
    setAsked({ change: drafted(), begin: { ...dialogInput, ...begin } });
    setState(IDLE);
  };

  const send = async (): Promise<void> => {
    const change = drafted();
    try {
      await finish(change, await sendChanges([change], { reason: fields.why }));
    } catch (error) {
      // The rules have changed since the page was opened.
      if (needsApproval(error) || (error instanceof ApiError && error.isForbidden)) return refresh().then(() => ask());
      // The dialog offers to force the release.
      if (deniesListeners(error)) return ask();
      if (isConflict(error)) return finishOrMerge(change);
      if (!isUnconfirmed(error)) throw error;

      // If this read fails too, the outcome stays unknown, and the page says so.
      const now = await published().catch(() => null);
      if (isResultOf(change, now)) return finish(change);
      setState({ ...IDLE, error: messageOf(error), isUnconfirmed: true });
    }
  };

  /** Runs an action on a publishable draft, and shows a failure beside the button. */
  const withDraft = async (work: (text: string) => Promise<void>): Promise<void> => {
    const text = writing.now();
    const isNew = writing.base.md5 === '';
    if (
      state.busy ||
      asked ||
      text.trim() === '' ||
      hasMarkers(text) ||
      writing.conflicts.length > 0 ||
      (grayName !== '' && source === null) ||
      !(writing.isChanged || text !== original || isNew)
    )
      return;
    setState({ ...IDLE, busy: true });
    try {
      await work(text);
    } catch (error) {
      // The user kept typing, so the content has changed.
      setState(error instanceof Superseded ? IDLE : { ...IDLE, error: messageOf(error) });
    }
  };

  /** The release dialog has done its work. */
  const onDone = async ({ answer, isProposed, startsGray, changes }: Outcome<Released>): Promise<void> => {
    if (startsGray) writing.discardContent();
    else if (isProposed) writing.discard();
    else await finish(changes[0]!, answer);
  };

  /** Close the dialog to show the merged content. Its input is restored when it reopens. */
  const onConflict = async (change: Change, { why, ...rest }: ReleaseInput): Promise<void> => {
    if (why !== fields.why) writing.setField('why', why);
    setDialogInput(rest);
    await finishOrMerge(change);
    setAsked(null);
  };

  /** The draft returns to its state before the publish. A version that was published after the undo is merged as usual. */
  const onUndone = async (): Promise<void> => {
    const { change, edits } = state.sent!;
    setState({ ...state, busy: true });
    await refresh();
    const text = change.before?.content ?? '';
    // The editor may have followed the undo already.
    if (writing.now() === normalizeLineEndings(text)) writing.write(normalizeLineEndings(change.after!.content));
    writing.undone({ text, md5: change.md5 }, edits);
    setState({ ...IDLE, isUndone: true });
  };

  return {
    ...state,
    syntax,
    theirs,
    newer: isUntouched ? null : newer,
    isCurrent,
    isMarked,
    isSourceGone,
    changedAttributes: changedAttributes(changeWith('')),
    /** Publishes now. A syntax error leads to the dialog, and so does creating a deleted config again. */
    publish: () => withDraft(async text => (isSourceGone || (await check(syntax, text)) ? ask() : send())),
    ask: (begin?: Begin) => withDraft(() => ask(begin)),
    dialog: asked && {
      changes: [asked.change],
      begin: asked.begin,
      reason: fields.why,
      onDone,
      onConflict: (input: ReleaseInput) => onConflict(asked.change, input),
      onClose: () => setAsked(null),
    },
    onUndone,
    forget: () => setTheirs(null),
  };
}
