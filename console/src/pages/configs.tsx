// All configs that a user may read: search and bulk operations.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate } from 'react-router';
import type { ConfigHit } from '../api/configTypes';
import { get } from '../api/requests';
import { AI_GROUPS } from '../lib/ai/entries';
import { configPath, inNamespace } from '../lib/navigation/paths';
import { punct } from '../lib/common/punctuation';
import { maskedLine } from '../lib/secrets/passwordMasking';
import { useReadable, useRights, useSession } from '../session';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Empty, Loaded } from '../ui/queryStates';
import { PageHeader } from '../ui/pageHeader';
import { Pager } from '../ui/pager';
import { Time } from '../ui/timestamp';
import { useFilters } from '../ui/urlFilters';
import { NamespaceName, useNamespaceName } from '../ui/namespaceLabels';
import { allFound } from './config/bulkActions';
import { DeleteSelected } from './configs/deleteSelected';
import { NewConfig } from './configs/newConfig';
import { useExport } from './configs/export';
import { MoreActions } from './configs/moreActionsMenu';
import { ConfigFilters } from './configs/filters';
import { Clone } from './configs/clone';
import { Import } from './configs/zipImport';
import { FROM_FILE, FromNacos } from './import/importLink';
import { InheritedConfigs } from './inheritance/configList';
import { SearchAllNamespaces } from '../ui/namespaceSelector';

const SIZE = 50;

export { configPath };

/** Masking scans the whole content, so it is not repeated when the selection changes. */
const FoundLine = ({ hit, part }: { hit: ConfigHit; part: string }) => (
  <Marked text={useMemo(() => maskedLine(hit), [hit])} part={part} />
);

type Asked = 'new' | 'import' | 'copy' | 'delete' | null;

export function Configs() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const [asked, setAsked] = useState<Asked>(null);
  const attempt = useBackgroundAction();
  const rights = useRights();
  const namespaces = useReadable('config');
  const place = useNamespaceName();
  const canCreate = rights.any('w', 'config');
  const canImport = namespaces.some(one => rights.all('w', 'config', one.namespace));
  const params = {
    name: filter('name'),
    content: filter('content'),
    groupName: filter('group'),
    tag: filter('tag'),
    type: filter('type'),
    namespaceId: filter('namespaceId'),
    withoutAi: !filter('ai') && !AI_GROUPS[filter('group')],
    uncreated: true,
    order: filter('order') || 'changed',
    pageNo: filter('page') || 1,
    pageSize: SIZE,
  };
  const query = useQuery({
    queryKey: ['configs', params],
    queryFn: () => get('v3/console/rnacos/configs', { ...params, withText: true }),
    placeholderData: keepPreviousData,
  });
  const filters = ['name', 'content', 'group', 'tag', 'type', 'namespaceId'].filter(name => filter(name) !== '');
  const isFiltered = filters.some(name => name !== 'namespaceId');
  // A selection goes over all pages of a search. Another search begins again, so that no unseen config is deleted.
  const search = JSON.stringify([...filters, 'ai'].map(name => [name, filter(name)]));
  const [choice, setChoice] = useState<{ search: string; hits: ReadonlyMap<string, ConfigHit> }>({
    search,
    hits: new Map(),
  });
  const chosen = choice.search === search ? choice.hits : new Map<string, ConfigHit>();
  const selected = [...chosen.values()];
  const choose = (hits: ConfigHit[]): void => setChoice({ search, hits: new Map(hits.map(hit => [hit.id, hit])) });
  // Of a search with one page, all matches are known. Otherwise the dialog that deletes them checks the selection.
  const matches = query.isPlaceholderData ? undefined : query.data;
  if (matches && matches.pageItems.length === matches.totalCount) {
    const remaining = matches.pageItems.filter(hit => chosen.has(hit.id));
    if (remaining.length < chosen.size) choose(remaining);
  }
  const toggle = (hit: ConfigHit): void =>
    choose(chosen.has(hit.id) ? selected.filter(one => one.id !== hit.id) : [...selected, hit]);
  const canDelete = selected.every(hit => rights.one('w', 'config', hit.namespaceId, hit.groupName, hit.dataId));
  const { exportNamespace, exportHits, dialog: exportDialog } = useExport();
  const exportAll = async (): Promise<void> => {
    if (filters.join() === 'namespaceId') return exportNamespace(params.namespaceId);
    // Like that of a namespace, an export of everything has the configs of AI entries.
    return exportHits(await allFound({ ...params, withoutAi: isFiltered && params.withoutAi }));
  };
  const total = query.data?.totalCount ?? 0;
  // A whole namespace is exported with the hidden configs of AI entries, which the list does not count.
  const exportLabel = isFiltered ? t('Export all {{count}}', { count: total }) : t('Export all');
  const go = useNavigate();
  const { isAdministrator } = useSession();
  // Other users may import only zip files.
  const openImport = (): void =>
    isAdministrator ? void go(inNamespace('/migration', params.namespaceId), { state: FROM_FILE }) : setAsked('import');
  const clearFilters = (): void => {
    setFilters({ name: '', content: '', group: '', tag: '', type: '' });
  };
  const sort = (order: string, name: string) => (
    <button type="button" onClick={() => setFilters({ order })}>
      {name}
    </button>
  );
  return (
    <>
      <PageHeader title={t('Configs')}>
        <MoreActions exportLabel={total > 0 ? exportLabel : undefined} onExport={() => void attempt(exportAll)} />
        {canImport && (
          <button type="button" className="button no-phone" onClick={openImport}>
            {t('Import…')}
          </button>
        )}
        {canCreate && (
          <button type="button" className="button main" onClick={() => setAsked('new')}>
            {t('New config')}
          </button>
        )}
      </PageHeader>
      <ConfigFilters />
      <Loaded
        query={query}
        empty={found =>
          found.totalCount === 0 && (
            <Empty
              title={isFiltered ? t('No matching configs') : t('No configs yet')}
              about={
                params.namespaceId
                  ? t('Only the namespace {{name}} was searched.', { name: place(params.namespaceId) })
                  : isFiltered || !canCreate
                    ? t('The search covers all configs that you can read.')
                    : t('Create one, or import your configs from Nacos.')
              }
            >
              {params.namespaceId && filters.length > 1 && <SearchAllNamespaces isMain />}
              {isFiltered ? (
                <button type="button" className="button" onClick={clearFilters}>
                  {t('Clear filters')}
                </button>
              ) : (
                canCreate && (
                  <>
                    <button type="button" className="button main" onClick={() => setAsked('new')}>
                      {t('New config')}
                    </button>
                    <FromNacos />
                  </>
                )
              )}
            </Empty>
          )
        }
      >
        {found => (
          <>
            <div className="scroll">
              <table>
                <caption className="hidden">{t('Configs')}</caption>
                <thead>
                  <tr>
                    <th>
                      <input
                        type="checkbox"
                        checked={found.pageItems.every(hit => chosen.has(hit.id))}
                        disabled={query.isPlaceholderData}
                        onChange={event => choose(event.target.checked ? [...selected, ...found.pageItems] : [])}
                        aria-label={t('Select this page')}
                      />
                    </th>
                    <th scope="col" aria-sort={params.order === 'name' ? 'ascending' : undefined}>
                      {sort('name', t('Data ID'))}
                    </th>
                    <th scope="col" className="no-phone">
                      {t('Group')}
                    </th>
                    <th scope="col" className="no-phone">
                      {t('Namespace')}
                    </th>
                    <th scope="col" className="no-phone wide-only">
                      {t('Description')}
                    </th>
                    <th
                      scope="col"
                      className="no-phone"
                      aria-sort={params.order === 'changed' ? 'descending' : undefined}
                    >
                      {sort('changed', t('Last modified'))}
                    </th>
                  </tr>
                </thead>
                <tbody>
                  {found.pageItems.map(hit => (
                    <tr key={hit.id} className="two">
                      <td style={{ width: 1 }}>
                        <input
                          type="checkbox"
                          checked={chosen.has(hit.id)}
                          disabled={query.isPlaceholderData}
                          onChange={() => toggle(hit)}
                          aria-label={t('Select {{name}}', {
                            name: `${hit.dataId}${punct(', ')}${hit.groupName}${punct(', ')}${hit.namespaceId}`,
                          })}
                        />
                      </td>
                      <th scope="row" className="clip">
                        <Link to={configPath(hit)}>{hit.dataId}</Link>{' '}
                        {hit.variants > 0 && <span className="tag gray">{t('Gray release')}</span>}
                        {hit.line && (
                          <span className="under mono">
                            {hit.line.number}: <FoundLine hit={hit} part={params.content} />
                          </span>
                        )}
                        <span className="under only-phone">
                          <NamespaceName id={hit.namespaceId} />
                          {punct(', ')}
                          {hit.groupName}
                        </span>
                      </th>
                      <td className="no-phone nowrap second">
                        <button
                          type="button"
                          title={t('Filter by this group')}
                          onClick={() => setFilters({ group: hit.groupName })}
                        >
                          {hit.groupName}
                        </button>
                      </td>
                      <td className="no-phone second">
                        <NamespaceName id={hit.namespaceId} />
                      </td>
                      <td className="clip no-phone wide-only second">
                        {hit.description}{' '}
                        {hit.tags.map(tag => (
                          <button key={tag} type="button" className="tag" onClick={() => setFilters({ tag })}>
                            {tag}
                          </button>
                        ))}
                      </td>
                      <td className="no-phone">
                        <Time ms={hit.modifiedMs} />
                        <span className="under">{hit.user}</span>
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            </div>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} configs', { count: found.totalCount })} />
            {selected.length > 0 && (
              <div className="foot on" role="region" aria-label={t('Selected configs')} style={{ marginTop: 0 }}>
                <strong>{t('{{count}} selected', { count: selected.length })}</strong>
                {selected.length < found.totalCount && (
                  <button
                    type="button"
                    className="button plain"
                    onClick={() => void attempt(async () => choose(await allFound(params)))}
                  >
                    {t('Select all {{count}} matches', { count: found.totalCount })}
                  </button>
                )}
                <button type="button" className="button plain" onClick={() => choose([])}>
                  {t('Clear')}
                </button>
                <span className="grow" />
                <button type="button" className="button" onClick={() => void attempt(() => exportHits(selected))}>
                  {t('Export')}
                </button>
                {(canCreate || namespaces.filter(one => rights.any('r', 'config', one.namespace)).length > 1) && (
                  <button type="button" className="button" onClick={() => setAsked('copy')}>
                    {t('Clone…')}
                  </button>
                )}
                {canDelete && (
                  <button type="button" className="button danger" onClick={() => setAsked('delete')}>
                    {t('Delete…')}
                  </button>
                )}
              </div>
            )}
          </>
        )}
      </Loaded>
      {!params.content && !params.tag && !params.type && (
        <InheritedConfigs namespaceId={params.namespaceId} groupName={params.groupName} name={params.name} />
      )}
      {exportDialog}
      {asked === 'new' && <NewConfig onClose={() => setAsked(null)} />}
      {asked === 'import' && <Import onClose={() => setAsked(null)} />}
      {asked === 'copy' && <Clone chosen={selected} onClose={() => setAsked(null)} />}
      {asked === 'delete' && (
        <DeleteSelected selected={selected} search={params} onClose={() => setAsked(null)} onDone={() => choose([])} />
      )}
    </>
  );
}

/** Characters that are shown before a match. The end of a long line may be cut. */
const BEFORE = 16;

function Marked({ text, part }: { text: string; part: string }) {
  const at = text.toLowerCase().indexOf(part.toLowerCase());
  if (!part || at < 0) return text;
  return (
    <>
      {at > BEFORE ? `…${text.slice(at - BEFORE, at)}` : text.slice(0, at)}
      <mark>{text.slice(at, at + part.length)}</mark>
      {text.slice(at + part.length)}
    </>
  );
}
