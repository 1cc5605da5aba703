// The release dialog for the import and clone routes of Nacos, which accept or reject each config individually.

import { type ReactNode, Suspense, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { ApiError } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { joinList, punct } from '../../lib/common/punctuation';
import { ReviewedOverwrites } from '../../lib/configs/reviewedOverwrites';
import { revealed } from '../../lib/text/invisibleChars';
import { FormDialog } from '../../ui/dialogs';
import { Release, type ReleaseProps } from '../../ui/release';

const PlannedDiff = lazyComponent(() => import('./plannedDiff'), 'PlannedDiff');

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

function CollapsedDiff({ item, diff, namespaceId }: { item: Item; diff: string; namespaceId: string }) {
  const { t } = useTranslation();
  const [shows, setShows] = useState(false);
  return (
    <>
      {' '}
      <button type="button" className="button plain" aria-expanded={shows} onClick={() => setShows(!shows)}>
        {shows ? t('Hide diff') : t('Show diff')}
      </button>
      {shows && (
        <Suspense fallback={<div className="editor" />}>
          <PlannedDiff name={{ namespaceId, groupName: item.group, dataId: item.dataId }} diff={diff} />
        </Suspense>
      )}
    </>
  );
}

interface OutcomeProps {
  done: Transferred;
  planned: boolean;
  namespaceId: string;
  exclusions?: Exclusions;
}

function Outcome({ done, planned, namespaceId, exclusions }: OutcomeProps) {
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
    const mayOverwrite = item.message === 'overwrite' || item.message === 'propose';
    return (
      <>
        {mayOverwrite && exclusions && <ExclusionButton item={item} exclusions={exclusions} />}
        {item.diff && <CollapsedDiff item={item} diff={item.diff} namespaceId={namespaceId} />}
        {item.changedAttributes && (
          <p className="second">{t('Changed attributes: {{names}}', { names: joinList(item.changedAttributes) })}</p>
        )}
        {mayOverwrite && !item.diff && (
          <p className="second">
            {t('No diff: the content is the same, you cannot read the config, or there are too many changes to show.')}
          </p>
        )}
      </>
    );
  };
  const inclusionAt = (at: number): ReactNode =>
    exclusions && <ExclusionButton item={done.skipData![at]!} exclusions={exclusions} />;
  // As in Nacos, the config at which the policy ABORT stops has no message.
  const aborted = t('It already exists, so “Abort” stops here and skips the remaining configs.');
  const held = done.failData?.filter(item => item.reason === 'environment-keys') ?? [];
  const failed = done.failData?.filter(item => item.reason !== 'environment-keys') ?? [];
  const failures = named(failed).map((line, at) => (failed[at]!.message ? line : line + punct(': ') + aborted));
  const lists = [
    { title: t('With syntax errors'), items: named(done.warnData) },
    { title: t('Skipped'), items: named(done.skipData), after: inclusionAt },
    { title: t('Held back'), items: named(held) },
    { title: planned ? t('Will be rejected') : t('Failed'), items: failures },
    { title: t('Unrecognized entries'), items: (done.unrecognizedData ?? []).map(one => one.itemName) },
    { title: t('To be written'), items: named(done.plannedData, action => actions[action]), after: diffAt },
  ];
  return (
    <div role="status" className="stack">
      {!planned && <p>{t('Wrote {{count}} configs.', { count: done.succCount })}</p>}
      {held.length > 0 && (
        <p className="warn">
          {t(
            'Configs that would change environment-specific keys are held back. To confirm such keys, use this command:',
          )}{' '}
          <code>{`rnacos import zip FILE -n ${namespaceId} --policy overwrite --confirm-key KEY`}</code>
        </p>
      )}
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
                  <span className="mono">{revealed(item)}</span>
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
  /** The target. */
  namespaceId: string;
  /** Whether existing configs are replaced. */
  overwrites: boolean;
  exclusions?: Exclusions;
  /** The page that opens after the configs are written. */
  nextPath?: string;
}

/** Failed configs are listed afterwards. */
export function Transfer({ send, namespaceId, overwrites, exclusions, nextPath, onClose, ...rest }: TransferProps) {
  const { t } = useTranslation();
  const [left, setLeft] = useState<Transferred | null>(null);
  const failed = useRef<Transferred | null>(null);
  const [reviewed] = useState(() => new ReviewedOverwrites());
  /** Closes the outdated diffs after a conflict. */
  const [conflicts, setConflicts] = useState(0);
  const sendIfCurrent: typeof send = async route => {
    if (!route.dryRun) {
      if (overwrites) await reviewed.assertCurrent();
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
        <Outcome done={left} planned={false} namespaceId={namespaceId} />
      </FormDialog>
    );
  }
  return (
    <Release
      {...rest}
      namespaces={[namespaceId]}
      send={route => sendIfCurrent(route).then(unlessRuled)}
      onConflict={() => setConflicts(conflicts + 1)}
      conflictText={t(
        'Nothing was published because the target or the environment-specific keys have changed since the plan was made. Review the new plan.',
      )}
      preview={dry => <Outcome key={conflicts} done={dry} planned namespaceId={namespaceId} exclusions={exclusions} />}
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
