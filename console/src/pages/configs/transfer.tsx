// The release dialog for the import and clone routes of Nacos, which accept or reject each config individually.

import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useId, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { ApiError } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { fetchNewestVersion } from '../../lib/configs/publishedVersions';
import { punct } from '../../lib/common/punctuation';
import { type Version, changeOf } from '../../lib/configs/releases';
import { ReviewedOverwrites } from '../../lib/configs/reviewedOverwrites';
import { Loaded } from '../../ui/queryStates';
import { FormDialog } from '../../ui/dialogs';
import { Release, type ReleaseProps } from '../../ui/release';
import { Preview } from '../../ui/release/preview';

type Item = Schemas['TransferredConfig'];

type Transferred = Schemas['TransferResult'];

/** The server rejects configs individually. If an approval rule is the cause, the whole release needs another mode. */
function unlessRuled(result: Transferred): Transferred {
  const ruled = result.failData?.find(one => one.reason === 'approval-required');
  if (ruled) throw new ApiError({ status: 403, reason: ruled.reason, message: ruled.message ?? '' });
  return result;
}

/** Configs that a list names. */
const LISTED_MAX = 200;

/** The target namespace of an overwrite, and a loader for each config's new content. */
interface Incoming {
  namespaceId: string;
  read: (item: Item) => Promise<Version>;
  reviewed?: ReviewedOverwrites;
}

/** The existing configs that the user does not want to overwrite, each as `GROUP/DATA_ID`. */
interface Exclusions {
  names: string[];
  onChange: (names: string[]) => void;
}

function ExclusionButton({ item, exclusions: { names, onChange } }: { item: Item; exclusions: Exclusions }) {
  const { t } = useTranslation();
  const name = `${item.group}/${item.dataId}`;
  const isExcluded = names.includes(name);
  const toggle = (): void => onChange(isExcluded ? names.filter(one => one !== name) : [...names, name]);
  return (
    <>
      {' '}
      <button type="button" className="button plain" onClick={toggle}>
        {isExcluded ? t('Overwrite instead') : t('Skip instead')}
      </button>
    </>
  );
}

/** Reads both versions only when the user asks for the diff. */
function Overwritten({ item, incoming: { namespaceId, read, reviewed } }: { item: Item; incoming: Incoming }) {
  const { t } = useTranslation();
  const id = useId();
  const [shows, setShows] = useState(false);
  const name = { namespaceId, groupName: item.group, dataId: item.dataId };
  const queryFn = async () => {
    const [now, { content, attributes }] = await Promise.all([fetchNewestVersion(name), read(item)]);
    reviewed?.recordDiff(name, now?.md5 ?? '');
    return [changeOf(name, now, content, attributes)];
  };
  const query = useQuery({
    queryKey: ['overwritten', id, name],
    queryFn,
    enabled: shows,
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  return (
    <>
      {' '}
      <button type="button" className="button plain" aria-expanded={shows} onClick={() => setShows(!shows)}>
        {shows ? t('Hide diff') : t('Show diff')}
      </button>
      {shows && <Loaded query={query}>{changes => <Preview changes={changes} />}</Loaded>}
    </>
  );
}

interface OutcomeProps {
  done: Transferred;
  planned: boolean;
  incoming?: Incoming;
  exclusions?: Exclusions;
}

function Outcome({ done, planned, incoming, exclusions }: OutcomeProps) {
  const { t } = useTranslation();
  const [most, setMost] = useState(LISTED_MAX);
  const actions: Partial<Record<string, string>> = {
    create: t('new'),
    overwrite: t('Overwrite'),
    'same content': t('unchanged'),
  };
  const named = (all: Item[] = [], more: (message: string) => string | undefined = localizeMessage): string[] =>
    all.map(({ group, dataId, message }) =>
      [`${group} / ${dataId}`, message && more(message)].filter(Boolean).join(punct(': ')),
    );
  const diffAt = (at: number): ReactNode => {
    const item = done.plannedData![at]!;
    // The dry run of a proposal does not say which configs exist.
    if (!incoming || (item.message !== 'overwrite' && item.message !== 'propose')) return null;
    return (
      <>
        <Overwritten item={item} incoming={incoming} />
        {exclusions && <ExclusionButton item={item} exclusions={exclusions} />}
      </>
    );
  };
  const inclusionAt = (at: number): ReactNode =>
    exclusions && <ExclusionButton item={done.skipData![at]!} exclusions={exclusions} />;
  // As in Nacos, the config at which the policy ABORT stops has no message.
  const aborted = t('It already exists, so “Abort” stops here and skips the remaining configs.');
  const failures = named(done.failData).map((line, at) =>
    done.failData![at]!.message ? line : line + punct(': ') + aborted,
  );
  const lists = [
    { title: t('With syntax errors'), items: named(done.warnData) },
    { title: t('Skipped'), items: named(done.skipData), after: inclusionAt },
    { title: planned ? t('Will be rejected') : t('Failed'), items: failures },
    { title: t('Unrecognized entries'), items: (done.unrecognizedData ?? []).map(one => one.itemName) },
    { title: t('To be written'), items: named(done.plannedData, action => actions[action]), after: diffAt },
  ];
  return (
    <div role="status" className="stack">
      {!planned && <p>{t('Wrote {{count}} configs.', { count: done.succCount })}</p>}
      {lists
        .filter(list => list.items.length > 0)
        .map(list => (
          <details key={list.title} open={list.items.length <= 10}>
            <summary>
              {list.title}
              {punct(': ')}
              {list.items.length}
            </summary>
            <ul>
              {list.items.slice(0, most).map((item, at) => (
                <li key={`${at} ${item}`}>
                  <span className="mono">{item}</span>
                  {list.after?.(at)}
                </li>
              ))}
              {list.items.length > most && (
                <li>
                  <button type="button" className="button" onClick={() => setMost(most + LISTED_MAX)}>
                    {t('Show {{count}} more', { count: Math.min(LISTED_MAX, list.items.length - most) })}
                  </button>
                </li>
              )}
            </ul>
          </details>
        ))}
    </div>
  );
}

interface TransferProps extends ReleaseProps<Transferred> {
  send: NonNullable<ReleaseProps<Transferred>['send']>;
  incoming?: Incoming;
  exclusions?: Exclusions;
  /** The page that opens after the configs are written. */
  nextPath?: string;
}

/** Failed configs are listed afterwards. */
export function Transfer({ send, incoming, exclusions, nextPath, onClose, ...rest }: TransferProps) {
  const { t } = useTranslation();
  const [left, setLeft] = useState<Transferred | null>(null);
  const failed = useRef<Transferred | null>(null);
  const [reviewed] = useState(() => new ReviewedOverwrites());
  /** Closes the outdated diffs after a conflict. */
  const [conflicts, setConflicts] = useState(0);
  const sendIfCurrent: typeof send = async route => {
    if (!route.dryRun) {
      if (incoming) await reviewed.assertCurrent();
      return send(route);
    }
    const dryRun = send(route);
    const planOf = (result: Transferred): Item[] => result.plannedData ?? [];
    reviewed.recordPlan(dryRun.then(planOf), () => send(route).then(planOf));
    return dryRun;
  };
  const go = useNavigate();
  const goOn = async (): Promise<void> => {
    if (nextPath) await go(nextPath);
  };
  if (left) {
    return (
      <FormDialog
        title={rest.title}
        action={t('Close')}
        isDone
        onClose={() => void goOn().then(onClose)}
        onDo={() => Promise.resolve()}
      >
        <Outcome done={left} planned={false} />
      </FormDialog>
    );
  }
  return (
    <Release
      {...rest}
      send={route => sendIfCurrent(route).then(unlessRuled)}
      onConflict={() => setConflicts(conflicts + 1)}
      preview={dry => (
        <Outcome
          key={conflicts}
          done={dry}
          planned
          incoming={incoming && { ...incoming, reviewed }}
          exclusions={exclusions}
        />
      )}
      hasDeniedListeners={dry => Boolean(dry.failData?.some(one => one.reason === 'listeners-denied'))}
      onDone={async ({ answer, isProposed }) => {
        if (isProposed) return;
        if (answer.failData) failed.current = answer;
        else await goOn();
      }}
      onClose={() => (failed.current ? setLeft(failed.current) : onClose())}
    />
  );
}
