// Lost services outside the overview. The registry may forget them after a minute, so lists and pages have to name them.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { Lost } from '../../api/serviceTypes';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import { punct } from '../../lib/common/punctuation';
import { Missing } from '../../ui/queryStates';
import { Time } from '../../ui/timestamp';
import { EmptiedFacts, LastInstance, LostLine, emptiedOf, idOf } from '../overview/lostServices';
import { FailureCause } from './failureCause';

/** A notice above the service list. `unnamed`: the number of lost services that the server did not list. */
export function LostList({ lost, unnamed }: { lost: Lost[]; unnamed: number }) {
  const { t } = useTranslation();
  if (lost.length === 0 && unnamed === 0) return null;
  return (
    <div className={lost.length > 0 ? 'note bad' : 'note'} role="status">
      <div>
        {lost.map(one => (
          <LostLine key={idOf(one)} one={one} />
        ))}
        {unnamed > 0 && <p>{t('More services that lost all instances: {{count}}', { count: unnamed })}</p>}
      </div>
    </div>
  );
}

/** On the page of a service without online instances: when it has lost the last one, and what was changed just before. */
export function WhenLost({ service, hasOfflineInstances }: { service: ServiceName; hasOfflineInstances: boolean }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['losses'],
    queryFn: () => get('v3/console/rnacos/services/lost', { fromMs: 0 }),
    refetchInterval: 10_000,
    retry: false,
  });
  const isThis = (one: Lost): boolean =>
    one.namespaceId === service.namespaceId && one.groupName === service.groupName && one.name === service.serviceName;
  const last = query.data?.find(isThis);
  const recent = useQuery({
    queryKey: ['services', 'emptied', service],
    queryFn: () =>
      get('v3/console/rnacos/services', {
        namespaceId: service.namespaceId,
        name: service.serviceName,
        pageNo: 1,
        pageSize: 1,
      }),
    refetchInterval: 10_000,
    retry: false,
  });
  const emptied = emptiedOf(recent.data).find(isThis);
  if (emptied) {
    return (
      <>
        <div className={emptied.isDeregistered ? 'note warn' : 'note bad'} role="status">
          <p>
            <strong>{hasOfflineInstances ? t('No online instances since') : t('No instances since')}</strong>{' '}
            <EmptiedFacts one={emptied} />
          </p>
        </div>
        <FailureCause service={service} sinceMs={emptied.atMs} read={emptied.configs} />
      </>
    );
  }
  if (!last || last.endMs)
    return <Missing query={query}>{t('Could not check whether this service lost its instances.')}</Missing>;
  return (
    <>
      <div className="note bad" role="status">
        <p>
          <strong>
            {hasOfflineInstances ? t('Lost all online instances') : t('Lost all instances')}
            {punct(', ')}
            <Time ms={last.atMs} />
            {punct('.')}
          </strong>{' '}
          {t('The last instance was not deregistered. The application crashed or cannot reach the cluster.')}{' '}
          <LastInstance of={last} />
        </p>
      </div>
      <FailureCause service={service} sinceMs={last.atMs} read={last.configs} />
    </>
  );
}
