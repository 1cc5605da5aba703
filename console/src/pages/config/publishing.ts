// Publishing a draft, and handling concurrent changes.

import { useEffect, useEffectEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Config, ConfigName, GrayVersion } from '../../api/configTypes';
import { ApiError } from '../../api/requests';
import { Superseded, check, syntaxOf } from '../../lib/syntax/workerClient';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/text/lineEndings';
import { messageOf } from '../../lib/common/numberAndTimeFormat';
import { hasConflictMarkers, merge } from '../../lib/text/threeWayMerge';
import { fetchNewestVersion } from '../../lib/configs/publishedVersions';
import {
  type Change,
  type Released,
  changeOf,
  deniesListeners,
  isConflict,
  needsApproval,
  sendChanges,
} from '../../lib/configs/releases';
import { useRefresh } from '../../session';
import { useNotify } from '../../ui/actionNotice';
import type { Outcome, ReleaseProps, Typed } from '../../ui/release';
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
  /** After publishing. */
  sent: Sent | null;
  isUndone: boolean;
}

const IDLE: State = { busy: false, error: '', sent: null, isUndone: false };

/** For this long, a different published version can be the page's own undo, or a response from before its merge, ms. */
const REPLACED_MS = 5_000;

type Begin = NonNullable<ReleaseProps<Released>['begin']>;

interface Work {
  name: ConfigName;
  source: Config | GrayVersion | null;
  gray?: GrayVersion;
  writing: DraftState;
  isReviewing: boolean;
  onReview: (shows: boolean) => void;
}

export function usePublishing({ name, source, gray, writing, isReviewing, onReview }: Work) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  // A restored draft can have unresolved conflicts.
  const [theirs, setTheirs] = useState<Theirs | null>(() => {
    const user = hasConflictMarkers(writing.original) ? undefined : /^<{7} (.*)/m.exec(writing.text)?.[1];
    return user === undefined ? null : { ...writing.base, user };
  });
  const [state, setState] = useState(IDLE);
  /** The state of the open release dialog. */
  const [asked, setAsked] = useState<{ change: Change; begin: Begin } | null>(null);
  /** The dialog's input from before the conflict. */
  const [typed, setTyped] = useState<Begin>({});
  const { base, original, fields } = writing;
  const syntax = syntaxOf(fields.type, name.dataId, Boolean(source?.encryptedDataKey));
  const published = () => fetchNewestVersion(name, gray?.grayName);

  /** A version published after the draft began, unless this page published or merged it. */
  const newer = source && source.md5 !== base.md5 && !theirs && !state.busy && !state.sent ? source : null;
  const isUntouched = writing.text === original;
  const takeNewer = useEffectEvent(({ content, md5 }: Config | GrayVersion) => {
    if (writing.now() !== original) return;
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
    (state.sent !== null || (theirs !== null && !hasConflictMarkers(writing.text)));
  useEffect(() => {
    if (!isReplaced) return;
    const later = setTimeout(() => {
      setState(IDLE);
      setTheirs(null);
    }, REPLACED_MS);
    return () => clearTimeout(later);
  }, [isReplaced]);

  const readPublished = useEffectEvent(published);
  const warnIfOutdated = useEffectEvent((now: Config | GrayVersion | null) => {
    if (!isReviewing || state.busy || !now || now.md5 === base.md5) return;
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
  const mergeDraft = (text: string, now: Config | GrayVersion | null): void => {
    const user = (now && 'createUser' in now && now.createUser) || t('another user');
    const other: Theirs = { text: now?.content ?? '', md5: now?.md5 ?? '', user };
    setTheirs(other);
    writing.rebase({ text: other.text, md5: other.md5 });
    writing.write(
      merge(text, normalizeLineEndings(base.text), normalizeLineEndings(other.text), {
        mine: t('your draft'),
        theirs: user,
      }).text,
    );
    onReview(true);
    setState(IDLE);
    // Tags and description that only the others have changed are theirs from now on.
    void refresh();
  };

  /** Whether the draft is based on the published version. If not, both changes are merged. */
  const isCurrent = async (): Promise<boolean> => {
    const now = await published();
    if ((now?.md5 ?? '') === base.md5) return true;
    mergeDraft(writing.now(), now);
    return false;
  };

  const drafted = (): Change => {
    const own = gray
      ? {}
      : { appName: fields.application, configTags: fields.tags, desc: fields.description || undefined };
    const change = changeOf(name, source, restoreLineEndings(base.text, writing.now()), { ...own, type: fields.type });
    return { ...change, md5: base.md5, before: change.before && { ...change.before, content: base.text } };
  };

  const finish = async (sent: Sent): Promise<void> => {
    setState({ ...IDLE, busy: true });
    await refresh();
    // If the request fails, the next edit is merged with the published version.
    const now = await published().catch(() => null);
    setTheirs(null);
    setTyped({});
    onReview(false);
    const text = sent.change.after!.content;
    writing.published({ text, md5: now?.content === text ? now.md5 : sent.change.md5 || '-' });
    // The page has its own Undo for this publish. An older notice would show a second one.
    notify(null);
    setState({ ...IDLE, sent });
  };

  /** Opens the release dialog, unless the content has to be looked at again. */
  const ask = async (begin: Begin = {}): Promise<void> => {
    if (!(await isCurrent())) return;
    setAsked({ change: drafted(), begin: { ...typed, ...begin } });
    setState(IDLE);
  };

  const send = async (): Promise<void> => {
    const [change, route] = [drafted(), { reason: fields.why }];
    try {
      await finish({ ...(await sendChanges([change], route)), change });
    } catch (error) {
      // The rules have changed since the page was opened.
      if (needsApproval(error) || (error instanceof ApiError && error.isForbidden)) return refresh().then(() => ask());
      // The dialog offers to force the release.
      if (deniesListeners(error)) return ask();
      if (!isConflict(error)) throw error;
      const now = await published();
      if (!now || now.content !== change.after!.content) return mergeDraft(writing.now(), now);
      // An earlier attempt succeeded, but its response was lost. Reverting this release ID would have no effect.
      await sendChanges([{ ...change, md5: now.md5 }], route);
      await finish({ change });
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
      (theirs && hasConflictMarkers(text)) ||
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
    if (!isProposed && !startsGray) return finish({ ...answer, change: changes[0]! });
    writing.discard();
    // These fields belong to the config, not to a gray release, so they remain in the draft.
    const before = changes[0]!.before?.attributes;
    if (startsGray && fields.description !== (before?.['desc'] ?? ''))
      writing.setField('description', fields.description);
    if (startsGray && fields.application !== (before?.['appName'] ?? ''))
      writing.setField('application', fields.application);
    if (startsGray && fields.tags !== (before?.['configTags'] ?? '')) writing.setField('tags', fields.tags);
  };

  /** Close the dialog to show the merged content. Its input is restored when it reopens. */
  const onConflict = async ({ why, ...rest }: Typed): Promise<void> => {
    writing.setField('why', why);
    setTyped(rest);
    mergeDraft(writing.now(), await published());
    setAsked(null);
  };

  const onUndone = async (): Promise<void> => {
    await refresh();
    const now = await published();
    writing.rebase({ text: now?.content ?? '', md5: now?.md5 ?? '' });
    setState({ ...IDLE, isUndone: true });
  };

  return {
    ...state,
    syntax,
    theirs,
    newer: isUntouched ? null : newer,
    isCurrent,
    isMarked: theirs !== null && hasConflictMarkers(writing.text),
    /** Publishes now. A syntax error leads to the dialog. */
    publish: () => withDraft(async text => ((await check(syntax, text)) ? ask() : send())),
    ask: (begin?: Begin) => withDraft(() => ask(begin)),
    dialog: asked && {
      changes: [asked.change],
      begin: asked.begin,
      reason: fields.why,
      onDone,
      onConflict,
      onClose: () => setAsked(null),
    },
    onUndone,
    forget: () => setTheirs(null),
  };
}
