// Services that have lost their last instance. It was not deregistered, so the application has crashed or cannot reach the cluster.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get, remove } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { Lost, ServiceHit } from '../../api/serviceTypes';
import { configPath, servicePath } from '../../lib/navigation/paths';
import { punct } from '../../lib/common/punctuation';
import { Listed } from '../../ui/auditCells';
import { NamespaceName } from '../../ui/namespaceLabels';
import { Time } from '../../ui/timestamp';

/** Services, those with problems first, and what concerns all that were found. */
export type Found = Schemas['ServiceSearch'];

/** Whether callers get no instance because of a failure, and not because an operator took all offline. */
export const isDown = (service: ServiceHit): boolean => service.healthy === 0 && service.out < service.instances;

/** A service that has recently become empty, but is not lost. */
export type Emptied = Lost & { isDeregistered: boolean };

export const emptiedOf = ({ disconnected = [], deregistered = [] }: Partial<Found> = {}): Emptied[] => [
  ...disconnected.map(one => ({ ...one, isDeregistered: false })),
  ...deregistered.map(one => ({ ...one, isDeregistered: true })),
];

/**
 * A service that has lost its last online instance is also listed for its offline instances. Removes that second entry,
 * which would describe the outage as maintenance. `withOfflineInstances` has the IDs of such services.
 */
export function withoutDuplicates(found: Found): Found & { withOfflineInstances: Set<string> } {
  const lost = new Set(found.lost?.map(idOf));
  const reported = new Set([...lost, ...emptiedOf(found).map(idOf)]);
  const duplicates = found.pageItems
    .slice(0, found.troubled)
    .map(idOf)
    .filter(id => reported.has(id));
  return {
    ...found,
    pageItems: found.pageItems.filter(one => !duplicates.includes(idOf(one))),
    troubled: found.troubled - duplicates.length,
    totalCount: found.totalCount - duplicates.filter(id => lost.has(id)).length,
    withOfflineInstances: new Set(duplicates),
  };
}

/** The number of services whose last online instance has disappeared without deregistering. */
export const outageCount = ({ lostCount = 0, disconnected = [] }: Found): number => lostCount + disconnected.length;

export function EmptiedFacts({ one }: { one: Emptied }) {
  const { t } = useTranslation();
  return (
    <>
      <Time ms={one.atMs} isExact />
      {punct(', ')}
      <NamespaceName id={one.namespaceId} />
      {punct(', ')}
      {one.groupName}
      {punct('. ')}
      {one.isDeregistered
        ? t('The last instance, {{address}}, was deregistered.', { address: one.lastAddress })
        : t('The last instance, {{address}}, disappeared without deregistering. It may still reconnect.', {
            address: one.lastAddress,
          })}
    </>
  );
}

export const idOf = ({ namespaceId, groupName, name }: Lost | ServiceHit): string =>
  `${namespaceId}/${groupName}/${name}`;

export const dismiss = ({ namespaceId, groupName, name }: Lost): Promise<unknown> =>
  remove('v3/console/rnacos/services/lost', { namespaceId, groupName, serviceName: name });

/** The server lists them in batches. */
export async function dismissAll(): Promise<void> {
  for (;;) {
    const { lost = [] } = await get('v3/console/rnacos/services', {
      withInstances: true,
      uncreated: true,
      pageNo: 1,
      pageSize: 1,
    });
    if (lost.length === 0) return;
    await Promise.all(lost.map(dismiss));
  }
}

export function LostLine({ one }: { one: Lost }) {
  const { t } = useTranslation();
  return (
    <p>
      <strong>
        <Service one={one} /> {t('lost all instances:')}
      </strong>{' '}
      <LostFacts one={one} />
    </p>
  );
}

const Service = ({ one }: { one: Lost }) => (
  <Link to={servicePath(one.namespaceId, one.groupName, one.name)}>{one.name}</Link>
);

export function LostFacts({ one }: { one: Lost }) {
  const { t } = useTranslation();
  return (
    <>
      <Time ms={one.atMs} isExact />
      {punct(', ')}
      <NamespaceName id={one.namespaceId} />
      {punct(', ')}
      {one.groupName}
      {punct('. ')}
      {one.subscribers > 0 && t('It had {{count}} subscribers at the time.', { count: one.subscribers })}{' '}
      <LastInstance of={one} />
    </>
  );
}

/** Maximum number of configs that are named. */
const READ_MAX = 5;

/** The recorded details of a lost service's last instance. */
export function LastInstance({ of: { lastAddress, configs = [] } }: { of: Lost }) {
  const { t } = useTranslation();
  const links = configs.slice(0, READ_MAX).map(one => (
    <Link key={configPath(one)} className="in-text" to={configPath(one)}>
      {one.dataId}
    </Link>
  ));
  return (
    <>
      {lastAddress && t('Its last instance was {{address}}.', { address: lastAddress })}{' '}
      {links.length > 0 && (
        <>
          {t('Configs it used:')} <Listed parts={links} />{' '}
          {configs.length > READ_MAX && t('and {{count}} more', { count: configs.length - READ_MAX })}
        </>
      )}
    </>
  );
}
