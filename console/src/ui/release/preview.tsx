// The release preview: content, attributes, syntax errors and unaffected clients.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../../api/configTypes';
import { localizeMessage } from '../../i18n/serverMessages';
import { type SyntaxIssue, check, syntaxOf } from '../../lib/syntax/workerClient';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { sentence, formatMessage } from '../../lib/common/numberAndTimeFormat';
import { revealed, withReturnsMarked } from '../../lib/text/invisibleChars';
import { lazyComponent } from '../../lib/browser/lazyImport';
import {
  isUsualPriority,
  ruleText,
  nameOf,
  fetchNewestVersion,
  grayVersionsOf,
} from '../../lib/configs/publishedVersions';
import { fetchInheritance, useLinks } from '../../lib/namespaces/inheritance';
import { punct } from '../../lib/common/punctuation';
import { type AttributeChange, type Change, changedAttributes, grayKeyOf } from '../../lib/configs/releases';
import '../../styles/release.css';
import { NamespaceName, useNamespaceName } from '../namespaceLabels';
import { Loaded } from '../queryStates';
import { useGrayScope } from '../grayAudience';

const Diff = lazyComponent(() => import('../editor'), 'Diff');

/** Diffs that are shown without a click. */
export const SHOWN_MAX = 5;
/** Changes that are listed without a click. */
const LISTED_MAX = 50;

const typeOf = ({ before, after }: Change): string => String((after ?? before)?.attributes['type'] ?? 'text');

/** The first syntax error of each version, in the order of the changes. */
export async function syntaxIssuesOf(changes: readonly Change[]): Promise<(SyntaxIssue | null)[]> {
  const found: (SyntaxIssue | null)[] = [];
  for (const one of changes) {
    const syntax = syntaxOf(typeOf(one), one.dataId, Boolean(one.after?.attributes['encryptedDataKey']));
    found.push(one.after && (await check(syntax, normalizeLineEndings(one.after.content))));
  }
  return found;
}

export function SyntaxIssueText({ issue }: { issue: SyntaxIssue }) {
  const { t } = useTranslation();
  const message = sentence(localizeMessage(issue.message));
  return issue.line ? t('Line {{line}}: {{message}}', { line: issue.line, message }) : message;
}

/** Returns the label of an attribute, given its name in the API. */
export function useAttributeLabel(): (name: string) => string {
  const { t } = useTranslation();
  const names: Partial<Record<string, string>> = {
    type: t('Type'),
    appName: t('Application'),
    configTags: t('Tags'),
    desc: t('Description'),
    encryptedDataKey: t('Encrypted data key'),
    secretVersions: t('Secret versions'),
    grayType: t('Gray release type'),
    grayRuleExp: t('Gray rule'),
    grayPriority: t('Priority'),
  };
  return name => names[name] ?? formatMessage(name);
}

/** Hidden characters in a value are revealed. An encrypted data key is only reported as changed. */
export function Attributes({ changed: all }: { changed: readonly AttributeChange[] }) {
  const { t } = useTranslation();
  const labelOf = useAttributeLabel();
  const shown = (name: string, value: string): string =>
    value === ''
      ? t('(none)')
      : name === 'encryptedDataKey'
        ? '••••••••'
        : revealed(name === 'grayRuleExp' ? ruleText(value) : value);
  const changed = all.filter(
    one =>
      one.name !== 'grayPriority' || [one.live, one.proposed].some(value => value !== '' && !isUsualPriority(value)),
  );
  if (changed.length === 0) return null;
  return (
    <dl className="changed-attributes">
      {changed.map(({ name, live, proposed }) => (
        <div key={name}>
          <dt>{labelOf(name)}</dt>
          <dd>
            {live !== proposed && live !== '' && (
              <>
                <del>{shown(name, live)}</del> →{' '}
              </>
            )}
            {live === proposed ? shown(name, live) : <ins>{shown(name, proposed)}</ins>}
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** Clients that a new stable version does not reach. `ending`: gray releases that the same release stops. */
export function UnaffectedClients({ name, ending = [] }: { name: ConfigName; ending?: (string | undefined)[] }) {
  const { t } = useTranslation();
  const who = useGrayScope();
  const { data = [] } = useQuery({
    queryKey: ['variants', nameOf(name)],
    queryFn: () => grayVersionsOf(nameOf(name)),
    gcTime: 0,
  });
  const staying = data.filter(one => !ending.includes(one.grayName));
  return (
    staying.length > 0 && (
      <p className="warn">
        {t('These clients stay on their gray version: {{who}}', { who: staying.map(who).join(punct('; ')) })}
      </p>
    )
  );
}

export function Preview({ changes, mistakes = [] }: { changes: readonly Change[]; mistakes?: (SyntaxIssue | null)[] }) {
  const { t } = useTranslation();
  const [showsAll, setShowsAll] = useState(false);
  const isListed = (at: number): boolean => showsAll || at < LISTED_MAX || Boolean(mistakes[at]);
  const left = changes.filter((_, at) => !isListed(at)).length;
  return (
    <>
      {changes.map(
        (one, at) =>
          isListed(at) && <One key={at} change={one} all={changes} issue={mistakes[at]} isShown={at < SHOWN_MAX} />,
      )}
      {left > 0 && (
        <p>
          <button type="button" className="button" onClick={() => setShowsAll(true)}>
            {t('Show {{count}} more', { count: left })}
          </button>
        </p>
      )}
    </>
  );
}

function ChangeDiff({ change }: { change: Change }) {
  const { t } = useTranslation();
  return (
    <Diff
      before={withReturnsMarked(change.before?.content ?? '')}
      after={withReturnsMarked(change.after?.content ?? '')}
      type={typeOf(change)}
      labels={[t('Current version'), t('After')]}
    />
  );
}

/** In a namespace with a parent, clients get the inherited config before a creation and after a deletion. */
function DiffWithParent({ change }: { change: Change }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const query = useQuery({
    queryKey: ['inheritance', nameOf(change)],
    queryFn: () => fetchInheritance(change),
    gcTime: 0,
  });
  return (
    <Loaded query={query}>
      {({ inherited }) => {
        if (!inherited) return <ChangeDiff change={change} />;
        const source = placeOf(inherited.source);
        if (typeof inherited.content !== 'string')
          return (
            <p className="second">
              {t('The config uses secrets, so only users who may read it in {{source}} see its content.', { source })}
            </p>
          );
        const { before, after } = change;
        if ((before ?? after)?.content === inherited.content)
          return <p className="second">{t('The content is the same as in {{source}}.', { source })}</p>;
        const label = t('Inherited from {{source}}', { source });
        return (
          <Diff
            before={withReturnsMarked(before?.content ?? inherited.content)}
            after={withReturnsMarked(after?.content ?? inherited.content)}
            type={typeOf(change)}
            labels={after ? [label, t('After')] : [t('Current version'), label]}
          />
        );
      }}
    </Loaded>
  );
}

/** The clients of a stopped gray release get the stable version, so the diff is against that, if there is one. */
function BackToStable({ change }: { change: Change }) {
  const { t } = useTranslation();
  const { data: stable, isPending } = useQuery({
    queryKey: ['stable version', nameOf(change)],
    queryFn: () => fetchNewestVersion(nameOf(change)),
    gcTime: 0,
    retry: false,
  });
  if (isPending) return <div className="editor" />;
  if (!stable) return <ChangeDiff change={change} />;
  const gray = change.before?.content ?? '';
  if (gray === stable.content) return <p className="second">{t('The gray and stable versions are identical.')}</p>;
  return (
    <Diff
      before={withReturnsMarked(gray)}
      after={withReturnsMarked(stable.content)}
      type={typeOf(change)}
      labels={[t('Current version'), t('Stable version')]}
    />
  );
}

function One({
  change,
  all,
  issue,
  isShown,
}: {
  change: Change;
  all: readonly Change[];
  issue: SyntaxIssue | null | undefined;
  isShown: boolean;
}) {
  const { t } = useTranslation();
  const who = useGrayScope();
  const [shows, setShows] = useState(isShown);
  const { namespaceId, groupName, dataId, before, after } = change;
  const gray = grayKeyOf(change);
  const mayInherit = useLinks().linkOf(namespaceId) !== undefined && !gray && !(before && after);
  const isSame = before?.content === after?.content;
  const siblings = shows
    ? all.filter(one => one.namespaceId === namespaceId && one.groupName === groupName && one.dataId === dataId)
    : [];
  // The heading already shows the gray rule.
  const changed = changedAttributes(change).filter(one => one.live !== '' || !one.name.startsWith('gray'));
  return (
    <section className="release-change">
      <h3>
        {revealed(dataId)}{' '}
        <span className="second">
          <NamespaceName id={namespaceId} />
          {punct(', ')}
          {revealed(groupName)}
        </span>{' '}
        {gray && <span className="tag gray">{t('Gray version for {{who}}', { who: who(gray) })}</span>}
      </h3>
      {!after && (
        <p className={gray ? 'second' : 'bad'}>
          {gray ? t('This gray release will end.') : t('This config will be deleted.')}
        </p>
      )}
      <Attributes changed={changed} />
      {issue && (
        <p className="bad" role="alert">
          <SyntaxIssueText issue={issue} /> {t('Applications may fail to parse it.')}
        </p>
      )}
      {shows && after && !gray && <UnaffectedClients name={change} ending={siblings.map(one => one.grayName)} />}
      {isSame ? (
        <p className="second">{t('The content is unchanged.')}</p>
      ) : !shows ? (
        <p>
          <button type="button" className="button" onClick={() => setShows(true)}>
            {t('Show diff')}
          </button>
        </p>
      ) : (
        // The end of a gray version beside another change of its config would show the same lines twice.
        (after || !gray || siblings.length === 1) && (
          <Suspense fallback={<div className="editor" />}>
            {gray && !after ? (
              <BackToStable change={change} />
            ) : mayInherit ? (
              <DiffWithParent change={change} />
            ) : (
              <ChangeDiff change={change} />
            )}
          </Suspense>
        )
      )}
    </section>
  );
}
