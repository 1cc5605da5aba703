// The first page: the state of each part, what needs attention, the load, and recent changes.

import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import { Suspense } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, Navigate } from 'react-router';
import type { ConfigHit } from '../api/configTypes';
import { type Page, ApiError, get } from '../api/requests';
import { useBackups } from '../lib/cluster/backupStatus';
import { ACTIVITY } from '../lib/audit/activityEvents';
import { lazyComponent } from '../lib/browser/lazyImport';
import { hasProblem } from '../lib/cluster/nodeHealth';
import { needsAttention } from '../lib/migration/liveSync';
import { configPath } from '../lib/navigation/paths';
import { punct } from '../lib/common/punctuation';
import { useRights, useSession } from '../session';
import { AuditRows } from '../ui/auditRows';
import { ListLink } from '../ui/listLink';
import { Empty, Loaded, Missing } from '../ui/queryStates';
import { NamespaceName } from '../ui/namespaceLabels';
import { PageHeader } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';
import { Notices, useMembers } from './cluster/memberQueryAndNotices';
import { useFollow } from './liveSync/statusQuery';
import { LastHourChart } from './overview/lastHourChart';
import { type Found, emptiedOf, withoutDuplicates } from './overview/lostServices';
import { NodeProblems } from './overview/nodeProblems';
import { FailedBackup, FailingWebhooks, RunningGrayReleases, WaitingProposals } from './overview/notices';
import { OfflineInstances } from './overview/offlineInstances';
import { EmptiedServices, LostServices, UnhealthyServices } from './overview/serviceProblems';
import { SyncProblem } from './overview/syncProblem';
import { ClientsTile, ConfigsTile, InstancesTile, NodesTile, ServicesTile } from './overview/tiles';
import { useIsUnused } from './overview/unusedServer';
import { isFailing, useHooks } from './webhooks/queries';

const FirstConnection = lazyComponent(() => import('./overview/firstConnection'), 'FirstConnection');

/** Code of Nacos for a node that cannot do its work. */
const NOT_READY = 30000;

/** Any user may ask this; the state of the nodes is for administrators only. */
function useReadiness() {
  const { isSuccess, error } = useQuery({
    queryKey: ['readiness'],
    queryFn: () => get('v3/console/health/readiness', { probe: 'health' }),
    refetchInterval: 5_000,
    retry: false,
  });
  const refusal = error instanceof ApiError && error.code === NOT_READY ? error : null;
  return { isReady: isSuccess, reason: refusal?.message ?? '', lacksLeader: refusal?.reason === 'no-leader' };
}

/** Services with problems come first, and only the first few get a card. */
const TROUBLED_MAX = 20;

export function Overview() {
  const { t } = useTranslation();
  const session = useSession();
  const rights = useRights();
  const [seesServices, seesConfigs] = [rights.any('r', 'naming'), rights.any('r', 'config')];
  const services = useQuery({
    queryKey: ['services', 'troubled'],
    enabled: seesServices,
    queryFn: () =>
      get('v3/console/rnacos/services', {
        withInstances: true,
        uncreated: true,
        pageNo: 1,
        pageSize: TROUBLED_MAX,
      }),
    select: withoutDuplicates,
    refetchInterval: 10_000,
    retry: false,
  });
  const configs = useQuery({
    queryKey: ['configs', 'newest'],
    enabled: seesConfigs,
    queryFn: () =>
      get('v3/console/rnacos/configs', {
        order: 'changed',
        withoutAi: true,
        uncreated: true,
        pageNo: 1,
        pageSize: 10,
      }),
    refetchInterval: 60_000,
    retry: false,
  });
  const hooks = useHooks(30_000, session.isAdministrator);
  const { isReady, reason, lacksLeader } = useReadiness();
  const found: Partial<Found> = services.data ?? {};
  const { lost = [], lostCount = lost.length, troubled: troubledCount = 0, out = 0 } = found;
  const troubled = found.pageItems?.slice(0, troubledCount) ?? [];
  const emptied = emptiedOf(found);
  const withOfflineInstances = services.data?.withOfflineInstances;
  const isEmpty = services.data?.totalCount === 0 && configs.data?.totalCount === 0 && lost.length === 0;
  const [isUnused, hideConnect] = useIsUnused(
    services.data && services.data.totalCount + lostCount,
    configs.data?.pageItems,
  );
  const members = useMembers(session.isAdministrator);
  const nodes = (!members.error && members.data) || [];
  const backupFailure = useBackups(session.isAdministrator).data?.last.failure;
  const sync = useFollow(session.isAdministrator, 10_000);
  const syncProblem = sync.data && needsAttention(sync.data) ? sync.data : undefined;
  const problems =
    nodes.filter(hasProblem).length +
    lostCount +
    troubledCount +
    emptied.length +
    (backupFailure ? 1 : 0) +
    (syncProblem ? 1 : 0);
  const isKnown = (services.data || !seesServices) && isReady && !members.error;
  // Only administrators know more than the state of the services.
  const isRestHealthy =
    session.loginsRequired &&
    !hooks.data?.some(isFailing) &&
    members.data?.every(member => member.notices.length === 0);
  const headline = (): string => {
    if (lacksLeader) return t('No leader: writes are rejected');
    if (reason) return t('Node {{node}} is not ready', { node: session.node });
    if (problems > 0) return t('{{count}} problems need attention', { count: problems });
    if (!isKnown) return t('Overview');
    if (isEmpty) return t('Welcome to rnacos');
    if (isRestHealthy) return t('No problems reported');
    return seesServices ? t('No service problems reported') : t('Overview');
  };
  // After a failed request, a tile must not show its last state as current.
  const knownMembers = members.error ? undefined : members.data;
  const knownServices = services.error ? undefined : services.data;
  const scope = session.permissions
    ? t('Everything that is visible to you, in all namespaces.')
    : t('The whole cluster, in all namespaces.');
  const about = lacksLeader
    ? t('A majority of the nodes must be reachable. Start the nodes that are down.')
    : reason || scope;
  if (!seesServices && !seesConfigs && !rights.any('r', 'ai'))
    return rights.listsSecrets() ? <Navigate to="/secrets" replace /> : <NoRights />;
  return (
    <>
      <PageHeader title={headline()} about={about} />
      <ul className="tiles" aria-label={t('Status')}>
        {session.isAdministrator && <NodesTile members={knownMembers} />}
        {seesServices && <ServicesTile found={knownServices} />}
        {seesServices && <InstancesTile found={knownServices} />}
        {seesConfigs && <ConfigsTile found={configs.error ? undefined : configs.data} lacksLeader={lacksLeader} />}
        {session.isAdministrator && <ClientsTile members={knownMembers} />}
      </ul>
      <section className="attention">
        <div className="section">
          <h2>{t('Needs attention')}</h2>
        </div>
        <div className="problems" aria-live="polite">
          <NodeProblems members={nodes} />
          <LostServices lost={lost} count={lostCount} withOfflineInstances={withOfflineInstances} />
          <UnhealthyServices services={troubled} count={troubledCount} />
          <EmptiedServices services={emptied} withOfflineInstances={withOfflineInstances} />
          {syncProblem && <SyncProblem status={syncProblem} />}
          {session.isAdministrator && <Missing query={members}>{t('Node status is unavailable.')}</Missing>}
          <Missing query={services}>{t('Service status is unavailable.')}</Missing>
          {session.isAdministrator && (
            <>
              {backupFailure && <FailedBackup reason={backupFailure} />}
              <FailingWebhooks query={hooks} />
              <Notices members={nodes} />
              {!session.loginsRequired && <Open />}
            </>
          )}
          <WaitingProposals />
          {seesConfigs && <RunningGrayReleases />}
          {out > 0 && <OfflineInstances count={out} />}
        </div>
      </section>
      {isUnused && (
        <Suspense>
          <FirstConnection config={configs.data?.pageItems[0]} isEmpty={isEmpty} onHide={hideConnect} />
        </Suspense>
      )}
      {session.isAdministrator && <LastHourChart />}
      {!(isEmpty && isUnused) && <Recent configs={seesConfigs ? configs : undefined} />}
    </>
  );
}

/** The warning that client authentication is disabled. */
function Open() {
  const { t } = useTranslation();
  return (
    <div className="note warn">
      <p>{t('Anyone who can reach this server can read and change configs without logging in.')}</p>
      <Link className="button" to="/access/refused">
        {t('Enable authentication…')}
      </Link>
    </div>
  );
}

function NoRights() {
  const { t } = useTranslation();
  return (
    <>
      <PageHeader title={t('Overview')} />
      <Empty
        title={t('You have no permissions yet')}
        about={t('An administrator can grant you permission under Access.')}
      />
    </>
  );
}

/** For configs whose changes have no rows in the audit log. */
function Newest({ configs }: { configs: UseQueryResult<Page<ConfigHit>> }) {
  const { t } = useTranslation();
  return (
    <>
      <div className="section">
        <h2>{t('Recent changes')}</h2>
        <div className="row">
          <ListLink to="/configs">{t('All configs')}</ListLink>
        </div>
      </div>
      <Loaded
        query={configs}
        empty={found =>
          found.totalCount === 0 && (
            <Empty title={t('No configs yet')} about={t('Create one, or import a zip file from Nacos.')} />
          )
        }
      >
        {found => (
          <table>
            <caption className="hidden">{t('Recently changed configs')}</caption>
            <tbody>
              {found.pageItems.map(hit => (
                <tr key={hit.id}>
                  <td className="moment">
                    <Time ms={hit.modifiedMs} />
                  </td>
                  <th scope="row">
                    <Link to={configPath(hit)}>{hit.dataId}</Link>
                    <span className="under">
                      <NamespaceName id={hit.namespaceId} />
                      {punct(', ')}
                      {hit.groupName}
                    </span>
                  </th>
                  <td className="second no-phone">{hit.user}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
    </>
  );
}

/** Recent changes. Imported configs have no audit rows, so the configs themselves are the fallback. */
function Recent({ configs }: { configs?: UseQueryResult<Page<ConfigHit>> }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['activity', 'newest'],
    queryFn: () => get(ACTIVITY, { pageSize: 10 }),
    refetchInterval: 10_000,
    retry: false,
  });
  if (query.data?.items.length === 0) return configs && <Newest configs={configs} />;
  return (
    <>
      <div className="section">
        <h2>{t('Recent activity')}</h2>
        <div className="row">
          <ListLink to="/activity">{t('All activity')}</ListLink>
        </div>
      </div>
      <Loaded query={query}>{found => <AuditRows rows={found.items} caption={t('Recent activity')} />}</Loaded>
    </>
  );
}
