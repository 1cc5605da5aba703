// The versions of a config: the diff between two of them, and going back to one.

import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, HistoryRow } from '../../api/configTypes';
import { get } from '../../api/requests';
import { attributesOf, historicalAttributes } from '../../lib/configs/attributes';
import { type RollbackPlan, fetchRollbackPlan } from '../../lib/configs/rollback';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { formatTimeWithSeconds } from '../../lib/common/numberAndTimeFormat';
import { replaced, earlierVersionWithSameContent } from '../../lib/configs/historyMatch';
import { PAGE_SIZE, initialVersion, initialVersionOf, fetchVersion } from '../../lib/configs/historyVersions';
import { lazyComponent } from '../../lib/browser/lazyImport';
import type { GrayKey } from '../../lib/configs/publishedVersions';
import { ChangeReason } from '../../ui/changeReason';
import { changedPins } from '../../lib/secrets/references';
import { changeOf, changedHistoricalAttributes } from '../../lib/configs/releases';
import { Empty, Loaded } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { useFilters } from '../../ui/urlFilters';
import { Release } from '../../ui/release';
import { Attributes } from '../../ui/release/preview';
import { useGrayScope } from '../../ui/grayAudience';
import type { Published } from '../config';
import { NOW, Versions } from './versionList';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');
const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

/** Greater than any row ID; IDs increase over time. */
const NEWEST = 2n ** 64n;

export function History({ name, published }: { name: ConfigName; published: Published }) {
  const { t } = useTranslation();
  const [filter] = useFilters();
  /** Two versions, in any order. A link to a change names it, and the version before it. */
  const linked = [filter('one') || null, filter('other') || null] as const;
  const [one, setOne] = useState(linked[0]);
  const [other, setOther] = useState(linked[1]);
  const [back, setBack] = useState<HistoryRow | null>(null);
  const client = useQueryClient();
  const pageNo = Number(filter('page')) || 1;
  const query = useQuery({
    queryKey: ['history', name, pageNo],
    queryFn: async () => {
      const [found, plan] = await Promise.all([
        get('v3/console/cs/history/list', { ...name, pageNo, pageSize: PAGE_SIZE, withMd5: true }),
        fetchRollbackPlan(name),
      ]);
      // The newest row represents the published content, so that content must not be older than the rows.
      await client.refetchQueries({ queryKey: ['config', name] }, { cancelRefetch: false });
      return { ...found, plan };
    },
  });
  return (
    <Loaded
      query={query}
      empty={found =>
        found.totalCount === 0 && (
          <Empty
            title={t('No history')}
            about={t('The history starts with the first change after the config was created.')}
          />
        )
      }
    >
      {found => {
        const rows = found.pageItems;
        const stableRows = rows.filter(one => one.publishType !== 'gray');
        const now =
          pageNo === 1 && published.config && stableRows[0]?.opType.trim() !== 'D' ? stableRows[0] : undefined;
        const mistakes = now ? replaced(stableRows, published.config?.md5) : new Set<string>();
        const same = now && stableRows[earlierVersionWithSameContent(stableRows, published.config?.md5)];
        const { plan } = found;
        const initial = pageNo >= found.pagesAvailable ? initialVersionOf(rows) : undefined;
        // A gray version is never proposed in place of an earlier stable one.
        const previous = now ? (stableRows[1] ?? initial ?? now) : stableRows[0];
        const planned = pageNo === 1 && plan.outcome === 'restore' ? plan.previous : null;
        const chosen = one ?? (published.config ? planned?.version : planned?.historyId) ?? previous?.id ?? '';
        const storedIn = (id: string): string | undefined => {
          if (id === initial?.id) return initial.storedIn;
          const isOnOtherPage =
            id === plan.previous?.version && plan.previous.atMs === null && id !== plan.previous.historyId;
          return isOnOtherPage ? plan.previous?.historyId : undefined;
        };
        const compared = other ?? now?.id ?? NOW;
        /** A version is compared with the published content, and that one with the version before it. */
        const choose = (id: string): void => {
          setOne(id);
          setOther(id === now?.id ? ((stableRows[1] ?? initial)?.id ?? null) : null);
        };
        // The current stable version sorts as the newest, even after later gray versions.
        const order = (id: string): bigint => (id === NOW || id === now?.id ? NEWEST : BigInt(id));
        const [older, newer] = order(chosen) > order(compared) ? [compared, chosen] : [chosen, compared];
        return (
          <div className="split list">
            <Versions
              found={found}
              initial={initial}
              published={published}
              now={now}
              same={same}
              pair={[chosen, compared]}
              older={older}
              newer={newer}
              onChoose={choose}
              onCompare={setOther}
            />
            {chosen && (
              <div className="fill">
                <Compared
                  name={name}
                  published={published}
                  older={older}
                  newer={newer === now?.id ? NOW : newer}
                  isAlone={older === newer}
                  isOnly={found.totalCount === 1}
                  isOnlyStable={older === now?.id && previous === now && found.pagesAvailable === 1}
                  plan={plan}
                  storedIn={storedIn}
                  isOfMistake={mistakes.has(older)}
                  isOneChange={older === linked[0] && newer === linked[1]}
                  onBack={setBack}
                />
              </div>
            )}
            {back && (
              <RollBack
                name={name}
                published={published}
                row={back}
                onClose={() => setBack(null)}
                onDone={() => {
                  // Show the diff of the new latest row.
                  setOne(null);
                  setOther(null);
                }}
              />
            )}
          </div>
        );
      }}
    </Loaded>
  );
}

/** The gray key of a history row, if it has one. */
const grayKeyOf = ({ grayName, grayRule }: HistoryRow): GrayKey | undefined =>
  grayName && grayRule ? { grayName, grayRule } : undefined;

const useVersion = (name: ConfigName, id: string, storedIn: string | undefined) =>
  useQuery({
    queryKey: ['version', name, id],
    enabled: id !== NOW && id !== '',
    staleTime: Infinity,
    queryFn: () => (storedIn ? initialVersion(name, id, storedIn) : fetchVersion(name, id)),
  });

/** Returns a function that formats when a version was published. */
function useVersionTime(): (row: HistoryRow) => string {
  const { t, i18n } = useTranslation();
  return row => {
    const time = formatTimeWithSeconds(row.modifyTime, i18n.language);
    return row.storedIn ? t('before {{time}}', { time }) : time;
  };
}

interface ComparedProps {
  name: ConfigName;
  published: Published;
  older: string;
  newer: string;
  /** Both sides are the same version, so there is nothing to compare. */
  isAlone: boolean;
  /** The history has one row. */
  isOnly: boolean;
  /** The current version is shown, and all other rows are gray versions. */
  isOnlyStable: boolean;
  plan: RollbackPlan;
  /** For the version from before the oldest change: the row that stores it. */
  storedIn: (id: string) => string | undefined;
  /** Earlier content has replaced the older one: going to it is possible, but not what the page proposes. */
  isOfMistake: boolean;
  /** The user is viewing a single change, and may want to revert it. */
  isOneChange: boolean;
  onBack: (row: HistoryRow) => void;
}

function Compared({
  name,
  published,
  older,
  newer,
  isAlone,
  isOnly,
  isOnlyStable,
  plan,
  storedIn,
  isOfMistake,
  isOneChange,
  onBack,
}: ComparedProps) {
  const { t } = useTranslation();
  const timeOf = useVersionTime();
  const who = useGrayScope();
  const [before, after] = [useVersion(name, older, storedIn(older)), useVersion(name, newer, storedIn(newer))];
  const second = newer === NOW ? (published.config?.content ?? '') : after.data?.content;
  const label = (row: HistoryRow, isOlder: boolean): string => {
    const facts = { time: timeOf(row), user: row.srcUser ?? row.srcIp ?? '–' };
    const gray = grayKeyOf(row);
    if (gray) return t('Gray version for {{who}}: {{time}}, {{user}}', { who: who(gray), ...facts });
    return isOlder ? t('Older: {{time}}, {{user}}', facts) : t('Newer: {{time}}, {{user}}', facts);
  };
  const ofNewer = (first: HistoryRow): string => {
    if (newer !== NOW) return after.data ? label(after.data, false) : '';
    if (!published.config) return t('Now: deleted');
    return first.grayName ? t('Current version') : t('Newer: current version');
  };
  const typeOf = (row: HistoryRow): string => String(row.attributes?.['type'] ?? published.config?.type ?? 'text');
  const isEqual = before.data !== undefined && before.data.content === second;
  const olderAttributes = before.data?.attributes;
  const newerAttributes = newer === NOW ? attributesOf(published.config) : after.data?.attributes;
  const isLoaded = before.data !== undefined && second !== undefined;
  const restorable = isLoaded ? changedHistoricalAttributes(olderAttributes, newerAttributes) : [];
  // A rollback keeps the current versions of secrets.
  const changed = isLoaded ? [...restorable, ...changedPins(olderAttributes, newerAttributes)] : [];
  // Each version that is not the published one can be published again.
  const versions =
    isEqual && restorable.length === 0 && newer === NOW
      ? []
      : [before.data, newer === NOW ? undefined : after.data].filter(one => one !== undefined);
  const isAfterGray = plan.outcome === 'gray' && !before.data?.grayName;
  const isProposed = (row: HistoryRow): boolean =>
    isOneChange ? row === before.data : versions.length === 1 && !isOfMistake && !isAfterGray;
  const actionOf = (row: HistoryRow): string => {
    const time = `#${row.id} (${timeOf(row)})`;
    if (!published.config) return t('Restore version from {{time}}…', { time });
    if (!isOneChange || row !== before.data) return t('Roll back to {{time}}…', { time });
    return newer === NOW
      ? t('Revert this change: roll back to {{time}}…', { time })
      : t('Revert this and all later changes: roll back to {{time}}…', { time });
  };
  return (
    <>
      <div className="bar row between">
        <span className="second">
          {isAlone
            ? isOnly
              ? t('This is the only version.')
              : isOnlyStable && t('This is the only stable version.')
            : isEqual && (changed.length > 0 ? t('The content is unchanged.') : t('The versions are identical.'))}{' '}
          {isOfMistake && t('The older version was rolled back.')}{' '}
          {isAfterGray &&
            versions.length > 0 &&
            t('The newest change belongs to a gray release. A rollback reverts an older change of the stable version.')}
          {plan.outcome === 'restore' &&
            plan.rotation !== null &&
            older === plan.previous?.version &&
            t('A secret was rotated after that change. The rollback keeps its new value.')}
        </span>
        {published.canWrite && (
          <span className="row">
            {versions.map(row => (
              <button
                key={row.id}
                type="button"
                className={isProposed(row) ? 'button main' : 'button'}
                onClick={() => onBack(row)}
              >
                {/* The diff sign distinguishes two versions from the same second. */}
                {versions.length > 1 &&
                  (row === before.data ? (
                    <i className="gone" aria-hidden="true">
                      −
                    </i>
                  ) : (
                    <i className="came" aria-hidden="true">
                      +
                    </i>
                  ))}
                {actionOf(row)}
              </button>
            ))}
          </span>
        )}
      </div>
      {changed.length > 0 && (
        <div className="bar">
          <Attributes changed={changed} />
        </div>
      )}
      <Loaded query={before}>
        {row =>
          second !== undefined && (
            <Suspense fallback={null}>
              {isAlone && isOnly ? (
                <Editor
                  key={row.id}
                  text={normalizeLineEndings(row.content ?? '')}
                  type={typeOf(row)}
                  label={t('Current version')}
                />
              ) : (
                <Diff
                  before={row.content ?? ''}
                  after={second}
                  type={typeOf(row)}
                  labels={[label(row, true), ofNewer(row)]}
                />
              )}
            </Suspense>
          )
        }
      </Loaded>
    </>
  );
}

interface RollBackProps {
  name: ConfigName;
  published: Published;
  row: HistoryRow;
  onClose: () => void;
  onDone: () => void;
}

function RollBack({ name, published, row, onClose, onDone }: RollBackProps) {
  const { t } = useTranslation();
  const timeOf = useVersionTime();
  const who = useGrayScope();
  const gray = grayKeyOf(row);
  const current = gray ? published.grayVersions.find(one => one.grayName === row.grayName) : published.config;
  const place = useNamespaceName()(name.namespaceId);
  const user = row.srcUser ?? row.srcIp ?? t('another user');
  const facts = { name: name.dataId, place, time: `#${row.id} (${timeOf(row)})` };
  return (
    <Release
      title={
        current
          ? t('Roll back {{name}} in {{place}} to {{time}}?', facts)
          : gray
            ? t('Restart the gray release for {{who}}?', { who: who(gray) })
            : t('Restore {{name}}?', facts)
      }
      action={current ? t('Roll back to {{time}}', facts) : t('Restore')}
      changes={[
        {
          ...changeOf(name, current, row.content ?? '', historicalAttributes(row, current), gray),
          step: gray && { action: 'restore', grayName: gray.grayName, historyId: Number(row.id), md5: current?.md5 },
        },
      ]}
      allowed={published.rights}
      reason={t('Roll back {{name}} to version {{version}}', { name: name.dataId, version: row.id })}
      done={
        gray
          ? t('Published to {{place}} as a gray version for {{who}}.', { place, who: who(gray) })
          : t('Published to {{place}}.', { place })
      }
      onDone={onDone}
      onClose={onClose}
    >
      <p>
        {row.storedIn
          ? t('Restores the oldest version in the history')
          : row.opType.trim() === 'D'
            ? t('Deleted by {{user}}', { user })
            : t('Version by {{user}}', { user })}
        {row.changeMessage && ': '}
        <ChangeReason change={row} message={row.changeMessage} />
      </p>
    </Release>
  );
}
