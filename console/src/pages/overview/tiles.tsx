// One tile for each part of the system, with its size, its state and a link.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Member } from '../../api/clusterTypes';
import type { ConfigHit } from '../../api/configTypes';
import type { Page } from '../../api/requests';
import { formatTime, formatCount } from '../../lib/common/numberAndTimeFormat';
import { hasProblem, isFailed, toleratedFailures, votersOf } from '../../lib/cluster/nodeHealth';
import { Icon, type IconName } from '../../ui/icons';
import { type Found, emptiedOf, isDown, outageCount } from './lostServices';

interface Status {
  /** `bad` is an outage, and `warn` a part that is degraded but still works. */
  level: 'good' | 'warn' | 'bad' | 'none';
  text: string;
}

interface TileProps {
  name: string;
  icon: IconName;
  to: string;
  /** Undefined while it is unknown, as is `status`. */
  count: number | undefined;
  status: Status | undefined;
}

function Tile({ name, icon, to, count, status }: TileProps) {
  const { t } = useTranslation();
  return (
    <li>
      <Link to={to} className={`tile is-${status?.level ?? 'none'}`}>
        <span className="row second">
          <Icon name={icon} />
          {name}
        </span>
        <b>{count === undefined ? '–' : formatCount(count)}</b>
        <span className="tile-status">{status?.text ?? t('No data')}</span>
      </Link>
    </li>
  );
}

export function NodesTile({ members }: { members: Member[] | undefined }) {
  const { t } = useTranslation();
  const statusOf = (all: Member[]): Status => {
    const failed = all.filter(isFailed).length;
    const hasQuorum = toleratedFailures(votersOf(all)) >= 0;
    if (failed > 0) return { level: hasQuorum ? 'warn' : 'bad', text: t('{{number}} unavailable', { number: failed }) };
    const troubled = all.filter(hasProblem).length;
    if (troubled > 0) return { level: 'warn', text: t('{{number}} with problems', { number: troubled }) };
    return { level: 'good', text: t('All healthy') };
  };
  return (
    <Tile
      name={t('Nodes')}
      icon="machines"
      to="/cluster"
      count={members?.length}
      status={members && statusOf(members)}
    />
  );
}

export function ServicesTile({ found }: { found: Found | undefined }) {
  const { t } = useTranslation();
  const lost = found?.lostCount ?? 0;
  const troubled = lost + (found?.troubled ?? 0);
  const statusOf = (known: Found): Status => {
    const hasOutage = outageCount(known) > 0 || known.pageItems.some(isDown);
    if (troubled > 0)
      return { level: hasOutage ? 'bad' : 'warn', text: t('{{number}} with problems', { number: troubled }) };
    const emptied = emptiedOf(known).length;
    if (emptied > 0)
      return { level: hasOutage ? 'bad' : 'warn', text: t('{{number}} without instances', { number: emptied }) };
    return known.totalCount > 0
      ? { level: 'good', text: t('No failures reported') }
      : { level: 'none', text: t('None yet') };
  };
  return (
    <Tile
      name={t('Services')}
      icon="services"
      to={troubled > 0 ? '/services?state=troubled' : '/services'}
      count={found && found.totalCount + lost}
      status={found && statusOf(found)}
    />
  );
}

export function InstancesTile({ found }: { found: Found | undefined }) {
  const { t } = useTranslation();
  const unhealthy = found?.pageItems.reduce((sum, service) => sum + service.failing, 0) ?? 0;
  const statusOf = (known: Found): Status => {
    const { troubled, pageItems, out, instances } = known;
    const outages = outageCount(known);
    const level = outages > 0 || pageItems.some(isDown) ? 'bad' : 'warn';
    // Only the first services with problems are loaded.
    if (unhealthy > 0 && troubled > pageItems.length)
      return { level, text: t('At least {{number}} unhealthy', { number: unhealthy }) };
    if (unhealthy > 0) return { level, text: t('{{count}} unhealthy', { count: unhealthy }) };
    if (outages > 0) return { level, text: t('At least {{number}} lost', { number: outages }) };
    if (out > 0) return { level: 'warn', text: t('{{count}} offline', { count: out }) };
    return instances > 0 ? { level: 'good', text: t('No failures reported') } : { level: 'none', text: t('None yet') };
  };
  const status = found && statusOf(found);
  const otherPath = found?.out ? '/machines?state=out' : '/services';
  return (
    <Tile
      name={t('Instances')}
      icon="namespaces"
      to={unhealthy > 0 ? '/services?state=troubled' : otherPath}
      count={found?.instances}
      status={status}
    />
  );
}

export function ConfigsTile({ found, lacksLeader }: { found: Page<ConfigHit> | undefined; lacksLeader: boolean }) {
  const { t, i18n } = useTranslation();
  const statusOf = ({ pageItems: [newest] }: Page<ConfigHit>): Status =>
    newest
      ? { level: 'good', text: t('Last change {{time}}', { time: formatTime(newest.modifiedMs, i18n.language) }) }
      : { level: 'none', text: t('None yet') };
  const status: Status | undefined = lacksLeader
    ? { level: 'bad', text: t('Cannot be changed') }
    : found && statusOf(found);
  return <Tile name={t('Configs')} icon="configs" to="/configs" count={found?.totalCount} status={status} />;
}

export function ClientsTile({ members }: { members: Member[] | undefined }) {
  const { t } = useTranslation();
  const count = members?.reduce((sum, member) => sum + member.clients, 0);
  const statusOf = (all: Member[]): Status => {
    if (all.some(member => !member.isReachable)) return { level: 'warn', text: t('On reachable nodes') };
    return count
      ? { level: 'good', text: t('Connected over gRPC') }
      : { level: 'none', text: t('No gRPC connections') };
  };
  return <Tile name={t('Clients')} icon="clients" to="/clients" count={count} status={members && statusOf(members)} />;
}
