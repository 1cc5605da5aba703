// After a release: how many clients have it, and Undo.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { AI_GROUPS, aiKindName } from '../../lib/ai/entries';
import { configPath } from '../../lib/navigation/paths';
import { type DeliveryStatus, nameOf, listenersOf, deliveryStatusOf } from '../../lib/configs/publishedVersions';
import { joinList } from '../../lib/common/punctuation';
import {
  type Change,
  type CompletedRelease,
  NotRevertibleError,
  type ReleaseOptions,
  type Undone,
  inverse,
  isSkippedByUndo,
  undo,
} from '../../lib/configs/releases';
import { useRefresh } from '../../session';
import { NamespaceName } from '../namespaceLabels';
import { Dialog } from '../dialogs';
import { HealthBar } from '../healthBar';
import { Release } from '../release';
import { useNotify } from '../actionNotice';
import { useGrayScope } from '../grayAudience';
import { SupersededChange } from './supersededChange';
import { SHOWN_MAX } from './preview';

/** A config, or one of its gray versions. */
export type Target = ConfigName & { grayName?: string };

/** Maximum number of configs whose listeners are fetched. */
const WATCHED_MAX = 20;
/** Changes that the question before an undo lists. */
const LISTED_MAX = 50;

const isComplete = ({ have, all, apart }: DeliveryStatus): boolean => have + apart.count >= all;

const some = (addresses: string[]): string => joinList(addresses.slice(0, 3)) + (addresses.length > 3 ? ' …' : '');

/** How many clients are updated, as a part of a paragraph. */
export function DeliveryProgress({ targets }: { targets: readonly Target[] }) {
  const { t } = useTranslation();
  const watched = targets.slice(0, WATCHED_MAX).map(one => ({ name: nameOf(one), grayName: one.grayName }));
  const { data } = useQuery({
    queryKey: ['arrival', watched],
    queryFn: () =>
      Promise.all(watched.map(async ({ name, grayName }) => deliveryStatusOf(await listenersOf(name), grayName))),
    refetchInterval: ({ state }) => {
      // An HTTP client is not listed between the notification and its next poll, so an early count can look complete.
      if (state.dataUpdateCount < 10) return 1_000;
      // A client that is late after some seconds may stay so.
      return state.data?.every(isComplete) ? false : 5_000;
    },
    gcTime: 0,
  });
  const [first] = targets;
  if (!data || !first) return null;
  if (data.length > 1) {
    const read = data.filter(one => one.all > 0);
    const facts = { done: read.filter(one => one.have === one.all).length, all: read.length };
    const counted = t('{{done}} of {{all}} configs reached all their clients.', facts);
    return (
      read.length > 0 && (
        <>
          <HealthBar fine={facts.done} out={facts.all - facts.done} label={counted} /> {counted}{' '}
          {read.some(one => one.apart.count > 0) && t('Some clients stay on their gray version.')}{' '}
          {targets.length > WATCHED_MAX && t('Only the first {{most}} configs were checked.', { most: WATCHED_MAX })}
        </>
      )
    );
  }
  const { have, all, late, apart } = data[0]!;
  if (all === 0) return first.grayName ? t('No connected client matches this gray release.') : null;
  const counted = t('{{current}} of {{all}} clients updated.', { current: have, all });
  return (
    <>
      <HealthBar fine={have} out={all - have} label={counted} /> {counted}{' '}
      {apart.count > 0 && (
        <strong className="warn">
          {apart.addresses.length > 0
            ? t('These clients stay on their gray version: {{who}}.', { who: some(apart.addresses) })
            : t('Some clients stay on their gray version.')}{' '}
        </strong>
      )}
      {late.length > 0 && t('Outdated: {{addresses}}.', { addresses: some(late) })}{' '}
      <Link to={`${configPath(first)}/readers`} className="underline">
        {t('Listeners')}
      </Link>
    </>
  );
}

type Step = Undone['changes'][number];

const isSameConfig = (one: ConfigName, other: ConfigName): boolean =>
  one.namespaceId === other.namespaceId && one.groupName === other.groupName && one.dataId === other.dataId;

const isSameText = (one: Target, other: Target): boolean =>
  isSameConfig(one, other) && (one.grayName ?? '') === (other.grayName ?? '');

/** The gray release that an undo starts again, unless its whole config comes back. */
const grayReleaseIn = (changes: Step[]): Step | undefined =>
  changes.find(
    one =>
      one.grayName === 'beta' &&
      one.action === 'create' &&
      changes.every(other => isSameConfig(one, other) && (other === one || other.action !== 'create')),
  );

/** Reverts a release, immediately or by the route that a rule requires. `onUndone` replaces the notice above the page. */
export function UndoDialog({
  completed,
  needsConfirmation = false,
  onUndone,
  onClose,
}: {
  completed: CompletedRelease;
  needsConfirmation?: boolean;
  onUndone?: () => unknown;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const notify = useNotify();
  const go = useNavigate();
  /** Changes that the server reported as not revertible. */
  const [staying, setStaying] = useState<Step[]>([]);
  const [end, setEnd] = useState<NotRevertibleError | null>(null);
  const isKnown = Boolean(completed.changes?.length);
  const describeUndo = ({ changes }: Undone): string => {
    const count = changes.filter(one => one.action === 'keep').length;
    const left = [
      count > 0 && t('{{count}} configs were changed later and were not reverted.', { count }),
      changes.some(one => one.action === 'final') && t('Some changes cannot be reverted.'),
    ];
    const grayRelease =
      grayReleaseIn(changes) &&
      t('The gray release is running again. Its clients stay on the gray version until you stop it.');
    return [t('Reverted.'), grayRelease, ...left].filter(Boolean).join(' ');
  };
  const send = async (route: ReleaseOptions): Promise<Undone> => {
    try {
      const undone = await undo(completed, route);
      setStaying(undone.changes.filter(isSkippedByUndo));
      return undone;
    } catch (error) {
      if (error instanceof NotRevertibleError) setEnd(error);
      throw error;
    }
  };
  const leadOn = async (undone: Undone): Promise<void> => {
    const grayRelease = grayReleaseIn(undone.changes);
    if (grayRelease) await go(`${configPath(grayRelease)}/readers`);
    notify({ text: describeUndo(undone) });
  };
  if (end) return <DeadEnd end={end} changes={completed.changes ?? []} onClose={onClose} />;
  return (
    <Release
      title={t('Revert this release?')}
      action={t('Undo')}
      atOnce={!needsConfirmation}
      changes={
        completed.changes && inverse(completed.changes).filter(one => !staying.some(other => isSameText(one, other)))
      }
      send={send}
      preview={dry => (
        <Listed
          changes={dry.changes.filter(one => !isKnown || isSkippedByUndo(one) || one.grayName)}
          all={dry.changes}
        />
      )}
      onDone={({ answer, isProposed }) => !isProposed && (onUndone ? onUndone() : leadOn(answer))}
      onClose={onClose}
    />
  );
}

/** Nothing can be reverted: shows the current version, and links to the history for a rollback. */
function DeadEnd({
  end,
  changes,
  onClose,
}: {
  end: NotRevertibleError;
  changes: readonly Change[];
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const isConfig = (one: Target & { isResource?: boolean }): boolean => !one.isResource && !AI_GROUPS[one.groupName];
  const configs = (end.changes.length > 0 ? end.changes : changes).filter(isConfig);
  const close = (): void => {
    onClose();
    void refresh();
  };
  return (
    <Dialog title={t('This release cannot be reverted')} open wide onClose={close}>
      <div className="stack">
        <p className="warn" role="alert">
          {end.message}
        </p>
        {configs.length > 0 && (
          <p className="second">{t('Nothing was changed. You can roll back to an earlier version in the history.')}</p>
        )}
        {configs.slice(0, LISTED_MAX).map((one, at) => (
          <SupersededChange
            key={at}
            name={nameOf(one)}
            grayName={one.grayName}
            released={changes.find(other => isSameText(one, other))}
            isShown={at < SHOWN_MAX}
            onLeave={close}
          />
        ))}
        {configs.length > LISTED_MAX && <p>{t('and {{count}} more', { count: configs.length - LISTED_MAX })}</p>}
        <Listed changes={end.changes.filter(one => !isConfig(one))} all={end.changes} />
        <div className="row end">
          <button type="button" className="button" onClick={close}>
            {t('Close')}
          </button>
        </div>
      </div>
    </Dialog>
  );
}

/** Rows of the history among which the rule of a gray version is looked for. */
const ROWS_MAX = 100;

/** Which clients get which version when a gray change is reverted. `all`: the whole undo. */
function ForGray({ step, all }: { step: Step; all: Step[] }) {
  const { t } = useTranslation();
  const grayScope = useGrayScope();
  const [name, grayName] = [nameOf(step), step.grayName];
  // A gray version that has ended has its rule only in the history.
  const { data } = useQuery({
    queryKey: ['rules of variants', name],
    queryFn: () => get('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: ROWS_MAX, withMd5: true }),
    gcTime: 0,
  });
  const grayRule = data?.pageItems.find(row => row.grayName === grayName)?.grayRule;
  const who = grayRule ? grayScope({ grayName, grayRule }) : grayName;
  if (step.action === 'remove')
    return t('The gray release stops, and {{who}} will return to the stable version.', { who });
  const wasReleasedToAll = all.some(one => isSameConfig(one, step) && !one.grayName && one.action === 'change');
  return wasReleasedToAll ? (
    <span className="warn">
      {t(
        'The gray release restarts: {{who}} will stay on the gray version until you stop it. All other clients return to the previous stable version.',
        { who },
      )}
    </span>
  ) : (
    t('The gray release restarts: {{who}} will get the gray version.', { who })
  );
}

function Listed({ changes, all }: { changes: Step[]; all: Step[] }) {
  const { t } = useTranslation();
  const actions = {
    create: t('will be restored'),
    change: t('will return to its previous content and attributes'),
    remove: t('will be deleted'),
    keep: t('was changed later and will not be reverted'),
    final: t('cannot be reverted'),
  };
  const lineOf = ({
    namespaceId,
    groupName,
    dataId,
    grayName,
    action,
    isResource,
  }: Step): [name: string, namespaceId: string, what: string] => {
    const kind = isResource ? (groupName === 'skill' ? 'skill' : 'prompt') : AI_GROUPS[groupName];
    if (!kind) return [[groupName, dataId, grayName].filter(Boolean).join(' / '), namespaceId, actions[action]];
    // The configs that store an MCP server or an agent go back together, and make one line.
    return [
      `${aiKindName(t, kind)}${isResource ? ` ${dataId}` : ''}`,
      namespaceId,
      action === 'keep' || action === 'final' ? actions[action] : t('will return to its previous state'),
    ];
  };
  const lines = [...new Map(changes.map(step => [lineOf(step).join(), step]))];
  if (lines.length === 0) return null;
  return (
    <ul>
      {lines.slice(0, LISTED_MAX).map(([key, step]) => {
        const [name, namespaceId, what] = lineOf(step);
        return (
          <li key={key}>
            <strong>{name}</strong> (<NamespaceName id={namespaceId} />){' '}
            {step.grayName && (step.action === 'create' || step.action === 'remove') ? (
              <ForGray step={step} all={all} />
            ) : (
              what
            )}
          </li>
        );
      })}
      {lines.length > LISTED_MAX && <li>{t('and {{count}} more', { count: lines.length - LISTED_MAX })}</li>}
    </ul>
  );
}

export function UndoButton({
  completed,
  needsConfirmation,
  onUndone,
}: {
  completed: CompletedRelease;
  needsConfirmation?: boolean;
  onUndone?: () => unknown;
}) {
  const { t } = useTranslation();
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <button type="button" className="button" onClick={() => setIsOpen(true)}>
        {needsConfirmation ? t('Undo…') : t('Undo')}
      </button>
      {isOpen && (
        <UndoDialog
          completed={completed}
          needsConfirmation={needsConfirmation}
          onUndone={onUndone}
          onClose={() => setIsOpen(false)}
        />
      )}
    </>
  );
}
