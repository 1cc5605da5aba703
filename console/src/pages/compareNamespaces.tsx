// Compares configs across namespaces and promotes them. Each config is a row, each namespace a column.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../api/configTypes';
import {
  type Row,
  ENVIRONMENTS_MAX,
  canPromote,
  fetchComparison,
  guessEnvironments,
  nameOf,
} from '../lib/environments/comparison';
import { useNamespaceSettings } from '../lib/namespaces/settings';
import { useNamespaces, useReadable, useRights } from '../session';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName, useNamespaceName } from '../ui/namespaceLabels';
import { PageHeader } from '../ui/pageHeader';
import { Pager } from '../ui/pager';
import { SearchField, filterNow, useFilters } from '../ui/urlFilters';
import { PromotionDialog } from './promotion/promotionDialog';
import { KeysOfBrowser } from './compareNamespaces/environmentKeyToggle';
import { Table } from './compareNamespaces/table';
import { ListLink } from '../ui/listLink';

const SIZE = 50;

export function CompareNamespaces() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const namespaces = useNamespaces();
  const readable = useReadable('config');
  const named = filter('stages') ? [...new Set(filter('stages').split(','))] : guessEnvironments(readable);
  // An address from a colleague may name a namespace that this user cannot read.
  const stages = named.filter(id => readable.some(one => one.namespace === id)).slice(0, ENVIRONMENTS_MAX);
  // An empty list would restore the default namespaces.
  const toggle = (id: string): void =>
    setFilters({
      stages: (stages.includes(id) ? stages.filter(one => one !== id) : [...stages, id]).join(',') || ',',
      show: '',
    });
  return (
    <>
      <PageHeader
        title={t('Compare namespaces')}
        path={<ListLink to="/configs">{t('Configs')}</ListLink>}
        about={t('Compare configs across namespaces, and promote them from one to another.')}
      />
      <fieldset className="bar row stages">
        <legend className="hidden">{t('Namespaces, in column order')}</legend>
        {readable.map(({ namespace }) => (
          <label key={namespace} className="pick">
            <input
              type="checkbox"
              checked={stages.includes(namespace)}
              disabled={stages.length >= ENVIRONMENTS_MAX && !stages.includes(namespace)}
              onChange={() => toggle(namespace)}
            />
            <NamespaceName id={namespace} />
          </label>
        ))}
      </fieldset>
      <Loaded query={namespaces}>
        {() =>
          stages.length < 2 ? (
            <Empty title={t('Select at least two namespaces')} about={t('Configs are matched by group and Data ID.')} />
          ) : (
            <Compared stages={stages} />
          )
        }
      </Loaded>
    </>
  );
}

function endsOf(stages: string[], filter: (name: string) => string): { from: string; to: string } {
  const to = stages.includes(filter('to')) ? filter('to') : stages.at(-1)!;
  const from =
    stages.includes(filter('from')) && filter('from') !== to
      ? filter('from')
      : (stages[stages.indexOf(to) - 1] ?? stages[1]!);
  return { from, to };
}

function Compared({ stages }: { stages: string[] }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const place = useNamespaceName();
  const attempt = useBackgroundAction();
  const rights = useRights();
  const settings = useNamespaceSettings();
  const state = filter('state') || 'unequal';
  const { from, to } = endsOf(stages, filter);
  const search = {
    namespaces: stages.join(','),
    name: filter('name'),
    state: state === 'all' ? '' : state,
    withoutAi: !filter('ai'),
  };
  const query = useQuery({
    queryKey: ['stages', search, filter('page')],
    queryFn: () => fetchComparison({ ...search, withText: true, pageNo: filter('page') || 1, pageSize: SIZE }),
    placeholderData: keepPreviousData,
  });
  /** The selection is kept across pages. Another search, source or target clears it, so that no unseen config is promoted. */
  const way = JSON.stringify([from, to, search]);
  const [ticks, setTicks] = useState({ way, rows: new Map<string, Row>() });
  const chosen = ticks.way === way ? ticks.rows : new Map<string, Row>();
  const choose = (rows: Row[], isChosen: boolean): void => {
    const now = new Map(chosen);
    for (const row of rows) {
      if (isChosen) now.set(nameOf(row), row);
      else now.delete(nameOf(row));
    }
    setTicks({ way, rows: now });
  };
  /** All matching configs, across pages. */
  const chooseAll = async (): Promise<void> => {
    const { totalCount, pageItems } = query.data!.configs;
    const all =
      totalCount > pageItems.length
        ? (await fetchComparison({ ...search, pageNo: 1, pageSize: totalCount })).configs.pageItems
        : pageItems;
    choose(
      all.filter(row => canPromote(row, stages, from, to, rights)),
      true,
    );
  };
  const [brought, setBrought] = useState<{ names: ConfigName[]; to: string } | null>(null);
  const bring = (rows: Row[], namespaceId: string, to: string): void =>
    setBrought({ names: rows.map(({ groupName, dataId }) => ({ namespaceId, groupName, dataId })), to });
  const hasMarkedKeys = stages.some(id => settings(id).mayDiffer.length > 0);
  const aboutMarkedKeys = t('Configs that differ only in environment-specific keys count as identical.');
  const counts = query.data;
  const states = [
    { name: 'unequal', text: t('Different or missing'), count: counts?.unequal },
    { name: 'differs', text: t('Different'), count: counts?.differing },
    { name: 'missing', text: t('Missing'), count: counts?.missing },
    { name: 'same', text: t('Identical'), count: counts?.same },
    ...(counts?.inherited || state === 'inherited'
      ? [{ name: 'inherited', text: t('Inherited'), count: counts?.inherited }]
      : []),
    ...(counts?.unknown || state === 'unknown'
      ? [{ name: 'unknown', text: t('No access'), count: counts?.unknown }]
      : []),
  ];
  // Selecting the opposite namespace swaps source and target.
  const pick = (
    label: string,
    value: string,
    change: (id: string, now: { from: string; to: string }) => Record<string, string>,
  ) => (
    <label className="pick">
      <span className="second nowrap">{label}</span>
      <select
        value={value}
        onChange={event =>
          setFilters({ ...change(event.target.value, endsOf(stages, filterNow)), page: filter('page') })
        }
      >
        {stages.map(id => (
          <option key={id} value={id}>
            {place(id)}
          </option>
        ))}
      </select>
    </label>
  );
  return (
    <>
      <KeysOfBrowser stages={stages} />
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="name" label={t('Data ID or group')} />
        </div>
        <fieldset className="segments of-stages">
          <legend className="hidden">{t('Filter by status')}</legend>
          {states.map(({ name, text, count }) => (
            <label key={name}>
              <input
                type="radio"
                name="state"
                checked={state === name}
                onChange={() => setFilters({ state: name === 'unequal' ? '' : name, show: '' })}
              />
              {text} {count !== undefined && <span className="quiet count no-phone">{count}</span>}
            </label>
          ))}
        </fieldset>
        <label className="pick no-phone second">
          <input
            type="checkbox"
            checked={!!filter('ai')}
            onChange={event => setFilters({ ai: event.target.checked ? 'true' : '' })}
          />
          {t('Show AI registry configs')}
        </label>
      </div>
      <div className="bar row stages">
        {pick(t('Promote from'), from, (id, now) => ({ from: id, to: id === now.to ? now.from : now.to }))}
        {pick(t('Promote to'), to, (id, now) => ({ to: id, from: id === now.from ? now.to : filterNow('from') }))}
        <span className="second no-phone">
          {t('Promotion copies content from {{from}} to {{to}}. {{from}} is not changed.', {
            from: place(from),
            to: place(to),
          })}
        </span>
      </div>
      <Loaded
        query={query}
        empty={({ configs, same, inherited = 0, unknown }) =>
          configs.totalCount === 0 &&
          (state === 'unequal' && same + inherited > 0 && !unknown ? (
            <Empty
              title={t('No differences')}
              about={`${t('{{count}} configs are identical in all selected namespaces.', { count: same + inherited })} ${hasMarkedKeys ? aboutMarkedKeys : ''}`}
            />
          ) : (
            <Empty title={t('No matching configs')} about={t('Try another filter, or select other namespaces.')} />
          ))
        }
      >
        {found => (
          <>
            <p className="bar help">
              {t('Within a row, the same letter means identical content.')}{' '}
              {found.configs.pageItems.some(row => row.differsInEnvironmentKeys) && aboutMarkedKeys}
            </p>
            <Table
              rows={found.configs.pageItems}
              stages={found.namespaces}
              from={from}
              to={to}
              chosen={chosen}
              onChoose={choose}
              onChooseAll={isChosen => (isChosen ? void attempt(chooseAll) : choose([...chosen.values()], false))}
              onPromote={(row, from, to) => bring([row], from, to)}
            />
          </>
        )}
      </Loaded>
      <div className="feet">
        {counts && counts.configs.totalCount > (chosen.size > 0 ? SIZE : 0) && (
          <Pager
            total={counts.configs.totalCount}
            size={SIZE}
            what={t('{{count}} configs', { count: counts.configs.totalCount })}
          />
        )}
        {chosen.size > 0 && (
          <div className="foot on" role="region" aria-label={t('Selected configs')}>
            <strong>{t('{{count}} selected', { count: chosen.size })}</strong>
            <button type="button" className="button plain" onClick={() => choose([...chosen.values()], false)}>
              {t('Clear selection')}
            </button>
            <span className="grow" />
            <button type="button" className="button main" onClick={() => bring([...chosen.values()], from, to)}>
              {t('Promote to {{place}}…', { place: place(to) })}
            </button>
          </div>
        )}
      </div>
      {brought && (
        <PromotionDialog
          request={{ targetNamespaceId: brought.to, configs: brought.names }}
          onDone={() =>
            brought.to === to &&
            choose(
              brought.names.map(name => ({ ...name, cells: [], environmentKeys: [] })),
              false,
            )
          }
          onClose={() => setBrought(null)}
        />
      )}
    </>
  );
}
