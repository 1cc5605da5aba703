// The content of a prompt. Users with write access get the editor; others can read it and propose a change.

import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Suspense, useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useLocation } from 'react-router';
import type { AiName } from '../../lib/ai/entries';
import { loadDraft } from '../../lib/configs/drafts';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { resolveConflicts, merge } from '../../lib/text/threeWayMerge';
import { useNamespaceSettings } from '../../lib/namespaces/settings';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { FOUND } from '../../lib/navigation/paths';
import { matches } from '../../lib/access/permissions';
import { isSecretKey } from '../../lib/secrets/passwordMasking';
import { scrollIntoViewRef } from '../../lib/browser/scrollIntoView';
import { useRefresh, useRights } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Empty, Loaded } from '../../ui/queryStates';
import { Field } from '../../ui/formField';
import { useFilters } from '../../ui/urlFilters';
import { useNamed } from './changeFlow';
import { VersionContent } from './versionContent';
import { type Draft, type Published, baseOf, publishedOf, useDraft, useDraftName } from './promptDraft';
import type { Entry, Prompt } from './entryLoading';
import { Publish } from './publishPrompt';
import type { PromptAttributes } from './rollback';

const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

export function PromptPage({ name, entry }: { name: AiName; entry: Entry | null }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const canWrite = useRights().ai('w', name.namespaceId, name.name);
  const draftName = useDraftName(name);
  const [wants, setWants] = useState(() => (canWrite && filter('new') !== '') || loadDraft(draftName) !== null);
  const write = (): void => {
    setWants(true);
    setFilters({ version: '' });
  };
  if (entry && entry.versions.length > 0) {
    if (!filter('version') && (canWrite || wants)) return <Writable name={name} />;
    return (
      <VersionContent entry={entry}>
        <button type="button" className="button" onClick={write}>
          {canWrite ? t('Edit the latest version') : t('Propose a change')}
        </button>
      </VersionContent>
    );
  }
  if (wants) return <Writable name={name} />;
  return (
    <Empty
      title={t('Nothing is published under this name')}
      about={t('If it was deleted, Activity shows when and by whom.')}
    >
      {canWrite && (
        <button type="button" className="button main" onClick={write}>
          {t('Create prompt')}
        </button>
      )}
    </Empty>
  );
}

const keyOf = (name: AiName) => ['ai', 'prompt', name];

function Writable({ name }: { name: AiName }) {
  // The editor shows the newest version of the prompt until the user changes the template.
  const query = useQuery({
    queryKey: keyOf(name),
    queryFn: () => publishedOf(name),
    gcTime: 0,
    refetchInterval: 10_000,
  });
  return <Loaded query={query}>{published => <Writing name={name} published={published} />}</Loaded>;
}

function Writing({ name, published }: { name: AiName; published: Published }) {
  const { t } = useTranslation();
  const client = useQueryClient();
  const attempt = useBackgroundAction();
  const refresh = useRefresh();
  const { state: opened } = useLocation() as { state: unknown };
  const draft = useDraft(name, published);
  const { writing } = draft;
  /** The payload of the release dialog. */
  const [review, setReview] = useState<{ before: Published; after: Prompt; about: PromptAttributes } | null>(null);
  /** Input saved from a dialog that was closed by a conflict. */
  const [why, setWhy] = useState('');
  /** Another user's version that was merged into the draft. */
  const [theirs, setTheirs] = useState<{ user: string; version: string } | null>(null);
  // A line of equals signs alone is a heading in Markdown, and no mark of a merge.
  const isMarked = /^<{7} .*\n[^]*^={7}$[^]*^>{7} /m.test(writing.text) && !writing.original.includes('<<<<<<< ');

  /** Returns the current version if the draft is based on it. Otherwise merges the two. */
  const current = async (): Promise<Published | null> => {
    const now = await publishedOf(name);
    if (
      now.version === writing.base.md5 &&
      now.template === writing.base.text &&
      now.entry?.latest === published.entry?.latest
    )
      return now;
    const user = now.entry?.versions.find(one => one.version === now.version)?.author || t('Another user');
    // The draft of a prompt that was deleted stays as it is.
    if (now.version)
      writing.write(
        merge(writing.now(), writing.original, normalizeLineEndings(now.template), {
          mine: t('Your draft'),
          theirs: `${user}, ${now.version}`,
        }).text,
      );
    writing.rebase(baseOf(now));
    client.setQueryData(keyOf(name), now);
    setTheirs({ user, version: now.version });
    setReview(null);
    await refresh();
    return null;
  };
  const reason =
    writing.text.trim() === ''
      ? t('A prompt cannot be empty.')
      : isMarked
        ? t('Resolve all conflicts first.')
        : !draft.isChanged
          ? t('No changes.')
          : '';
  const goOn = (): void =>
    void attempt(async () => {
      const before = await current();
      if (before) setReview({ before, after: draft.prompt(), about: draft.about(before) });
    });

  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey) || document.querySelector('[role=dialog]')) return;
      event.preventDefault();
      const text = writing.now();
      if (text.trim() !== '' && !isMarked && (draft.isChanged || text !== writing.original)) goOn();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  });

  return (
    <>
      {(theirs !== null || isMarked) && (
        <div className="note warn" role="alert" key={theirs?.version} ref={scrollIntoViewRef}>
          <p>
            {theirs && (
              <strong>
                {theirs.version
                  ? t('{{user}} published version {{version}}, which is now the latest.', theirs)
                  : t('The prompt was deleted while you were editing.')}
              </strong>
            )}{' '}
            {isMarked
              ? t('You both changed the same lines. Resolve each conflict.')
              : theirs?.version
                ? t('The changes were merged. Review the result before you publish.')
                : t('Your draft is kept.')}
          </p>
          {isMarked &&
            (['mine', 'theirs'] as const).map(whose => (
              <button
                key={whose}
                type="button"
                className="button"
                onClick={() => writing.write(resolveConflicts(writing.now(), whose))}
              >
                {whose === 'mine' ? t('Use my changes') : t('Use their changes')}
              </button>
            ))}
        </div>
      )}
      {draft.isOld && !review && (
        <div className="note warn" role="status">
          <p>
            <strong>{t('Your draft is based on an outdated version.')}</strong>{' '}
            {t('A newer version was published after you started it.')}
          </p>
          <button type="button" className="button" onClick={() => void attempt(current)}>
            {t('Merge changes')}
          </button>
        </div>
      )}
      <div className="split">
        <div className="fill">
          <div className="bar row between">
            <span className="second">
              {!writing.base.md5
                ? t('New prompt')
                : draft.isChanged
                  ? t('Your draft, based on version {{version}}', { version: writing.base.md5 })
                  : t('Version {{version}}', { version: writing.base.md5 })}
            </span>
            <button
              type="button"
              className="button plain"
              style={{ visibility: draft.isChanged ? undefined : 'hidden' }}
              onClick={() => {
                draft.discard();
                setTheirs(null);
              }}
            >
              {t('Discard draft')}
            </button>
          </div>
          <Suspense fallback={<div className="editor" />}>
            <Editor
              text={writing.text}
              edition={writing.edition}
              round={writing.round}
              type="text"
              label={t('Content of {{name}}', { name: name.name })}
              autoFocus={opened === FOUND}
              onChange={writing.typed}
            />
          </Suspense>
        </div>
        <Side name={name} draft={draft} reason={reason} onGoOn={goOn} />
      </div>
      {review && (
        <Publish
          name={name}
          {...review}
          reason={why}
          onConflict={async typed => {
            setWhy(typed.why);
            const before = await current();
            if (before) setReview({ ...review, before, about: draft.about(before) });
          }}
          onPublished={version => {
            draft.published(baseOf({ ...review.after, version }));
            setTheirs(null);
            setWhy('');
          }}
          onClose={() => setReview(null)}
        />
      )}
    </>
  );
}

/** The side panel: publish button, variables and attributes. `reason` explains why the button is disabled. */
function Side({ name, draft, reason, onGoOn }: { name: AiName; draft: Draft; reason: string; onGoOn: () => void }) {
  const { t } = useTranslation();
  const { rules } = useNamespaceSettings()(name.namespaceId);
  const isRuled = rules.some(
    rule => rule.approvals > 0 && rule.groupName === 'prompt' && matches(rule.dataId || '*', name.name),
  );
  const publishes = useRights().ai('w', name.namespaceId, name.name) && !isRuled;
  const { place } = useNamed(name);
  const { fields, setField } = draft.writing;
  return (
    <form
      className="aside"
      onSubmit={event => {
        event.preventDefault();
        onGoOn();
      }}
    >
      <section className="stack">
        <h2>{publishes ? t('Publish to {{place}}', { place }) : t('Propose for {{place}}', { place })}</h2>
        <Field name={t('Description')}>
          <input
            value={fields.description}
            maxLength={2048}
            onChange={event => setField('description', event.target.value)}
          />
        </Field>
        <Field name={t('Tags')} help={t('Separate with commas.')}>
          <input value={fields.tags} onChange={event => setField('tags', event.target.value)} />
        </Field>
        <button type="submit" className="button wide main" disabled={reason !== ''}>
          {publishes ? t('Review and publish…') : t('Review and propose…')}
        </button>
        {reason ? (
          <p className="help">{reason}</p>
        ) : (
          <p className="help no-phone">
            <kbd>Ctrl</kbd> <kbd>Enter</kbd> {t('to review and publish')}
          </p>
        )}
        <p className="help no-phone">
          <kbd>Esc</kbd> <kbd>Tab</kbd> {t('leaves the editor')}
        </p>
      </section>
      <section className="stack">
        <h3>{t('Variables')}</h3>
        <p className="help">{t('Clients substitute variables written in double braces, without spaces.')}</p>
        {draft.variables.map(({ name: variable, defaultValue, description }) => (
          <fieldset key={variable} className="entry-variable">
            <legend>
              <code>{variable}</code>
            </legend>
            <label>
              {t('Default value')}
              <input
                type={isSecretKey(variable) ? 'password' : 'text'}
                autoComplete={isSecretKey(variable) ? 'new-password' : 'off'}
                aria-label={t('Default value of {{name}}', { name: variable })}
                value={defaultValue ?? ''}
                onChange={event => draft.edit(variable, { defaultValue: event.target.value || null })}
              />
            </label>
            <label>
              {t('Description')}
              <input
                aria-label={t('Description of {{name}}', { name: variable })}
                value={description ?? ''}
                onChange={event => draft.edit(variable, { description: event.target.value || null })}
              />
            </label>
          </fieldset>
        ))}
      </section>
    </form>
  );
}
