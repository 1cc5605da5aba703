// The content of a config: reading and writing it, the review of its changes, and publishing.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useEffect, useEffectEvent, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useLocation, useSearchParams } from 'react-router';
import type { ConfigName, GrayVersion } from '../../api/configTypes';
import { AI_GROUPS } from '../../lib/ai/entries';
import { Superseded, TYPES, canCheck, canFormat, format } from '../../lib/syntax/workerClient';
import {
  type DraftName,
  FLUSH_DRAFTS,
  discardDraftContent,
  endedGrayDrafts,
  loadDraft,
} from '../../lib/configs/drafts';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { resolveConflicts } from '../../lib/text/threeWayMerge';
import { OVERRIDE } from '../../lib/namespaces/inheritance';
import { FOUND, configPath } from '../../lib/navigation/paths';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { audienceOf, listenersOf } from '../../lib/configs/publishedVersions';
import { punct } from '../../lib/common/punctuation';
import { scrollIntoViewRef } from '../../lib/browser/scrollIntoView';
import { useRights, useSession } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { useNamespaceColour, useNamespaceName } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import { Release } from '../../ui/release';
import { Attributes, SyntaxIssueText } from '../../ui/release/preview';
import { FIRST_PERCENT, useFirstStep } from '../../ui/release/firstGrayStep';
import { useGrayScope } from '../../ui/grayAudience';
import type { Published } from '../config';
import { DeletedConfigNotice, EndedGrayNotice, FieldConflicts } from './draftNotices';
import { InheritedContent } from './inheritance';
import { MissingConfig } from './missingConfig';
import { PublishedNotice } from './deliveryStatus';
import { type Checked, useChecked } from './syntaxCheck';
import { type DraftState, useDraftState } from './editorState';
import { usePublishing } from './publishing';
import { useClientCount } from './runningGrayRelease';
import { ConvertToSecret, LiteralReferences } from './secrets';
import { NewGrayRelease, GrayActions } from './grayReleaseDialogs';

const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');
const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');

const STABLE = '';

export function Content({ name, published }: { name: ConfigName; published: Published }) {
  const { t } = useTranslation();
  const { user } = useSession();
  const [params] = useSearchParams();
  const { state: opened } = useLocation() as { state: unknown };
  const { config, grayVersions, canWrite } = published;
  const { inherited } = published.inheritance;
  const stableName: DraftName = { ...name, user, gray: STABLE };
  const running = grayVersions.map(one => one.grayName);
  const endedDrafts = endedGrayDrafts(stableName, running);
  /** The version in the editor. It stays selected when its gray release ends, until it has no draft. */
  const [selected, setSelected] = useState(endedDrafts[0] ?? STABLE);
  /** A gray release that this page has started, and selects as soon as it is loaded. */
  const [started, setStarted] = useState<string | null>(null);
  const [hasLeftGray, setHasLeftGray] = useState(false);
  const [adding, setAdding] = useState(false);
  const [hadDraft] = useState(() => loadDraft(stableName) !== null || selected !== STABLE);
  /** A user with read-only access can propose a change. */
  const [proposes, setProposes] = useState(hadDraft);
  /** Whether the editor is shown even without a config: for a new one, or for the draft of a deleted one. */
  const [isOpen, setIsOpen] = useState(params.has('type') || hadDraft || opened === OVERRIDE);
  /** Incremented to empty the editor. */
  const [generation, setGeneration] = useState(0);
  const exists = config !== null || running.length > 0;
  const canEdit = canWrite || proposes;
  const select = (grayName: string): void => {
    setSelected(grayName);
    setHasLeftGray(false);
  };
  if (exists && !isOpen) setIsOpen(true);
  if (started !== null && running.includes(started)) {
    select(started);
    setStarted(null);
  }
  if (!exists && !(isOpen && canEdit)) {
    const open = (): void => setIsOpen(true);
    if (inherited) return <InheritedContent name={name} config={inherited} onOverride={canWrite ? open : undefined} />;
    return <MissingConfig name={name} canWrite={canWrite} onWrite={open} />;
  }

  const leaveRemovedVersion = (): void => {
    setHasLeftGray(selected !== STABLE);
    setSelected(STABLE);
    setIsOpen(loadDraft(stableName) !== null);
    setGeneration(generation + 1);
  };
  const shown = grayVersions.find(one => one.grayName === selected);
  const ended = selected === STABLE || shown || !canEdit ? endedDrafts : [...new Set([...endedDrafts, selected])];
  const choice = running.length + ended.length > 0 && (
    <VersionChoice name={name} grayVersions={grayVersions} ended={ended} chosen={selected} onChoose={select} />
  );
  const addGrayRelease = (): void => {
    // The dialog offers the draft, which must include the last keystrokes.
    dispatchEvent(new Event(FLUSH_DRAFTS));
    setAdding(true);
  };
  const addition = config && canWrite && (
    <button type="button" className="button plain" onClick={addGrayRelease}>
      {t('New gray release…')}
    </button>
  );
  return (
    <>
      {choice && (
        <div className="bar row between">
          {choice}
          {addition}
        </div>
      )}
      {hasLeftGray && (
        <div className="note" role="status">
          <p>{t('The gray release has ended, so the editor now shows the stable version.')}</p>
        </div>
      )}
      {canEdit ? (
        <Draft
          key={`${generation} ${selected}`}
          name={name}
          published={published}
          grayName={selected}
          addition={!choice && addition}
          onRemoved={leaveRemovedVersion}
          onDiscarded={() => setIsOpen(exists || !inherited)}
        />
      ) : (
        <ReadOnly name={name} version={shown ?? config} onPropose={() => setProposes(true)} />
      )}
      {adding && (
        <NewGrayRelease
          name={name}
          published={published}
          onClose={() => setAdding(false)}
          onDone={setStarted}
          onDraftUsed={() => discardDraftContent(stableName)}
        />
      )}
    </>
  );
}

/** The stable version and the gray versions, each with its number of clients. */
function VersionChoice({
  name,
  grayVersions,
  ended,
  chosen,
  onChoose,
}: {
  name: ConfigName;
  grayVersions: GrayVersion[];
  /** Names of gray releases that have ended, but have a draft. */
  ended: string[];
  chosen: string;
  onChoose: (grayName: string) => void;
}) {
  const { t } = useTranslation();
  const who = useGrayScope();
  const clients = useClientCount();
  const { data: found } = useQuery({
    queryKey: ['readers', name],
    queryFn: () => listenersOf(name),
    refetchInterval: 10_000,
  });
  return (
    <span className="row">
      <fieldset className="segments gray-choice">
        <legend className="hidden">{t('Version to edit')}</legend>
        {[undefined, ...grayVersions].map(one => {
          const grayName = one?.grayName ?? STABLE;
          return (
            <label key={grayName}>
              <input type="radio" name="variant" checked={chosen === grayName} onChange={() => onChoose(grayName)} />
              {one ? t('Gray version for {{who}}', { who: who(one) }) : t('Stable version')}
              {found && <span className="count">({clients(audienceOf(found, grayName, grayVersions.length))})</span>}
            </label>
          );
        })}
        {ended.map(grayName => (
          <label key={grayName}>
            <input type="radio" name="variant" checked={chosen === grayName} onChange={() => onChoose(grayName)} />
            {t('Draft for {{name}} (ended)', { name: grayName })}
          </label>
        ))}
      </fieldset>
      {grayVersions.length > 0 && (
        <Link className="button" to={`${configPath(name)}/readers`}>
          {t('View gray release')}
        </Link>
      )}
    </span>
  );
}

function ReadOnly({
  name,
  version,
  onPropose,
}: {
  name: ConfigName;
  version: Published['config'] | GrayVersion;
  onPropose: () => void;
}) {
  const { t } = useTranslation();
  return (
    <>
      <div className="note" role="status">
        <p>{t('You have read-only access to this config. An administrator can grant write access under Access.')}</p>
        <button type="button" className="button" onClick={onPropose}>
          {t('Propose a change')}
        </button>
      </div>
      <Suspense fallback={<div className="editor" />}>
        <Editor
          key={version?.md5}
          text={normalizeLineEndings(version?.content ?? '')}
          type={version?.type ?? 'text'}
          label={t('Content of {{name}}', { name: name.dataId })}
        />
      </Suspense>
    </>
  );
}

interface DraftProps {
  name: ConfigName;
  published: Published;
  grayName: string;
  addition: React.ReactNode;
  /** The version no longer exists, and has no draft. */
  onRemoved: () => void;
  onDiscarded: () => void;
}

function Draft({ name, published, grayName, addition, onRemoved, onDiscarded }: DraftProps) {
  const { t } = useTranslation();
  const [params] = useSearchParams();
  const { user } = useSession();
  const { state: opened } = useLocation() as { state: unknown };
  const { config } = published;
  const gray = published.grayVersions.find(one => one.grayName === grayName);
  const isGrayEnded = grayName !== STABLE && !gray;
  const source = isGrayEnded ? null : (gray ?? config);
  const draftName: DraftName = { ...name, user, gray: grayName };
  const { inherited, receivers } = published.inheritance;
  /** An override replaces the whole inherited config, so it starts from that. */
  const overridden = config === null && grayName === STABLE ? inherited : null;
  const defaults = {
    type: overridden?.type ?? params.get('type') ?? 'text',
    why: '',
    description: '',
    tags: '',
    application: '',
  };
  const writing = useDraftState(
    draftName,
    { text: source?.content ?? '', md5: source?.md5 ?? '' },
    source && {
      type: source.type ?? defaults.type,
      why: '',
      description: config?.desc ?? '',
      tags: config?.configTags ?? '',
      application: config?.appName ?? '',
    },
    defaults,
    overridden?.content ?? undefined,
  );
  const { text, original, fields, edition } = writing;
  const [review, setReview] = useState(false);
  const place = useNamespaceName()(name.namespaceId);
  /** The change must be submitted as a proposal. */
  const needsOthers = !published.canWrite || published.rights.approvals > 0;
  const publishing = usePublishing({ name, source, grayName, writing, isReviewing: review, onReview: setReview });
  const { theirs, newer, isMarked, isSourceGone, dialog } = publishing;
  const isAbandoned = (isSourceGone || isGrayEnded) && !writing.isChanged && !publishing.busy;
  // The last keystrokes may not have been read yet.
  const leaveUnlessEdited = useEffectEvent(() => writing.now() === original && onRemoved());
  useEffect(() => {
    if (isAbandoned) leaveUnlessEdited();
  }, [isAbandoned]);
  const checked = useChecked(publishing.syntax, text);
  const formatting = useFormat(publishing.syntax, writing);
  const attempt = useBackgroundAction();
  /** The side that was chosen to resolve conflicts. */
  const [taken, setTaken] = useState<'mine' | 'theirs' | null>(null);
  /** The line of the cursor while the dialog "Convert to secret" is open. */
  const [convertedLine, setConvertedLine] = useState<number | null>(null);
  const canUseSecrets =
    useRights().any('w', 'secret', name.namespaceId) &&
    !AI_GROUPS[name.groupName] &&
    !source?.encryptedDataKey &&
    !name.dataId.startsWith('cipher-');
  const convert = (line: number): void => {
    writing.now();
    setConvertedLine(line);
  };
  const canReview = writing.isChanged || theirs !== null;
  const shows = review && canReview;
  const isNew = writing.base.md5 === '';
  /** The button and Ctrl+Enter: a change is always reviewed before it is published. */
  const goOn = (): void => {
    const isChanged = writing.now() !== original || writing.isChanged;
    if (!shows && !isNew && isChanged) setReview(true);
    // The dialog names the namespaces that receive the config, and shows how an override differs.
    else if (needsOthers || overridden || receivers.length > 0) void publishing.ask();
    else void publishing.publish();
  };

  const tools = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!shows) return;
    scrollIntoViewRef(tools.current);
    // The diff replaces the editor, which may have had the focus.
    if (document.activeElement?.matches('body, .cm-content'))
      tools.current?.querySelector<HTMLElement>('[name=view]:checked')?.focus({ preventScroll: true });
  }, [shows]);

  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey) || document.querySelector('[role=dialog]')) return;
      event.preventDefault();
      goOn();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  });

  return (
    <>
      {theirs && (isMarked || (source && writing.conflicts.length === 0)) && (
        <div className="note warn" role="alert" key={theirs.md5} ref={scrollIntoViewRef}>
          <p>
            <strong>{t('{{user}} published a new version while you were editing.', { user: theirs.user })}</strong>{' '}
            {isMarked
              ? t('You both changed the same lines. Resolve each conflict.')
              : taken === 'mine'
                ? t(
                    'Conflicts were resolved with your changes, which overwrite theirs. Review the diff before you publish.',
                  )
                : taken === 'theirs'
                  ? t('Conflicts were resolved with their changes. Review the diff before you publish.')
                  : t('The changes were merged. Review the result before you publish.')}
          </p>
          {isMarked &&
            (['mine', 'theirs'] as const).map(whose => (
              <button
                key={whose}
                type="button"
                className="button"
                onClick={() => {
                  writing.write(resolveConflicts(writing.now(), whose));
                  setTaken(whose);
                }}
              >
                {whose === 'mine'
                  ? t('Use my changes')
                  : theirs.user === user
                    ? t('Use published changes')
                    : t('Use changes by {{user}}', { user: theirs.user })}
              </button>
            ))}
        </div>
      )}
      {newer && (
        <div className="note warn" role="status">
          <p>
            <strong>{t('Your draft is based on an outdated version.')}</strong>{' '}
            {t('A newer version was published after you started it.')}
          </p>
          <button type="button" className="button" onClick={() => void attempt(publishing.isCurrent)}>
            {t('Merge changes')}
          </button>
        </div>
      )}
      {!publishing.busy && <FieldConflicts writing={writing} />}
      {isSourceGone && !isGrayEnded && writing.isChanged && <DeletedConfigNotice name={name} />}
      {isGrayEnded && writing.isChanged && (
        <EndedGrayNotice stableName={{ ...draftName, gray: STABLE }} config={config} writing={writing} />
      )}
      {/* A draft outlives a stopped gray release, so it can reappear in the next one. */}
      {gray && writing.isRestored && !theirs && !newer && (
        <div className="note" role="status">
          <p>{t('Your unpublished draft was restored. Discard it to see the current gray version.')}</p>
        </div>
      )}
      {canUseSecrets && source && <LiteralReferences name={name} source={source} />}
      {publishing.sent && source && (
        <PublishedNotice sent={publishing.sent} hasDraft={writing.isChanged} onUndone={publishing.onUndone} />
      )}
      {publishing.isUndone && source && (
        <div className="note good" role="status" ref={scrollIntoViewRef}>
          <p>{t('Reverted to the previous version. Your changes are kept as a draft.')}</p>
        </div>
      )}
      <div className="split">
        <div className="fill">
          <div className="bar row between" ref={tools}>
            <span className="row">
              <select
                aria-label={t('Type')}
                value={fields.type}
                onChange={event => writing.setField('type', event.target.value)}
              >
                {TYPES.map(one => (
                  <option key={one}>{one}</option>
                ))}
              </select>
              {canFormat(publishing.syntax) && (
                <button
                  type="button"
                  className="button"
                  disabled={text.trim() === '' || checked.issue !== null || formatting.isDone}
                  onClick={() => void attempt(formatting.run)}
                >
                  {t('Format')}
                </button>
              )}
              {addition}
            </span>
            <span className="row">
              {writing.isChanged && (
                <button
                  type="button"
                  className="button plain"
                  onClick={() => {
                    publishing.forget();
                    writing.discard();
                    setReview(false);
                    onDiscarded();
                  }}
                >
                  {t('Discard draft')}
                </button>
              )}
              <fieldset className="segments">
                <legend className="hidden">{t('View')}</legend>
                {[false, true].map(reviews => (
                  <label key={String(reviews)}>
                    <input
                      type="radio"
                      name="view"
                      checked={shows === reviews}
                      disabled={reviews && !canReview}
                      onChange={() => {
                        writing.now();
                        setReview(reviews);
                      }}
                    />
                    {reviews ? t('Diff') : t('Edit')}
                  </label>
                ))}
              </fieldset>
            </span>
          </div>
          {shows && source && publishing.changedAttributes.length > 0 && (
            <div className="bar">
              <Attributes changed={publishing.changedAttributes} />
            </div>
          )}
          <Suspense fallback={<div className="editor" />}>
            {shows ? (
              <Diff
                before={
                  theirs ? normalizeLineEndings(theirs.text) : newer ? normalizeLineEndings(newer.content) : original
                }
                after={text}
                edition={edition}
                type={fields.type}
                labels={[isSourceGone ? t('Last published') : t('Published'), t('Your draft (editable)')]}
                onChange={writing.typed}
              />
            ) : (
              <Editor
                text={text}
                edition={edition}
                round={writing.round}
                type={fields.type}
                label={t('Content of {{name}}', { name: name.dataId })}
                issue={checked.issue}
                autoFocus={opened === FOUND || !source}
                onChange={writing.typed}
                onConvert={canUseSecrets ? convert : undefined}
              />
            )}
          </Suspense>
        </div>
        <Side
          name={name}
          published={published}
          gray={gray}
          isGrayEnded={isGrayEnded}
          writing={writing}
          publishing={publishing}
          checked={checked}
          isFormatting={formatting.isBusy}
          isReviewed={shows || isNew || !canReview}
          needsOthers={needsOthers}
          onGoOn={goOn}
        />
      </div>
      {convertedLine !== null && (
        <ConvertToSecret name={name} writing={writing} line={convertedLine} onClose={() => setConvertedLine(null)} />
      )}
      {dialog && (
        <Release
          {...dialog}
          title={
            needsOthers && dialog.begin?.choice !== 'emergency'
              ? t('Propose a change to {{name}} in {{place}}', { name: name.dataId, place })
              : t('Publish {{name}} in {{place}}', { name: name.dataId, place })
          }
          action={t('Publish to {{place}}', { place })}
          allowed={published.rights}
        >
          {isSourceGone && <p className="warn">{t('This config was deleted after you started your draft.')}</p>}
        </Release>
      )}
    </>
  );
}

/** Formats the content in a worker; nothing is published meanwhile. */
function useFormat(type: string, writing: DraftState) {
  const { t } = useTranslation();
  const [isBusy, setIsBusy] = useState(false);
  const [last, setLast] = useState<string | null>(null);
  const run = async (): Promise<void> => {
    const before = writing.now();
    setIsBusy(true);
    try {
      const formatted = await format(type, before);
      if (formatted === null)
        throw new Error(t('This content cannot be formatted safely, for example because it is JSON with comments.'));
      // Preserve input typed in the meantime.
      if (writing.now() !== before) return;
      setLast(formatted);
      if (formatted !== before) writing.write(formatted);
    } catch (error) {
      if (!(error instanceof Superseded)) throw error;
    } finally {
      setIsBusy(false);
    }
  };
  return { run, isBusy, isDone: last === writing.text };
}

interface SideProps {
  name: ConfigName;
  published: Published;
  gray?: GrayVersion;
  isGrayEnded: boolean;
  writing: DraftState;
  publishing: ReturnType<typeof usePublishing>;
  checked: Checked;
  isFormatting: boolean;
  /** Whether the next step publishes; else it shows the diff. */
  isReviewed: boolean;
  /** The change must be submitted as a proposal. */
  needsOthers: boolean;
  onGoOn: () => void;
}

/** The panel beside the editor: change description, syntax check and actions. */
function Side({
  name,
  published,
  gray,
  isGrayEnded,
  writing,
  publishing,
  checked,
  isFormatting,
  isReviewed,
  needsOthers,
  onGoOn,
}: SideProps) {
  const { t } = useTranslation();
  const place = useNamespaceName()(name.namespaceId);
  const who = useGrayScope();
  const colour = useNamespaceColour(name.namespaceId);
  const { fields, setField, text } = writing;
  const { busy, error } = publishing;
  const isStable = !gray && !isGrayEnded;
  const isNew = writing.base.md5 === '';
  const isEmpty = text.trim() === '';
  // Conflict markers are not reported as syntax errors.
  const issue = publishing.isMarked ? null : checked.issue;
  const isChecked = !isEmpty && !publishing.isMarked;
  const reasons: [boolean, string][] = [
    [isEmpty, t('A config cannot be empty.')],
    [isGrayEnded, t('This gray release has ended.')],
    [publishing.isMarked || writing.conflicts.length > 0, t('Resolve all conflicts first.')],
    [!writing.isChanged && !isNew, t('No changes.')],
  ];
  const reason = reasons.find(([applies]) => applies)?.[1] ?? '';
  const isBarred = busy || isFormatting || reason !== '';
  const isRisky = issue !== null && isReviewed;
  return (
    <form
      className="aside"
      onSubmit={event => {
        event.preventDefault();
        onGoOn();
      }}
    >
      <section className="stack">
        <h2 className={colour && `coloured ${colour}`}>
          {needsOthers ? t('Propose for {{place}}', { place }) : t('Publish to {{place}}', { place })}
        </h2>
        {published.rights.approvals > 0 && (
          <p className="second">{t('Needs {{count}} approvals', { count: published.rights.approvals })}</p>
        )}
        {gray && <p className="second">{t('Gray version for {{who}}', { who: who(gray) })}</p>}
        {isStable && published.grayVersions.length > 0 && (
          <p className="warn">
            {t('These clients stay on their gray version: {{who}}', {
              who: published.grayVersions.map(who).join(punct('; ')),
            })}
          </p>
        )}
        <Field name={t('Reason for change')} help={t('Shown in the history.')}>
          <textarea
            rows={2}
            maxLength={512}
            value={fields.why}
            onChange={event => setField('why', event.target.value)}
          />
        </Field>
        {isStable && (
          <>
            <Field name={t('Config description')}>
              <input
                value={fields.description}
                maxLength={128}
                onChange={event => setField('description', event.target.value)}
              />
            </Field>
            <div className="two-fields">
              <Field name={t('Tags')} help={t('Up to five, separated by commas.')}>
                <input
                  value={fields.tags}
                  onChange={event => setField('tags', event.target.value.replaceAll('，', ','))}
                />
              </Field>
              <Field name={t('Application')}>
                <input
                  value={fields.application}
                  maxLength={128}
                  onChange={event => setField('application', event.target.value)}
                />
              </Field>
            </div>
          </>
        )}
      </section>
      {/* Fixed position and height: the check finishes just when the user reaches for the button below. */}
      {canCheck(publishing.syntax) && (
        <section className="stack syntax">
          <h3>{t('Syntax')}</h3>
          {issue ? (
            <p className="bad" role="alert" style={{ overflowWrap: 'anywhere' }}>
              <SyntaxIssueText issue={issue} />
            </p>
          ) : (
            <p className="second">{!isChecked ? '–' : checked.isDone ? t('No syntax errors.') : t('Checking…')}</p>
          )}
        </section>
      )}
      <section className="stack">
        <button
          type="submit"
          className={`button wide wraps ${isRisky ? 'final' : 'main'}`}
          aria-keyshortcuts="Control+Enter"
          disabled={isBarred}
        >
          {needsOthers
            ? isReviewed
              ? t('Propose…')
              : t('Review and propose…')
            : !isReviewed
              ? t('Review and publish…')
              : isRisky
                ? t('Publish anyway…')
                : gray
                  ? t('Publish gray version')
                  : t('Publish to {{place}}', { place })}
          <kbd className="no-phone" aria-hidden="true">
            Ctrl+Enter
          </kbd>
        </button>
        {/* The line stays when it is empty, so that the buttons below do not move. */}
        <p className="help reserved">{reason}</p>
        {!needsOthers && (
          <button
            type="button"
            className="button wide"
            disabled={isBarred}
            onClick={() => void publishing.ask({ choice: 'propose' })}
          >
            {t('Propose or schedule…')}
          </button>
        )}
        {published.canWrite && needsOthers && published.rights.emergency && (
          <button
            type="button"
            className="button wide danger"
            disabled={isBarred}
            onClick={() => void publishing.ask({ choice: 'emergency' })}
          >
            {t('Emergency publish…')}
          </button>
        )}
        {error && (
          <p className="bad" role="alert">
            {publishing.isUnconfirmed ? t('Publish not confirmed:') : t('Not published:')} {error}{' '}
            {publishing.isUnconfirmed && <>{t('The change may have taken effect.')} </>}
            {t('Your draft is kept.')}
          </p>
        )}
        {isStable && published.config && published.grayVersions.length === 0 && writing.isChanged && (
          <StartGrayRelease
            name={name}
            isDisabled={isBarred || text === writing.original}
            onBegin={() => void publishing.ask({ startsGray: true })}
          />
        )}
        {gray && published.canWrite && (
          <GrayActions name={name} published={published} gray={gray} isChanged={writing.isChanged} />
        )}
        <p className="help no-phone">
          <kbd>Esc</kbd> <kbd>Tab</kbd> {t('leaves the editor')}
        </p>
      </section>
    </form>
  );
}

/** Begins a gray release with the draft: a share of the clients gets it first. */
function StartGrayRelease({
  name,
  isDisabled,
  onBegin,
}: {
  name: ConfigName;
  isDisabled: boolean;
  onBegin: () => void;
}) {
  const { t } = useTranslation();
  const step = useFirstStep(name);
  if (!step) return null;
  if (step.listening < 2)
    return <p className="help">{t('A gray release by percent is not possible: all clients have the same address.')}</p>;
  return (
    <button type="button" className="button wide" disabled={isDisabled} onClick={onBegin}>
      {t('Start gray release ({{percent}}%)…', { percent: FIRST_PERCENT })}
    </button>
  );
}
