import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useDeferredValue, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import { type Page, ApiError, get, getAll } from '../api/requests';
import type { Instance } from '../api/serviceTypes';
import { joinList } from '../lib/common/punctuation';
import { useInheritedService } from '../lib/namespaces/inheritance';
import { withPort } from '../lib/services/addressFormat';
import {
  type ServiceName,
  overrideInstance,
  setInstancesEnabled,
  idOf,
  matcherFor,
  summarizeAddresses,
} from '../lib/services/instanceOverrides';
import { useRefresh, useRights } from '../session';
import { useNotify } from '../ui/actionNotice';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Columns } from '../ui/tableColumns';
import { MaskedValue } from '../ui/maskedText';
import { Empty, Loaded } from '../ui/queryStates';
import { BreakableText } from '../ui/breakableText';
import { FormDialog } from '../ui/dialogs';
import { Field } from '../ui/formField';
import { HealthBar } from '../ui/healthBar';
import { PageHeader, Tabs } from '../ui/pageHeader';
import { Pager } from '../ui/pager';
import { sizeOf, useFilters } from '../ui/urlFilters';
import { NamespaceName, UnknownNamespace, WriteTarget, useNamespaceName } from '../ui/namespaceLabels';
import { InstanceStatus } from '../ui/instanceStatus';
import { StatusFilter } from '../ui/statusFilter';
import { OfflineDurationField, secondsOf } from '../ui/offlineDuration';
import { AffectedCallers, ServiceDependencies } from './service/dependencies';
import { FailureCause, failingSince } from './service/failureCause';
import { Changes } from './service/auditLog';
import { DnsName } from './service/dns';
import { WhenLost } from './service/lostService';
import {
  AddInstance,
  type PersistentAction,
  PersistentInstanceDialog,
  PersistentInstanceMenu,
} from './service/persistentInstances';
import { MetadataField, ServiceSettings, metadataOf } from './service/settings';
import { servicePath } from './services';
import { ListLink } from '../ui/listLink';

const PAGE_SIZE = 200;

const placeOf = (one: Instance): string => `${one.site ?? ''} ${one.clusterName}`;

const isOnline = (one: Instance): boolean => one.enabled && one.weight > 0;

/** At or below the protection threshold, callers get unhealthy instances too. */
const trafficFilter = (isProtected: boolean) => (one: Instance) => isOnline(one) && (one.healthy || isProtected);

/** In the order of the list. */
const STATUSES = ['unhealthy', 'offline', 'healthy'] as const;

function statusOf(one: Instance): (typeof STATUSES)[number] {
  if (!one.enabled) return 'offline';
  return one.healthy ? 'healthy' : 'unhealthy';
}

/** Exceptions come first. Instances of a remote registry follow those of this cluster. */
const compare = (one: Instance, other: Instance): number =>
  STATUSES.indexOf(statusOf(one)) - STATUSES.indexOf(statusOf(other)) || placeOf(one).localeCompare(placeOf(other));

const useCanWrite = ({ namespaceId, groupName, serviceName }: ServiceName): boolean =>
  useRights().one('w', 'naming', namespaceId, groupName, serviceName);

/** The server forgets a service without settings a minute after its last instance. */
function emptyIfUnknown(error: unknown): Page<Instance> {
  if (error instanceof ApiError && error.status === 404)
    return { totalCount: 0, pageNumber: 1, pagesAvailable: 0, pageItems: [] };
  throw error;
}

const fetchInstances = (service: ServiceName): Promise<Page<Instance>> =>
  getAll('v3/console/ns/instance/list', { ...service }).catch(emptyIfUnknown);

export function ServicePage() {
  const { t } = useTranslation();
  const { namespaceId = '', groupName = '', name = '', tab = '' } = useParams();
  const service: ServiceName = { namespaceId, groupName, serviceName: name };
  const path = servicePath(namespaceId, groupName, name);
  const instances = useQuery({
    queryKey: ['instances', service],
    queryFn: () => fetchInstances(service),
    refetchInterval: ({ state }) => ((state.data?.totalCount ?? 0) > 1_000 ? 30_000 : 5_000),
  });
  const all = instances.data?.pageItems ?? [];
  const canWrite = useCanWrite(service);
  const sinceMs = failingSince(all);
  const isProtected = useIsProtected(service, all);
  const [isAdding, setIsAdding] = useState(false);
  const canAdd = canWrite && instances.isSuccess && !all.some(one => one.ephemeral);
  return (
    <>
      <PageHeader
        title={name}
        path={
          <>
            <ListLink to="/services">{t('Services')}</ListLink> / <NamespaceName id={namespaceId} /> / {groupName}
          </>
        }
        about={
          all.length > 0 &&
          t('{{some}} of {{all}} instances receive traffic.', {
            some: all.filter(trafficFilter(isProtected)).length,
            all: all.length,
          })
        }
      >
        {canAdd && (
          <button type="button" className="button" onClick={() => setIsAdding(true)}>
            {t('Add instance…')}
          </button>
        )}
      </PageHeader>
      <DnsName service={service} saysOff={tab === 'settings'} />
      <Tabs
        label={t('This service')}
        tabs={[
          { to: path, name: t('Instances') },
          { to: `${path}/callers`, name: t('Dependencies') },
          { to: `${path}/subscribers`, name: t('Subscribers') },
          { to: `${path}/changes`, name: t('Changes') },
          { to: `${path}/settings`, name: t('Settings') },
        ]}
      />
      <UnknownNamespace id={namespaceId} pathIn={other => servicePath(other, groupName, name)} />
      {isProtected && (
        <div className="note warn" role="status">
          <p>{t('The protection threshold is reached, so callers also get the unhealthy instances.')}</p>
        </div>
      )}
      {sinceMs !== undefined && <FailureCause service={service} sinceMs={sinceMs} />}
      {instances.data && !all.some(isOnline) && <WhenLost service={service} hasOfflineInstances={all.length > 0} />}
      {tab === 'callers' && <ServiceDependencies service={service} instances={all} />}
      {tab === 'changes' && <Changes service={service} />}
      {tab === 'subscribers' && <Subscribers service={service} />}
      {tab === 'settings' && <ServiceSettings service={service} instances={all} canWrite={canWrite} />}
      {tab === '' && (
        <Loaded query={instances} empty={found => found.totalCount === 0 && <NoInstances service={service} />}>
          {() => <Instances service={service} all={all} isProtected={isProtected} />}
        </Loaded>
      )}
      {isAdding && <AddInstance service={service} instances={all} onClose={() => setIsAdding(false)} />}
    </>
  );
}

/** Whether callers get unhealthy instances, according to the server. */
function useIsProtected({ namespaceId, groupName, serviceName }: ServiceName, all: Instance[]): boolean {
  const statuses = all.map(statusOf);
  const counts = STATUSES.map(status => statuses.filter(one => one === status).length);
  const enabled = statuses.includes('unhealthy');
  const params = { namespaceId, name: serviceName };
  const { data } = useQuery({
    queryKey: ['services', params, counts],
    queryFn: () => getAll('v3/console/rnacos/services', params),
    enabled,
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
    retry: false,
  });
  return (
    enabled && !!data?.pageItems.some(one => one.groupName === groupName && one.name === serviceName && one.isProtected)
  );
}

function useMatching(all: Instance[], typed: string): Instance[] {
  const wanted = useDeferredValue(typed);
  const sorted = useMemo(() => [...all].sort(compare), [all]);
  return useMemo(() => sorted.filter(matcherFor(wanted)), [sorted, wanted]);
}

/** Exceptions come first, so a cluster can have two groups of rows. Adjacent ones are joined. */
function groupsOf(shown: Instance[]): Instance[][] {
  const keyOf = (one: Instance): string => `${statusOf(one) === 'healthy'} ${placeOf(one)}`;
  const groups: Instance[][] = [];
  for (const key of new Set(shown.map(keyOf))) {
    const rows = shown.filter(one => keyOf(one) === key);
    const previous = groups.at(-1);
    if (previous && placeOf(previous[0]!) === placeOf(rows[0]!)) previous.push(...rows);
    else groups.push(rows);
  }
  return groups;
}

function Instances({ service, all, isProtected }: { service: ServiceName; all: Instance[]; isProtected: boolean }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const notify = useNotify();
  const receivesTraffic = trafficFilter(isProtected);
  const [typed, setTyped] = useState('');
  const [managed, setManaged] = useState<{ instance: Instance; action: PersistentAction } | null>(null);
  const [edited, setEdited] = useState<Instance | null>(null);
  const [taking, setTaking] = useState<Instance[] | null>(null);
  const canWrite = useCanWrite(service);
  const [filter, setFilters] = useFilters();
  const found = useMatching(all, typed);
  const withStatus = (status: string): Instance[] => found.filter(one => status === '' || statusOf(one) === status);
  const matching = withStatus(filter('status'));
  // Another filter clears the selection, so that no unseen instance goes offline.
  const scope = `${filter('status')} ${typed}`;
  const [choice, setChoice] = useState({ scope, ids: new Set<string>() });
  if (choice.scope !== scope) setChoice({ scope, ids: new Set() });
  const chosen = choice.ids;
  const setChosen = (ids: Set<string>): void => setChoice({ scope, ids });
  const statusNames = { unhealthy: t('Unhealthy'), offline: t('Offline'), healthy: t('Healthy') };
  const page = Math.max(1, Math.min(Number(filter('page')) || 1, Math.ceil(matching.length / PAGE_SIZE)));
  const shown = matching.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE);
  const search = (text: string): void => {
    setTyped(text);
    if (filter('page')) setFilters({ page: '' });
  };
  const weights = all.filter(receivesTraffic).reduce((sum, one) => sum + one.weight, 0);
  /** Callers choose by weight. */
  const share = (one: Instance): string =>
    `${receivesTraffic(one) ? Math.round((one.weight / weights) * 100) || '< 1' : 0} %`;
  const id = (one: Instance): string => idOf(service, one);
  // Stored as IDs, because the list is refetched while the dialog is open.
  const taken = new Set(taking?.map(id));
  const staying = all.filter(one => receivesTraffic(one) && !taken.has(id(one))).length;
  const isIdle = !all.some(one => taken.has(id(one)) && receivesTraffic(one));
  const alreadyOffline = all.filter(one => taken.has(id(one)) && !one.enabled).length;
  const selected = matching.filter(one => chosen.has(id(one)));
  const bringSelectedOnline = async (): Promise<void> => {
    await setInstancesEnabled(
      selected.map(one => ({ ...one, ...service })),
      true,
    );
    setChosen(new Set());
    await refresh();
  };
  const toggle = (one: Instance): void => {
    const now = new Set(chosen);
    if (!now.delete(id(one))) now.add(id(one));
    setChosen(now);
  };
  return (
    <>
      <div className="bar row" role="search">
        <div className="search">
          <input
            type="search"
            value={typed}
            aria-label={t('Filter instances')}
            placeholder={t('Address or metadata, such as version=2.8.1')}
            size={sizeOf(t('Address or metadata, such as version=2.8.1'))}
            onChange={event => search(event.target.value)}
          />
        </div>
        <StatusFilter
          choices={STATUSES.map(status => ({ status, name: statusNames[status], count: withStatus(status).length }))}
        />
        {canWrite && matching.length > 1 && (
          <button type="button" className="button" onClick={() => setChosen(new Set(matching.map(id)))}>
            {t('Select all {{count}} matches', { count: matching.length })}
          </button>
        )}
      </div>
      <table>
        <caption className="hidden">{t('Instances by cluster')}</caption>
        <Columns
          names={[
            [t('Select'), 'hidden'],
            t('Address'),
            t('Status'),
            [t('Weight'), 'n no-phone'],
            [t('Traffic'), 'n no-phone wide-only'],
            [t('Metadata'), 'no-phone'],
            [t('Action'), 'hidden'],
          ]}
        />
        {groupsOf(shown).map((rows, at) => {
          const { site, clusterName: cluster } = rows[0]!;
          const place = placeOf(rows[0]!);
          const own = found.filter(one => placeOf(one) === place);
          const some = own.filter(receivesTraffic).length;
          const out = own.filter(one => !one.enabled).length;
          const summary = t('{{some}} of {{all}} receive traffic', { some, all: own.length });
          return (
            <tbody key={`${at} ${place}`}>
              <tr className="group">
                <th colSpan={7} scope="rowgroup">
                  <b>{cluster}</b> {site && <>{t('registered at {{site}}', { site })} </>}
                  <HealthBar fine={some} bad={own.length - some - out} out={out} label={summary} /> {summary}
                </th>
              </tr>
              {rows.map(one => (
                <tr key={id(one)}>
                  <td style={{ width: 1 }}>
                    {canWrite && (
                      <input
                        type="checkbox"
                        checked={chosen.has(id(one))}
                        onChange={() => toggle(one)}
                        aria-label={t('Select {{name}}', { name: withPort(one) })}
                      />
                    )}
                  </td>
                  <th scope="row" className="mono">
                    <Link to={`/machines?address=${encodeURIComponent(one.ip)}`}>
                      <BreakableText text={withPort(one)} />
                    </Link>
                  </th>
                  <td>
                    <InstanceStatus one={one} />
                  </td>
                  <td className="n no-phone">{one.weight}</td>
                  <td className="n no-phone wide-only second">{share(one)}</td>
                  <td className="no-phone second mono">
                    {Object.entries(one.metadata).map(([name, value]) => (
                      <span key={name} className="pair">
                        <BreakableText text={name} dots />=<MaskedValue name={name} value={value} />
                      </span>
                    ))}
                  </td>
                  <td className="n nowrap wraps">
                    {canWrite && (
                      <>
                        <button type="button" className="button" onClick={() => setEdited(one)}>
                          {t('Edit…')}
                        </button>{' '}
                        <button
                          type="button"
                          className="button"
                          onClick={() =>
                            one.enabled
                              ? setTaking([one])
                              : void attempt(() => setInstancesEnabled([{ ...one, ...service }], true).then(refresh))
                          }
                        >
                          {one.enabled ? t('Take offline…') : t('Bring online')}
                        </button>{' '}
                        {!one.ephemeral && (
                          <PersistentInstanceMenu onSelect={action => setManaged({ instance: one, action })} />
                        )}
                      </>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          );
        })}
      </table>
      {matching.length === 0 && <Empty title={t('No matching instances')} />}
      <div className="feet">
        <Pager total={matching.length} size={PAGE_SIZE} what={t('{{count}} instances', { count: matching.length })} />
        {selected.length > 0 && (
          <div className="foot on">
            <strong>{t('{{count}} selected', { count: selected.length })}</strong>
            <button type="button" className="button plain" onClick={() => setChosen(new Set())}>
              {t('Clear')}
            </button>
            <span className="grow" />
            <button type="button" className="button" onClick={() => void attempt(bringSelectedOnline)}>
              {t('Bring online')}
            </button>
            <button type="button" className="button danger" onClick={() => setTaking(selected)}>
              {t('Take offline…')}
            </button>
          </div>
        )}
      </div>
      {edited && (
        <EditInstance
          service={service}
          instance={edited}
          now={all.find(one => id(one) === id(edited)) ?? edited}
          onClose={() => setEdited(null)}
        />
      )}
      {managed && (
        <PersistentInstanceDialog
          {...managed}
          service={service}
          isLast={!all.some(one => receivesTraffic(one) && id(one) !== id(managed.instance))}
          onClose={() => setManaged(null)}
        />
      )}
      {taking && (
        <FormDialog
          title={t('Take {{count}} instances offline?', { count: taking.length })}
          action={t('Take offline')}
          danger
          onClose={() => setTaking(null)}
          onDo={async form => {
            const openEnded = await setInstancesEnabled(
              taking.map(one => ({ ...one, ...service })),
              false,
              secondsOf(form),
            );
            if (openEnded.length > 0)
              notify({
                text: t('Already offline without a time limit, and left unchanged: {{addresses}}', {
                  addresses: summarizeAddresses(openEnded),
                }),
              });
            setChosen(new Set());
            await refresh();
          }}
        >
          <WriteTarget />
          <p>
            <code>{summarizeAddresses(taking.map(one => withPort(one)))}</code>
          </p>
          <OfflineDurationField />
          {alreadyOffline > 0 && (
            <p className="warn">
              {t(
                'Already offline: {{number}}. The duration replaces an existing time limit, but never shortens an open-ended maintenance.',
                { number: alreadyOffline },
              )}
            </p>
          )}
          {isIdle ? (
            <p>{t('These instances currently receive no traffic.', { count: taking.length })}</p>
          ) : (
            <>
              <p>
                {staying === 0 ? (
                  <strong className="bad">
                    {t('No instances will remain. Callers of this service will get an empty list.')}
                  </strong>
                ) : (
                  t(
                    '{{count}} other instances will receive the traffic. Offline instances stay registered, and you can bring them online again.',
                    { count: staying },
                  )
                )}
              </p>
              <AffectedCallers service={service} isCutOff={staying === 0} />
            </>
          )}
        </FormDialog>
      )}
    </>
  );
}

/** `now`: the instance as it is when the dialog is sent. */
function EditInstance({
  service,
  instance,
  now,
  onClose,
}: {
  service: ServiceName;
  instance: Instance;
  now: Instance;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const reportRegisteredKeys = async (deleted: string[]): Promise<void> => {
    const { pageItems } = await fetchInstances(service);
    const saved = pageItems.find(one => idOf(service, one) === idOf(service, instance));
    const names = deleted.filter(name => saved && Object.hasOwn(saved.metadata, name));
    if (names.length === 0) return;
    const warning = t('Not removed, because the instance has registered it: {{names}}', { names: joinList(names) });
    notify({ text: t('Saved.'), warnings: [warning] });
  };
  return (
    <FormDialog
      title={withPort(instance)}
      action={t('Save')}
      onClose={onClose}
      onDo={async form => {
        const weight = Number(form.get('weight'));
        const metadata = metadataOf(form, instance.metadata, now.metadata);
        await overrideInstance(service, now, { weight: weight === instance.weight ? undefined : weight, metadata });
        const deleted = Object.keys(now.metadata).filter(name => !Object.hasOwn(metadata, name));
        if (deleted.length > 0) await reportRegisteredKeys(deleted);
        await refresh();
      }}
    >
      <WriteTarget />
      <Field name={t('Weight')} help={t('Relative share of traffic. 0 means no traffic.')}>
        <input name="weight" type="number" min={0} max={10000} step="any" defaultValue={instance.weight} required />
      </Field>
      <MetadataField metadata={instance.metadata} />
      <p className="help">
        {t(
          'Metadata registered by the instance can be overridden but not removed. Deleting a line restores the registered value.',
        )}
      </p>
    </FormDialog>
  );
}

function NoInstances({ service }: { service: ServiceName }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const rights = useRights();
  const inherited = useInheritedService(service);
  if (!inherited) return <Empty title={t('No instances')} about={t('Callers of this service get an empty list.')} />;

  const { source, groupName, name, healthy, instances } = inherited;
  return (
    <Empty
      title={t('Inherited from {{source}}', { source: placeOf(source) })}
      about={t(
        '{{healthy}} of {{all}} instances are available there. An instance in this namespace would replace them.',
        {
          healthy,
          all: instances,
        },
      )}
    >
      {rights.one('r', 'naming', source, groupName, name) && (
        <Link className="button" to={servicePath(source, groupName, name)}>
          {t('Open in {{id}}', { id: placeOf(source) })}
        </Link>
      )}
    </Empty>
  );
}

function Subscribers({ service }: { service: ServiceName }) {
  const { t } = useTranslation();
  const [filter] = useFilters();
  const pageNo = filter('page') || 1;
  const query = useQuery({
    queryKey: ['subscribers', service, pageNo],
    queryFn: () =>
      get('v3/console/ns/service/subscribers', {
        ...service,
        pageNo,
        pageSize: 100,
      }),
    refetchInterval: 10_000,
  });
  return (
    <Loaded
      query={query}
      empty={found =>
        found.totalCount === 0 && (
          <Empty
            title={t('No subscribers')}
            about={t('Clients that query the service without subscribing are not listed.')}
          />
        )
      }
    >
      {found => (
        <>
          <table>
            <Columns names={[t('Client'), t('Application'), ['SDK', 'no-phone']]} />
            <tbody>
              {found.pageItems.map(one => (
                <tr key={`${one.namespaceId} ${withPort(one)}`}>
                  <th scope="row" className="mono">
                    <BreakableText text={withPort(one)} />
                    {one.namespaceId && one.namespaceId !== service.namespaceId && (
                      <span className="under">
                        <NamespaceName id={one.namespaceId} />
                      </span>
                    )}
                  </th>
                  <td>{one.appName === 'unknown' ? '–' : one.appName || '–'}</td>
                  <td className="no-phone second">{one.agent}</td>
                </tr>
              ))}
            </tbody>
          </table>
          <Pager total={found.totalCount} size={100} what={t('{{count}} subscribers', { count: found.totalCount })} />
        </>
      )}
    </Loaded>
  );
}
