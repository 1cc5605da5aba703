// The first page: what needs somebody now, the worst first; then what has changed last.

import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type AuditRow, type ConfigHit, type Member, type Page, Refusal, type ServiceHit, get } from '../api';
import { ACTIVITY } from '../lib/happened';
import { configPath, servicePath } from '../lib/paths';
import { inList, punct } from '../lib/punctuation';
import { useRights, useSession } from '../session';
import { Acts } from '../ui/acts';
import { Empty, Loaded, Missing } from '../ui/loaded';
import { NamespaceName } from '../ui/namespace';
import { Head, Time } from '../ui/parts';
import { Notices, useMembers } from './cluster';
import { JustBefore } from './overview/before';
import { Connect, useIsUnused } from './overview/connect';
import { Hour } from './overview/hour';
import { type Found, LostServices } from './overview/lost';
import { FailingWebhooks, WaitingProposals } from './overview/notices';
import { TakenOut } from './overview/out';
import { isFailing, useHooks } from './webhooks/hooks';

/** Code of Nacos for a node that cannot do its work. */
const NOT_READY = 30000;

/** Asked by everybody: the state of the nodes is for administrators only. */
function useReadiness() {
  const { isSuccess, error } = useQuery({
    queryKey: ['readiness'],
    queryFn: () => get<string>('v3/console/health/readiness', { probe: 'health' }),
    refetchInterval: 5_000,
    retry: false,
  });
  const refusal = error instanceof Refusal && error.code === NOT_READY ? error : null;
  return { isReady: isSuccess, reason: refusal?.message ?? '', lacksLeader: !!refusal?.said.startsWith('no leader') };
}

/** So many services are asked for; those with problems come first. */
const TROUBLED_MAX = 20;

/** Somebody has taken all instances out, so nothing has failed. */
const isOut = (one: ServiceHit): boolean => one.instances > 0 && one.out === one.instances;

const isDown = (one: ServiceHit): boolean => one.healthy === 0 && one.instances > 0 && !isOut(one);

/** What is said first about the services: the worst of them. */
function useWorst({ pageItems = [], troubled = 0, lost = [], lostCount = lost.length }: Partial<Found>): string {
  const { t } = useTranslation();
  const down = pageItems.filter(isDown);
  const out = pageItems.filter(isOut);
  const failing = troubled - out.length;
  const first = pageItems.find(one => !isOut(one));
  if (down.length === 1) return t('{{name}} has no healthy instances', { name: down[0]!.name });
  if (down.length === TROUBLED_MAX) return t('{{count}} or more services have no healthy instances', { count: down.length });
  if (down.length > 1) return t('{{count}} services have no healthy instances', { count: down.length });
  if (lostCount === 1) return t('{{name}} lost all instances', { name: lost[0]!.name });
  if (lostCount > 1) return t('{{count}} services lost all instances', { count: lostCount });
  if (failing === 1 && first) return t('{{name}} has unhealthy instances', { name: first.name });
  if (failing > 1) return t('{{count}} services have unhealthy instances', { count: failing });
  if (out.length > 1) return t('All instances of {{count}} services are offline', { count: out.length });
  return out.length === 1 ? t('All instances of {{name}} are offline', { name: out[0]!.name }) : '';
}

export function Overview() {
  const { t } = useTranslation();
  const session = useSession();
  const rights = useRights();
  const [seesServices, seesConfigs] = [rights.any('r', 'naming'), rights.any('r', 'config')];
  const services = useQuery({
    queryKey: ['services', 'troubled'],
    enabled: seesServices,
    queryFn: () => get<Found>('v3/console/rnacos/services', { withInstances: true, pageNo: 1, pageSize: TROUBLED_MAX }),
    refetchInterval: 10_000,
    retry: false,
  });
  const configs = useQuery({
    queryKey: ['configs', 'newest'],
    enabled: seesConfigs,
    queryFn: () => get<Page<ConfigHit>>('v3/console/rnacos/configs', { order: 'changed', withoutAi: true, pageNo: 1, pageSize: 10 }),
    refetchInterval: 60_000,
    retry: false,
  });
  const hooks = useHooks(30_000, session.isAdministrator);
  const { isReady, reason, lacksLeader } = useReadiness();
  const found: Partial<Found> = services.data ?? {};
  const troubled = found.pageItems?.slice(0, found.troubled ?? 0) ?? [];
  const { lost = [], lostCount = lost.length, out = 0 } = found;
  const worst = useWorst(found);
  const isEmpty = services.data?.totalCount === 0 && configs.data?.totalCount === 0 && lost.length === 0;
  const [isUnused, hideConnect] = useIsUnused(services.data && services.data.totalCount + lostCount, configs.data?.pageItems);
  const members = useMembers(session.isAdministrator);
  const isFine = (services.data || !seesServices) && isReady && !members.data?.some(one => !one.isReachable || one.space !== 'ample' || isStale(one));
  // Only administrators know more than the state of the services.
  const isRestWell = session.loginsRequired && !hooks.data?.some(isFailing) && members.data;
  const fine = !isFine ? t('Overview') : isRestWell ? t('All systems healthy') : isEmpty || !seesServices ? t('Overview') : t('All services are healthy');
  const title = lacksLeader ? t('No leader: writes are rejected') : reason ? t('Node {{node}} is not ready', { node: session.node }) : worst || fine;
  const counts = [
    services.data && t('{{count}} services', { count: services.data.totalCount }),
    configs.data && t('{{count}} configs', { count: configs.data.totalCount }),
  ].filter(Boolean);
  const only = found.troubled === 1 && lostCount === 0 ? troubled[0] : undefined;
  const place = only && (
    <>
      <NamespaceName id={only.namespaceId} />{punct(', ')}{only.groupName}
    </>
  );
  const totals = session.permissions && counts.length > 0 ? t('Visible to you: {{counts}}', { counts: counts.join(punct(', ')) }) : counts.join(punct(', '));
  const about = lacksLeader ? t('A majority of the nodes must be reachable. Start the nodes that are down.') : reason || place || totals;
  if (!seesServices && !seesConfigs && !rights.any('r', 'ai')) return <NoRights />;
  return (
    <>
      <Head title={title} about={about}>
        {troubled.length > 0 && !reason && (
          <Link className="button main" to={only ? servicePath(only.namespaceId, only.groupName, only.name) : '/services?state=troubled'}>
            {only ? t('Open service') : t('Open services')}
          </Link>
        )}
      </Head>
      {session.isAdministrator && <FailingNodes />}
      <LostServices lost={lost} count={lostCount} />
      {!only && <Troubled services={troubled} />}
      <JustBefore failing={only} lost={lost} />
      <Missing query={services}>{t('Service status is unavailable.')}</Missing>
      {session.isAdministrator && (
        <>
          <FailingWebhooks query={hooks} />
          <NoticesOfNodes />
          {!session.loginsRequired && <Open />}
        </>
      )}
      <WaitingProposals />
      {out > 0 && <TakenOut count={out} />}
      <Shortcuts />
      {isUnused && <Connect isEmpty={isEmpty} onHide={hideConnect} />}
      {!(isEmpty && isUnused) && (
        <>
          {session.isAdministrator && <Hour />}
          <Recent configs={seesConfigs ? configs : undefined} />
        </>
      )}
    </>
  );
}

/** Pages for upkeep, which the menu has only as tabs. */
function Shortcuts() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  if (!useRights().any('r', 'naming')) return null;
  return (
    <nav className="bar row shortcuts" aria-label={t('Go to')}>
      <span className="quiet">{t('Go to')}</span>
      <Link to="/machines">{t('Machines')}</Link>
      {isAdministrator && (
        <>
          <Link to="/clients">{t('Clients')}</Link>
          <Link to="/backups">{t('Backups')}</Link>
        </>
      )}
    </nav>
  );
}

/** Whoever reaches the ports may do everything. */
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
      <Head title={t('Overview')} />
      <Empty title={t('You have no permissions yet')} about={t('An administrator can grant you permission under Access.')} />
    </>
  );
}

function Troubled({ services }: { services: ServiceHit[] }) {
  const { t } = useTranslation();
  if (services.length === 0) return null;
  return (
    <ul className="names">
      {services.map(one => (
        <li key={`${one.namespaceId}/${one.groupName}/${one.name}`}>
          <span className="grow">
            <Link to={servicePath(one.namespaceId, one.groupName, one.name)}>{one.name}</Link>
            <span className="under">
              <NamespaceName id={one.namespaceId} />{punct(', ')}{one.groupName}{punct(', ')}{t('{{healthy}} of {{all}} instances available', { healthy: one.healthy, all: one.instances })}
            </span>
          </span>
        </li>
      ))}
    </ul>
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
          <Link to="/configs">{t('All configs')}</Link>
        </div>
      </div>
      <Loaded query={configs} empty={found => found.totalCount === 0 && <Empty title={t('No configs yet')} about={t('Create one, or import a zip file from Nacos.')} />}>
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
                      <NamespaceName id={hit.namespaceId} />{punct(', ')}{hit.groupName}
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

const NoticesOfNodes = () => <Notices members={useMembers().data ?? []} />;

const isStale = (member: Member) => member.replicaState === 'lagging' || member.replicaState === 'isolated';

function FailingNodes() {
  const { t } = useTranslation();
  const members = useMembers();
  const silent = members.data?.filter(one => !one.isReachable) ?? [];
  const full = members.data?.filter(one => one.isReachable && one.space !== 'ample') ?? [];
  const stale = members.data?.filter(isStale) ?? [];
  if (members.error) return <Missing query={members}>{t('Node status is unavailable.')}</Missing>;
  if (silent.length === 0 && full.length === 0 && stale.length === 0) return null;
  return (
    <div className="note bad" role="alert">
      <p>
        {silent.length > 0 && <strong>{t('Nodes {{nodes}} are not responding.', { count: silent.length, nodes: inList(silent.map(one => one.id)) })} </strong>}
        {stale.length > 0 && <strong>{t('Nodes {{nodes}} may have stale data.', { count: stale.length, nodes: inList(stale.map(one => one.id)) })} </strong>}
        {full.length > 0 && <strong>{t('The disks of nodes {{nodes}} are almost full.', { count: full.length, nodes: inList(full.map(one => one.id)) })}</strong>}
      </p>
      <Link className="button" to="/cluster">
        {t('Open cluster')}
      </Link>
    </div>
  );
}

/** What people did last. Configs that came by an import of old data have no row there, so they are shown instead. */
function Recent({ configs }: { configs?: UseQueryResult<Page<ConfigHit>> }) {
  const { t } = useTranslation();
  const query = useQuery({ queryKey: ['activity', 'newest'], queryFn: () => get<{ items: AuditRow[] }>(ACTIVITY, { pageSize: 10 }), refetchInterval: 10_000, retry: false });
  if (query.data?.items.length === 0) return configs && <Newest configs={configs} />;
  return (
    <>
      <div className="section">
        <h2>{t('Recent activity')}</h2>
        <div className="row">
          <Link to="/activity">{t('All activity')}</Link>
        </div>
      </div>
      <Loaded query={query}>{found => <Acts rows={found.items} caption={t('Recent activity')} />}</Loaded>
    </>
  );
}
