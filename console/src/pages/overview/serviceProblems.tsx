// One card for each service that has a problem: since when, and which config change may have caused it.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Lost, ServiceHit } from '../../api/serviceTypes';
import { useStatusDetails } from '../../lib/services/statusDetails';
import { servicePath } from '../../lib/navigation/paths';
import { punct } from '../../lib/common/punctuation';
import { useRefresh, useRights } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { NamespaceName } from '../../ui/namespaceLabels';
import { Time } from '../../ui/timestamp';
import { FailureCause } from '../service/failureCause';
import { type Emptied, EmptiedFacts, LostFacts, dismiss, dismissAll, idOf, isDown } from './lostServices';
import { Problem } from './problemCard';

/** Cards of each kind that are shown at first. Only these look for a cause, which takes several requests. */
const FEW = 4;

const nameOf = ({ namespaceId, groupName, name }: ServiceHit | Lost) => ({ namespaceId, groupName, serviceName: name });

function OpenService({ service }: { service: ServiceHit | Lost }) {
  const { t } = useTranslation();
  return (
    <Link className="button" to={servicePath(service.namespaceId, service.groupName, service.name)}>
      {t('Open service')}
    </Link>
  );
}

function Dismiss({ service }: { service: Lost }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  if (!useRights().one('w', 'naming', service.namespaceId, service.groupName, service.name)) return null;
  return (
    <button
      type="button"
      className="button"
      aria-label={t('Dismiss {{name}}', { name: service.name })}
      onClick={() => void attempt(() => dismiss(service).then(refresh))}
    >
      {t('Dismiss')}
    </button>
  );
}

/** The IDs of the reported services that still have offline instances. */
interface OutageProps {
  withOfflineInstances: Set<string> | undefined;
}

/** `count`: all lost services, of which the server lists only the latest. */
export function LostServices({ lost, count, withOfflineInstances }: OutageProps & { lost: Lost[]; count: number }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const rights = useRights();
  const [showsAll, setShowsAll] = useState(false);
  const canDismiss = (one: Lost): boolean => rights.one('w', 'naming', one.namespaceId, one.groupName, one.name);
  const act = (work: () => Promise<unknown>): void => void attempt(() => work().then(refresh));
  const shown = showsAll ? lost : lost.slice(0, FEW);
  return (
    <>
      {shown.map((one, at) => (
        <Problem
          key={idOf(one)}
          title={
            withOfflineInstances?.has(idOf(one))
              ? t('{{name}} lost all online instances', { name: one.name })
              : t('{{name}} lost all instances', { name: one.name })
          }
          facts={<LostFacts one={one} />}
          actions={
            <>
              <Dismiss service={one} />
              <OpenService service={one} />
            </>
          }
        >
          {at < FEW && <FailureCause service={nameOf(one)} sinceMs={one.atMs} read={one.configs} />}
        </Problem>
      ))}
      {count > 1 && (
        <p className="row">
          <span className="second">
            {t('{{count}} services lost all instances.', { count })}{' '}
            {t('The applications crashed or cannot reach the cluster.')}{' '}
            {shown.length === lost.length &&
              lost.length < count &&
              t('Showing the latest {{shown}} of {{all}}.', { shown: lost.length, all: count })}
          </span>
          {shown.length < lost.length && (
            <button type="button" className="button plain" onClick={() => setShowsAll(true)}>
              {t('Show {{count}} more', { count: lost.length - shown.length })}
            </button>
          )}
          {lost.every(canDismiss) && (
            <button type="button" className="button plain" onClick={() => act(dismissAll)}>
              {t('Dismiss all')}
            </button>
          )}
        </p>
      )}
    </>
  );
}

export function EmptiedServices({ services, withOfflineInstances }: OutageProps & { services: Emptied[] }) {
  const { t } = useTranslation();
  return services.slice(0, FEW).map(one => (
    <Problem
      key={idOf(one)}
      title={
        withOfflineInstances?.has(idOf(one))
          ? t('{{name}} has no online instances', { name: one.name })
          : t('{{name}} has no instances', { name: one.name })
      }
      isWarning={one.isDeregistered}
      facts={<EmptiedFacts one={one} />}
      actions={
        <>
          {one.isDeregistered && <Dismiss service={one} />}
          <OpenService service={one} />
        </>
      }
    >
      <FailureCause service={nameOf(one)} sinceMs={one.atMs} read={one.configs} />
    </Problem>
  ));
}

/** `services`: the worst first. `count`: all services with problems. */
export function UnhealthyServices({ services, count }: { services: ServiceHit[]; count: number }) {
  const { t } = useTranslation();
  const shown = services.slice(0, FEW);
  const notes = useStatusDetails(shown);
  return (
    <>
      {shown.map((one, at) => {
        const { name } = one;
        // An operator took all instances offline, so nothing has failed.
        const isOffline = one.instances > 0 && one.out === one.instances;
        const sinceMs = notes?.[at]?.failingSinceMs;
        return (
          <Problem
            key={idOf(one)}
            title={
              isOffline
                ? t('All instances of {{name}} are offline', { name })
                : isDown(one)
                  ? t('{{name}} has no healthy instances', { name })
                  : t('{{name}} has unhealthy instances', { name })
            }
            isWarning={!isDown(one)}
            facts={
              <>
                <NamespaceName id={one.namespaceId} />
                {punct(', ')}
                {one.groupName}
                {punct('. ')}
                {t('{{healthy}} of {{all}} instances available', { healthy: one.healthy, all: one.instances })}
                {punct('. ')}
                {one.isProtected &&
                  `${t('The protection threshold is reached, so callers also get the unhealthy instances.')} `}
                {!!sinceMs && (
                  <>
                    {t('Unhealthy since')} <Time ms={sinceMs} />
                    {punct('.')}
                  </>
                )}
              </>
            }
            actions={<OpenService service={one} />}
          >
            {!!sinceMs && <FailureCause service={nameOf(one)} sinceMs={sinceMs} />}
          </Problem>
        );
      })}
      {count > shown.length && (
        <p>
          <Link to="/services?state=troubled">{t('Show all {{count}} services with problems', { count })}</Link>
        </p>
      )}
    </>
  );
}
