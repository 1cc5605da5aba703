// One change of a proposal: target, attributes, syntax errors and diff.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { localizeMessage } from '../../i18n/serverMessages';
import { AI_GROUPS, type AiName, aiKindName, aiPath } from '../../lib/ai/entries';
import { sentence } from '../../lib/common/numberAndTimeFormat';
import { revealed, withReturnsMarked } from '../../lib/text/invisibleChars';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { configPath } from '../../lib/navigation/paths';
import {
  type Proposal,
  type Proposed,
  type ProposedText,
  isEmergencyPublished,
} from '../../lib/proposals/proposalStatus';
import { nameOf, listenersOf } from '../../lib/configs/publishedVersions';
import { punct } from '../../lib/common/punctuation';
import { readableSpecification } from '../../lib/ai/specificationText';
import type { AttributeChange } from '../../lib/configs/releases';
import '../../styles/ai.css';
import { NamespaceName } from '../../ui/namespaceLabels';
import { UnaffectedClients, Attributes } from '../../ui/release/preview';
import { stableContentAt } from './diffBase';
import { ResourceChange } from './promptOrSkillChange';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');
const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

/** The AI entry that a change belongs to; `null` for a config. */
export function entryOf({ namespaceId, groupName, dataId, resourceRevision, subject }: Proposed): AiName | null {
  if (resourceRevision !== undefined)
    return { kind: groupName === 'skill' ? 'skill' : 'prompt', namespaceId, name: dataId };
  const kind = AI_GROUPS[groupName];
  return kind && subject ? { kind, namespaceId, name: subject } : null;
}

export const Title = ({ name }: { name: Proposed }) => (
  <h2>
    <Named name={name} isLink />
  </h2>
);

/** The target of a change, with its namespace. */
export function Named({ name, isLink = false }: { name: Proposed; isLink?: boolean }) {
  const { t } = useTranslation();
  const entry = entryOf(name);
  const parts: Partial<Record<string, string>> = {
    'mcp-server-versions': t('version list'),
    agent: t('version list'),
    'mcp-server': t('version'),
    'agent-version': t('version'),
    'mcp-tools': t('tools'),
    'mcp-resources': t('resources'),
  };
  const facts = entry
    ? [aiKindName(t, entry.kind), parts[name.groupName]]
    : [name.groupName, name.grayName && t('gray version {{name}}', { name: name.grayName })];
  const called = revealed(entry?.name ?? name.dataId);
  return (
    <>
      {isLink ? (
        <Link className="in-text" to={entry ? aiPath(entry.kind, entry.namespaceId, entry.name) : configPath(name)}>
          {called}
        </Link>
      ) : (
        <strong>{called}</strong>
      )}{' '}
      <span className="second">
        <NamespaceName id={name.namespaceId} />
        {punct(', ')}
        {revealed(facts.filter(Boolean).join(punct(', ')))}
      </span>
    </>
  );
}

/** Show the gray rule even if unchanged, because it determines which clients get the content. */
function attributesIn(
  { type, attributes, changedAttributes }: ProposedText,
  { grayName }: Proposed,
  isPublished: boolean,
): AttributeChange[] {
  // Only the new values are known of what is published.
  const changed = isPublished ? undefined : changedAttributes;
  const isStated = (name: string): boolean =>
    name.startsWith('gray') ? grayName !== '' && !changed?.some(one => one.name === name) : !changed;
  const stated = Object.entries(attributes ? { type, ...attributes } : {}).filter(
    ([name, value]) => isStated(name) && value,
  );
  return [
    ...(changed ?? []),
    ...stated.map(([name, value]) => ({ name, live: String(value), proposed: String(value) })),
  ];
}

/**
 * The base content of a change; `undefined` if no longer stored. Later publishes are not part of the diff.
 */
function madeFrom(
  { live, liveMd5, base, earlier, isOutdated }: ProposedText,
  name: Proposed,
  { phase }: Proposal,
): string | null | undefined {
  if (phase === 'open') return isOutdated ? (base ?? live) : earlier ? earlier.content : live;
  return name.oldMd5 === '' ? null : liveMd5 === name.oldMd5 ? live : (base ?? undefined);
}

export function Change({
  proposal,
  name,
  text,
  isShown,
}: {
  proposal: Proposal;
  name: Proposed;
  text: ProposedText;
  isShown: boolean;
}) {
  const { t } = useTranslation();
  const [shows, setShows] = useState(isShown);
  const { content, type, isOutdated, syntaxError, earlier } = text;
  const isOpen = proposal.phase === 'open';
  const entry = entryOf(name);
  // The clients of a new gray version have the content of the config so far.
  const isNewGray =
    !entry &&
    Boolean(name.grayName) &&
    content !== null &&
    (isOpen ? !isOutdated && !earlier && text.live === null : name.oldMd5 === '');
  const endedMs = isOpen ? undefined : proposal.endedMs;
  const general = useQuery({
    queryKey: ['config of a new variant', proposal.id, nameOf(name), endedMs],
    queryFn: () => stableContentAt(nameOf(name), endedMs),
    enabled: isNewGray && shows,
  });
  const before = (isNewGray ? general.data : undefined) ?? madeFrom(text, name, proposal);
  const readable = (one: string): string =>
    withReturnsMarked(AI_GROUPS[name.groupName] ? readableSpecification(one) : one);
  const resource = name.resourceRevision === undefined ? null : entry;
  const changed = entry
    ? []
    : attributesIn(text, name, proposal.phase === 'published' || isEmergencyPublished(proposal));
  const ending = proposal.configs
    .filter(
      one => one.namespaceId === name.namespaceId && one.groupName === name.groupName && one.dataId === name.dataId,
    )
    .map(one => one.grayName);
  const removal = name.grayName ? t('This proposal stops the gray release.') : t('This proposal deletes it.');
  return (
    <section className="proposal-change">
      <div className="section">
        <Title name={name} />
        {shows && isOpen && !entry && !name.grayName && <Reached name={name} />}
      </div>
      <div className="bar stack">
        {content === null && <p className="bad">{removal}</p>}
        <Attributes changed={changed} />
        {syntaxError && (
          <p className="bad" role="alert">
            <strong>{t('Syntax error.')}</strong> {sentence(localizeMessage(syntaxError))}
          </p>
        )}
        {shows && isOpen && !entry && !name.grayName && content !== null && (
          <UnaffectedClients name={name} ending={ending} />
        )}
        {isOpen && earlier && (
          <p className="second">
            <Link to={`/proposals/${earlier.id}`}>
              {t('Based on proposal {{number}}, which is scheduled earlier.', { number: earlier.id })}
            </Link>
          </p>
        )}
        {!shows && (
          <p>
            <button type="button" className="button" onClick={() => setShows(true)}>
              {t('Show diff')}
            </button>
          </p>
        )}
      </div>
      {shows && resource && <ResourceChange entry={resource} proposal={proposal} text={text} />}
      {shows && !resource && before === undefined && content !== null && (
        <Suspense fallback={<div className="editor" />}>
          <p className="pad second">
            {t('This is the full proposed content. The previous version is no longer stored.')}
          </p>
          <Editor text={readable(content)} type={type ?? 'text'} label={t('Proposed')} />
        </Suspense>
      )}
      {shows && !resource && before !== undefined && !general.isLoading && (before || content) && (
        <Suspense fallback={<div className="editor" />}>
          <Diff
            before={readable(before ?? '')}
            after={readable(content ?? '')}
            type={type ?? 'text'}
            labels={[isOpen && !isOutdated && !earlier ? t('Published') : t('Base version'), t('Proposed')]}
          />
          {isOpen && earlier && !isOutdated && (
            <Diff
              before={readable(text.live ?? '')}
              after={readable(content ?? '')}
              type={type ?? 'text'}
              labels={[t('Published'), t('Proposed')]}
            />
          )}
        </Suspense>
      )}
    </section>
  );
}

/** How many clients listen to the config. */
function Reached({ name: proposed }: { name: Proposed }) {
  const { t } = useTranslation();
  const name = nameOf(proposed);
  const { data } = useQuery({ queryKey: ['readers', name], queryFn: () => listenersOf(name) });
  if (!data) return null;
  return (
    <p>
      <Link to={`${configPath(name)}/readers`}>{t('{{count}} listeners', { count: data.listening })}</Link>
    </p>
  );
}
