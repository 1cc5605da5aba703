import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate } from 'react-router';
import { type Params, get, post } from '../api/requests';
import { punct } from '../lib/common/punctuation';
import { useNamespaces, useRefresh, useRights, useSession } from '../session';
import { Columns } from '../ui/tableColumns';
import { Empty, Loaded } from '../ui/queryStates';
import { FormDialog } from '../ui/dialogs';
import { Field } from '../ui/formField';
import { HealthBar } from '../ui/healthBar';
import { PageHeader } from '../ui/pageHeader';
import { Pager } from '../ui/pager';
import { Time } from '../ui/timestamp';
import { SearchField, useFilters } from '../ui/urlFilters';
import { NamespaceName, NamespaceOptions, useNamespaceName } from '../ui/namespaceLabels';
import { formText } from '../lib/common/formValues';
import { lostNamed } from '../lib/services/lostServiceFilter';
import { useStatusDetails } from '../lib/services/statusDetails';
import { servicePath } from '../lib/navigation/paths';
import { InheritedServices } from './inheritance/serviceList';
import type { Found } from './overview/lostServices';
import { LostList } from './service/lostService';
import { SearchAllNamespaces } from '../ui/namespaceSelector';

const SIZE = 50;

export { servicePath };

/** Services with problems come first. Of the last page that has some, the others are left out. */
async function withProblems(params: Params, pageNo: number): Promise<Found> {
  const found = await get('v3/console/rnacos/services', { ...params, withInstances: true });
  const pageItems = found.pageItems.slice(0, Math.max(0, found.troubled - (pageNo - 1) * SIZE));
  return { ...found, totalCount: found.troubled, pageItems };
}

export function Services() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const [asks, setAsks] = useState(false);
  const rights = useRights();
  const nameOf = useNamespaceName();
  const { permissions } = useSession();
  const params = {
    name: filter('name'),
    instance: filter('instance'),
    namespaceId: filter('namespaceId'),
    uncreated: true,
    withInstances: filter('empty') === 'hidden',
    pageNo: filter('page') || 1,
    pageSize: SIZE,
  };
  const troubled = filter('state') === 'troubled';
  const query = useQuery({
    queryKey: ['services', params, troubled],
    queryFn: () => (troubled ? withProblems(params, Number(params.pageNo)) : get('v3/console/rnacos/services', params)),
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
  const statusDetails = useStatusDetails(query.data?.pageItems ?? []);
  const isFiltered = troubled || params.name !== '' || params.instance !== '' || params.namespaceId !== '';
  // A lost service has no instance that a search could find.
  const withLost = params.instance === '' && (troubled || !params.withInstances);
  const { lost: latest = [], lostCount = latest.length } = (withLost && query.data) || {};
  const lost = lostNamed(latest, params.name);
  return (
    <>
      <PageHeader title={t('Services')}>
        {rights.any('w', 'naming') && (
          <button type="button" className="button" onClick={() => setAsks(true)}>
            {t('New service…')}
          </button>
        )}
      </PageHeader>
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="name" label={t('Name')} />
        </div>
        <div className="search">
          <SearchField name="instance" label={t('Instance IP address')} />
        </div>
        <label className="pick">
          <input
            type="checkbox"
            checked={params.withInstances}
            onChange={event => setFilters({ empty: event.target.checked ? 'hidden' : '' })}
          />
          {t('Only with instances')}
        </label>
        <label className="pick">
          <input
            type="checkbox"
            checked={troubled}
            onChange={event => setFilters({ state: event.target.checked ? 'troubled' : '' })}
          />
          {t('Only with problems')}
        </label>
      </div>
      <LostList lost={lost} unnamed={lostCount - latest.length} />
      <Loaded
        query={query}
        empty={found =>
          found.totalCount === 0 && (
            <Empty
              title={
                lost.length > 0
                  ? t('No other matching services')
                  : troubled
                    ? t('No services with unhealthy instances')
                    : isFiltered
                      ? t('No matching services')
                      : permissions
                        ? t('No services visible to you')
                        : t('No services yet')
              }
              about={
                params.namespaceId
                  ? t('Only the namespace {{name}} was searched.', { name: nameOf(params.namespaceId) })
                  : isFiltered
                    ? t('The search covers all services that you can read.')
                    : t('A service appears when its first instance registers.')
              }
            >
              {params.namespaceId && <SearchAllNamespaces />}
            </Empty>
          )
        }
      >
        {found => (
          <>
            <table>
              <caption className="hidden">{t('Services')}</caption>
              <Columns
                names={[
                  t('Name'),
                  [t('Group'), 'no-phone'],
                  [t('Namespace'), 'no-phone'],
                  t('Available instances'),
                  [t('Subscribers'), 'n no-phone'],
                ]}
              />
              <tbody>
                {found.pageItems.map((one, at) => {
                  const down = one.failing > 0 || (one.healthy === 0 && one.instances > 0);
                  const healthy = t('{{healthy}} of {{all}}', { healthy: one.healthy, all: one.instances });
                  const notes = [
                    one.failing > 0 && t('{{count}} unhealthy', { count: one.failing }),
                    one.out > 0 && t('{{count}} offline', { count: one.out }),
                  ].filter(Boolean);
                  return (
                    <tr key={`${one.namespaceId}/${one.groupName}/${one.name}`}>
                      <th scope="row" className="clip">
                        <Link to={servicePath(one.namespaceId, one.groupName, one.name)}>{one.name}</Link>
                        <span className="under only-phone">
                          <NamespaceName id={one.namespaceId} />
                          {punct(', ')}
                          {one.groupName}
                        </span>
                      </th>
                      <td className="no-phone second">{one.groupName}</td>
                      <td className="no-phone second">
                        <NamespaceName id={one.namespaceId} />
                      </td>
                      <td className={down ? 'bad available' : 'available'}>
                        <HealthBar fine={one.healthy} bad={one.failing} out={one.out} label={healthy} />{' '}
                        <span className="nowrap">{healthy}</span>
                        {notes.length > 0 && (
                          <span className="under">
                            {notes.join(punct(', '))}
                            {one.failing > 0 && statusDetails?.[at]?.failingSinceMs && (
                              <>
                                {' '}
                                {t('since')} <Time ms={statusDetails[at].failingSinceMs} />
                              </>
                            )}
                          </span>
                        )}
                        {one.isProtected && (
                          <span className="under warn lines">
                            {t('protection threshold reached: all instances are returned')}
                          </span>
                        )}
                        {one.lacksDnsName && <span className="tag">{t('not reachable by DNS')}</span>}
                      </td>
                      <td className="n no-phone second">{statusDetails?.[at]?.subscribers}</td>
                    </tr>
                  );
                })}
              </tbody>
            </table>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} services', { count: found.totalCount })} />
          </>
        )}
      </Loaded>
      {!troubled && !params.instance && <InheritedServices namespaceId={params.namespaceId} name={params.name} />}
      {asks && <NewService onClose={() => setAsks(false)} />}
    </>
  );
}

function NewService({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const refresh = useRefresh();
  const namespaces = useNamespaces();
  const rights = useRights();
  const [filter] = useFilters();
  const own = (namespaces.data ?? []).filter(one => rights.any('w', 'naming', one.namespace));
  return (
    <FormDialog
      title={t('New service')}
      action={t('Create')}
      onClose={onClose}
      onDo={async form => {
        const [namespaceId, groupName, serviceName] = [
          formText(form, 'namespaceId'),
          formText(form, 'group'),
          formText(form, 'name'),
        ];
        await post('v3/console/ns/service', { namespaceId, groupName, serviceName, protectThreshold: 0 });
        await refresh();
        await go(servicePath(namespaceId, groupName, serviceName));
      }}
    >
      <p className="second">
        {t(
          'Services appear when their first instance registers. Create one here to add persistent instances or settings. It is kept until you delete it.',
        )}
      </p>
      <Field name={t('Namespace')}>
        <select name="namespaceId" key={String(namespaces.isSuccess)} defaultValue={filter('namespaceId')}>
          <NamespaceOptions of={own} />
        </select>
      </Field>
      <Field name={t('Group')}>
        <input name="group" required defaultValue="DEFAULT_GROUP" />
      </Field>
      <Field name={t('Name')}>
        <input name="name" required autoFocus />
      </Field>
    </FormDialog>
  );
}
