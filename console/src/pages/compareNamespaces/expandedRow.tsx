// An expanded row: differing keys, promotion buttons and a preview.

import { useQuery } from '@tanstack/react-query';
import { type ReactNode, Suspense, useEffect, useRef } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { punct } from '../../lib/common/punctuation';
import { type PlanItem, fetchPlan, isHeldBack } from '../../lib/environments/promotionPlan';
import { fetchInheritance } from '../../lib/namespaces/inheritance';
import { withReturnsMarked } from '../../lib/text/invisibleChars';
import { type Keys, formatOf } from '../../lib/environments/keyValueParsing';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { type Row, canPromote } from '../../lib/environments/comparison';
import { useRights } from '../../session';
import { Loaded } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { HoldDetails, HoldReason } from '../promotion/holdReason';
import { KeyList } from '../promotion/keyList';
import { ByKey } from './differingKeys';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');
const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

interface Props {
  row: Row;
  stages: string[];
  /** The source and target selected on the page. */
  from: string;
  to: string;
  /** `null`: the contents are compared as a whole. */
  keys: (Keys | null)[] | null;
  differing: string[];
  onPromote: (from: string, to: string) => void;
}

export function ExpandedRow({ row, stages, from, to, keys, differing, onPromote }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const rights = useRights();
  const isChosenWay = canPromote(row, stages, from, to, rights);
  // Configs are promoted to the next environment, unless the page selects another target.
  const next = stages
    .slice(1)
    .flatMap((id, at) =>
      canPromote(row, stages, stages[at]!, id, rights) && !(stages[at] === from && id === to)
        ? [{ from: stages[at]!, to: id }]
        : [],
    );
  const ways = isChosenWay ? [{ from, to }, ...next] : next;
  const only = stages[row.cells.findIndex(Boolean)]!;
  return (
    <div className="opened">
      <div className="pad stack">
        {keys && differing.length > 0 && <ByKey row={row} stages={stages} keys={keys} differing={differing} />}
        {ways.length > 0 && (
          <div className="row">
            {ways.map(way => (
              <button
                key={`${way.from} ${way.to}`}
                type="button"
                className="button"
                onClick={() => onPromote(way.from, way.to)}
              >
                {t('Promote {{from}} to {{to}}…', { from: place(way.from), to: place(way.to) })}
              </button>
            ))}
          </div>
        )}
      </div>
      <Suspense fallback={<div className="editor" />}>
        {ways[0] ? <PromotionPreview row={row} {...ways[0]} /> : <Content row={row} namespaceId={only} />}
      </Suspense>
    </div>
  );
}

/** The content of a config that cannot be promoted anywhere. */
function Content({ row: { groupName, dataId, cells }, namespaceId }: { row: Row; namespaceId: string }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['compared content', namespaceId, groupName, dataId, cells.map(one => one?.md5)],
    queryFn: async () => {
      const name = { namespaceId, groupName, dataId };
      return (await get('v3/console/cs/config', name)) ?? (await fetchInheritance(name)).inherited;
    },
  });
  return (
    <Loaded query={query}>
      {config => (
        <InView>
          <Editor
            key={config?.content}
            text={config?.content ?? ''}
            type={formatOf(config?.type ?? null, dataId)}
            label={t('Content of {{name}}', { name: dataId })}
          />
        </InView>
      )}
    </Loaded>
  );
}

/** The plan for one config. If keys hold it back, `confirmed` is the plan after all of them are confirmed. */
async function fetchPreview(source: ConfigName, to: string, signal: AbortSignal) {
  const planFor = async (confirmedKeys: string[]): Promise<PlanItem> =>
    (await fetchPlan({ targetNamespaceId: to, configs: [{ ...source, confirmedKeys }] }, signal)).items[0]!;
  const item = await planFor([]);
  return { item, confirmed: item.heldKeys.length > 0 ? await planFor(['*']) : item };
}

function PromotionPreview({ row: { groupName, dataId, cells }, from, to }: { row: Row; from: string; to: string }) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const query = useQuery({
    queryKey: ['promotion preview', groupName, dataId, from, to, cells.map(one => one?.md5)],
    queryFn: ({ signal }) => fetchPreview({ namespaceId: from, groupName, dataId }, to, signal),
  });
  const facts = { place: place(to), from: place(from) };
  return (
    <Loaded query={query}>
      {({ item, confirmed: { action, before, change } }) => (
        <InView>
          {isHeldBack(item) && (
            <div className="pad stack">
              <p className="warn">
                <b>{t('Held back')}</b>
                {punct(': ')}
                <HoldReason item={item} to={to} /> <KeyList keys={item.heldKeys} />
              </p>
              <HoldDetails item={item} to={to} />
            </div>
          )}
          {item.reason === 'ai-entry' && (
            <p className="bar second">{t('This config stores an MCP server or an agent, so promotion skips it.')}</p>
          )}
          {action === 'unchanged' && (
            <p className="bar second">
              {t('{{place}} matches {{from}}, except for environment-specific keys.', facts)}
            </p>
          )}
          {change && (
            <Diff
              before={withReturnsMarked(before?.content ?? '')}
              after={withReturnsMarked(change.content)}
              type={formatOf(change.type, dataId)}
              labels={[
                t('{{place}} now', facts),
                isHeldBack(item)
                  ? t('{{place}} with the values from {{from}}', facts)
                  : t('{{place}} after promotion from {{from}}', facts),
              ]}
            />
          )}
        </InView>
      )}
    </Loaded>
  );
}

/** Scrolls as far as needed to show the opened row. */
function InView({ children }: { children: ReactNode }) {
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => {
    // New browsers return a promise, which an effect may not.
    void place.current?.closest('.opened')?.scrollIntoView({ block: 'nearest' });
  }, []);
  return <div ref={place}>{children}</div>;
}
