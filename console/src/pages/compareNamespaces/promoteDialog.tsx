// Publishes configs in another namespace, as one release. Keys that are environment-specific in either namespace keep their values: a
// user who can only propose to production can still mark them in test.

import { useQuery } from '@tanstack/react-query';
import { useId, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Config, ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { storesAiEntry } from '../../lib/ai/entries';
import { attributesOf } from '../../lib/configs/attributes';
import { type Promoted, marksIn, promotedContent } from '../../lib/environments/promotedContent';
import { namespacePath, readSettings, settingsIn } from '../../lib/namespaces/settings';
import { joinList, punct } from '../../lib/common/punctuation';
import { type Change, changeOf, changedAttributes } from '../../lib/configs/releases';
import { nameOf } from '../../lib/environments/comparison';
import { Loaded } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Dialog } from '../../ui/dialogs';
import { Release } from '../../ui/release';

/** Longer content would not fit in a URL, and is no list of applications. */
const MAPPING_LENGTH_MAX = 8_000;

/** A config in its own namespace and in another; `null` where it does not exist. */
export async function bothOf(
  { namespaceId, groupName, dataId }: ConfigName,
  to: string,
): Promise<{ source: Config | null; target: Config | null }> {
  const read = (id: string) => get('v3/console/cs/config', { namespaceId: id, groupName, dataId });
  const [source, target] = await Promise.all([read(namespaceId), read(to)]);
  if (!source || !target || groupName !== 'mapping' || source.content.length > MAPPING_LENGTH_MAX)
    return { source, target };

  // A Dubbo mapping keeps the applications of the target.
  const merged = await get('v3/console/rnacos/configs/mapping', {
    namespaceId: to,
    groupName,
    dataId,
    content: source.content,
  });
  return { source: { ...source, content: merged ?? source.content }, target };
}

interface Plan extends Promoted {
  source: Config;
  target: Config | null;
  /** The environment-specific keys that neither version has. */
  absent: string[];
}

/** Maximum number of configs that are read concurrently. */
const AT_ONCE = 10;

/** Configs that were deleted meanwhile are left out. */
async function plan(
  names: readonly ConfigName[],
  to: string,
  signal: AbortSignal,
  onRead: (count: number) => void,
): Promise<Plan[]> {
  // Bypass the cache: another user may have just added a key.
  const settings = await readSettings();
  const plans: Plan[] = [];
  for (let at = 0; at < names.length; at += AT_ONCE) {
    signal.throwIfAborted();
    onRead(at);
    for (const { source, target } of await Promise.all(names.slice(at, at + AT_ONCE).map(name => bothOf(name, to)))) {
      if (!source) continue;
      const marks = [source.namespaceId, to].flatMap(id => settingsIn(settings, id).mayDiffer);
      const present = [source, target].flatMap(one => (one ? marksIn(one, marks) : []));
      plans.push({
        source,
        target,
        absent: marks.filter(mark => !present.includes(mark)),
        ...promotedContent(source, target, marks),
      });
    }
  }
  return plans;
}

/** The type, the encrypted data key and the secrets go with the content. Other attributes of an existing config are copied only on request. */
function changeFor({ source, target, text }: Plan, to: string, withAttributes: boolean): Change {
  const attributes =
    target && !withAttributes
      ? { type: source.type, encryptedDataKey: source.encryptedDataKey, secretVersions: source.secretVersions }
      : attributesOf(source);
  return changeOf({ ...source, namespaceId: to }, target, text ?? source.content, attributes);
}

const changesSomething = (change: Change): boolean =>
  change.before?.content !== change.after?.content || changedAttributes(change).length > 0;

interface Props {
  names: readonly ConfigName[];
  to: string;
  /** Skip configs that exist in the target. */
  onlyNew?: boolean;
  /** The user has asked for a clone, so the texts use that term. */
  isClone?: boolean;
  onDone?: () => unknown;
  onClose: () => void;
}

export function Promote({ names, to, onlyNew = false, isClone = false, onDone, onClose }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const id = useId();
  const [read, setRead] = useState(0);
  const [withAttributes, setWithAttributes] = useState(false);
  const [isForced, setIsForced] = useState(false);
  // The published content must match the preview, so refetch only after a conflict.
  const query = useQuery({
    queryKey: ['bring', id],
    queryFn: ({ signal }) => plan(names, to, signal, setRead),
    staleTime: 'static',
    gcTime: 0,
  });
  const plans = useMemo(
    () => query.data?.filter(one => !storesAiEntry(one.source) && (!onlyNew || !one.target)),
    [query.data, onlyNew],
  );
  const aiEntries = query.data?.map(one => one.source).filter(storesAiEntry) ?? [];
  const [changes, hasOtherAttributes] = useMemo(() => {
    const taken = (plans ?? []).filter(one => one.text !== null || isForced);
    const differ = taken.some(
      one => changedAttributes(changeFor(one, to, true)).length > changedAttributes(changeFor(one, to, false)).length,
    );
    return [taken.map(one => changeFor(one, to, withAttributes)).filter(changesSomething), differ];
  }, [plans, to, withAttributes, isForced]);
  const from = joinList([...new Set(names.map(one => place(one.namespaceId)))]);
  const facts = {
    from,
    to: place(to),
    place: place(to),
    name: (changes[0] ?? names[0])?.dataId,
    count: changes.length || names.length,
  };
  const promotionTitle =
    facts.count === 1
      ? t('Promote {{name}} from {{from}} to {{to}}?', facts)
      : t('Promote {{count}} configs from {{from}} to {{to}}?', facts);
  const promotionNotice =
    changes.length === 1
      ? t('Promoted {{name}} to {{to}}.', facts)
      : t('Promoted {{count}} configs to {{place}}.', facts);
  const title = isClone ? t('Clone {{count}} configs', facts) : promotionTitle;
  const stuck = plans?.filter(one => one.text === null) ?? [];
  const same = (plans?.length ?? 0) - changes.length - (isForced ? 0 : stuck.length);
  const overwrites = changes.some(one => one.before && one.before.content !== one.after?.content);
  const overwritesAll = overwrites && plans?.every(one => one.kept.length === 0 && !one.missing);
  /** With several configs, each list of keys names its config. */
  const byConfig = (keysOf: (plan: Plan) => string[]): string[] =>
    (plans ?? []).flatMap(one => {
      const keys = keysOf(one);
      return names.length > 1 && keys.length > 0 ? [`${nameOf(one.source)} (${joinList(keys)})`] : keys;
    });
  const notes = plans && (
    <>
      {aiEntries.length > 0 && (
        <>
          <Keys
            about={t(
              'MCP servers and agents are skipped, because a copy would replace their settings in {{to}}:',
              facts,
            )}
            keys={aiEntries.map(one => one.appName || nameOf(one))}
            isWarning
          />
          <p className="second">
            {t('Promote them with this command:')}{' '}
            <code>{`rnacos config promote ${aiEntries[0]!.namespaceId || 'public'} ${to} NAME`}</code>
          </p>
        </>
      )}
      {overwritesAll && (
        <p className="second">
          {t(
            'All values in {{to}} are overwritten. To keep a value such as a database address, mark its key as environment-specific.',
            facts,
          )}{' '}
          <Link className="in-text" to={namespacePath(to)}>
            {t('Environment-specific keys')}
          </Link>
        </p>
      )}
      <Keys
        about={t('These environment-specific keys keep their values:')}
        keys={byConfig(one => (one.text === null ? [] : one.kept))}
      />
      <Keys
        about={t(
          '{{to}} has no value for these environment-specific keys, so they are left out. Add them there:',
          facts,
        )}
        keys={byConfig(one => one.missing ?? [])}
        isWarning
      />
      {overwrites && !overwritesAll && (
        <p className="second">{t('All other values in {{to}} are overwritten.', facts)}</p>
      )}
      {overwrites && (
        <Keys
          about={t('These environment-specific keys match nothing here:')}
          keys={plans[0]!.absent.filter(mark => plans.every(one => one.absent.includes(mark)))}
        />
      )}
      <Keys
        about={t(
          'These keys are environment-specific, but new configs and list items get the values from {{from}}:',
          facts,
        )}
        keys={byConfig(one => one.copied)}
        isWarning
      />
      {stuck.length > 0 && (
        <>
          <Keys
            about={t('These configs are skipped because their environment-specific keys cannot be preserved:')}
            keys={stuck.map(one => `${nameOf(one.source)} (${joinList(one.kept)})`)}
            isWarning
          />
          {stuck.some(one => one.kept.some(key => key.includes('['))) && (
            <p className="second">
              {t('List items are matched by their id or name. Mark a key for all items, as in routes[*].uri.')}
            </p>
          )}
          <label className="pick">
            <input type="checkbox" checked={isForced} onChange={event => setIsForced(event.target.checked)} />
            {t('Publish anyway, with the values from {{from}}', facts)}
          </label>
        </>
      )}
      {onlyNew && (
        <Keys
          about={t('Skipped') + punct(': ')}
          keys={query.data!.filter(one => one.target).map(one => nameOf(one.source))}
        />
      )}
      {same > 0 && (
        <p className="second">{t('{{count}} configs are unchanged and will be skipped.', { count: same })}</p>
      )}
      {hasOtherAttributes && (
        <label className="pick">
          <input type="checkbox" checked={withAttributes} onChange={event => setWithAttributes(event.target.checked)} />
          {t('Also copy description, tags and application')}
        </label>
      )}
    </>
  );
  if (changes.length === 0) {
    return (
      <Dialog title={title} open onClose={onClose} wide>
        {!plans && names.length > AT_ONCE && !query.error && (
          <p role="status">{t('Reading {{read}} of {{all}} configs…', { read, all: names.length })}</p>
        )}
        <Loaded query={query}>
          {() => (
            <div className="stack">
              <p>{t('There is nothing to publish.')}</p>
              {notes}
            </div>
          )}
        </Loaded>
        <div className="row end">
          <button type="button" className="button" onClick={onClose}>
            {plans ? t('Close') : t('Cancel')}
          </button>
        </div>
      </Dialog>
    );
  }
  return (
    <Release
      title={title}
      action={t('Publish to {{place}}', facts)}
      changes={changes}
      asked={withAttributes}
      reason={isClone ? t('Cloned from {{from}}', facts) : t('Promoted from {{from}}', facts)}
      done={isClone ? t('Cloned {{count}} configs to {{place}}.', facts) : promotionNotice}
      onDone={onDone}
      onConflict={() => query.refetch()}
      onClose={onClose}
    >
      {notes}
    </Release>
  );
}

/** Maximum number of names that are listed. */
const NAMED = 30;

function Keys({ about, keys, isWarning }: { about: string; keys: string[]; isWarning?: boolean }) {
  const { t } = useTranslation();
  const all = [...new Set(keys)];
  if (all.length === 0) return null;
  return (
    <p className={isWarning ? 'warn' : 'second'}>
      {about} <code>{all.slice(0, NAMED).join(', ')}</code>{' '}
      {all.length > NAMED && t('and {{count}} more', { count: all.length - NAMED })}
    </p>
  );
}
