// Callers, the service itself, and what it calls: three columns, read from left to right.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import type { Instance } from '../../api/serviceTypes';
import { withPort } from '../../lib/services/addressFormat';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import { type Callers, type Dependencies, callerName, useDependencies } from '../../lib/services/dependencies';
import { useInheritedService } from '../../lib/namespaces/inheritance';
import { configPath, servicePath } from '../../lib/navigation/paths';
import { joinList, punct } from '../../lib/common/punctuation';
import { Loaded } from '../../ui/queryStates';
import { NamespaceName, useNamespaceName } from '../../ui/namespaceLabels';
import { HealthBar } from '../../ui/healthBar';
import { InstanceStatus } from '../../ui/instanceStatus';
import { UnreachableNodes } from '../clients/unreachableNodes';

/** Maximum number of configs of a caller that are named. */
const CONFIGS_MAX = 4;
/** Maximum number of instances with a row of their own. Unhealthy ones come first. */
const INSTANCES_MAX = 12;

export function ServiceDependencies({ service, instances }: { service: ServiceName; instances: Instance[] }) {
  const { t } = useTranslation();
  const query = useDependencies(service);
  return (
    <Loaded query={query}>
      {found => (
        <>
          <UnreachableNodes ids={found.silent} />
          <div className="columns flow">
            <section>
              <h2>
                {t('Called by')} <span className="quiet">{found.callerCount}</span>
              </h2>
              <CalledBy found={found} />
            </section>
            <section className="middle">
              <h2>{service.serviceName}</h2>
              <Own service={service} instances={instances} />
              <Configs all={found.configs} />
            </section>
            <section>
              <h2>
                {t('Calls')} <span className="quiet">{found.called.length}</span>
              </h2>
              <Calls found={found} />
            </section>
          </div>
        </>
      )}
    </Loaded>
  );
}

function CalledBy({ found }: { found: Dependencies }) {
  const { t } = useTranslation();
  if (found.callerCount === 0)
    return <p className="second">{t('No subscribers. Clients that query without subscribing are not listed.')}</p>;
  const shown = found.callers.reduce((sum, one) => sum + one.count, 0);
  return (
    <ul className="stack">
      {found.callers.map((one, at) => (
        <li key={at}>
          <Caller one={one} />
        </li>
      ))}
      {shown < found.callerCount && (
        <li className="second">{t('Based on {{shown}} of {{all}} clients.', { shown, all: found.callerCount })}</li>
      )}
    </ul>
  );
}

function Caller({ one }: { one: Callers }) {
  const { t } = useTranslation();
  const first = one.services[0];
  const name = callerName(one);
  return (
    <>
      {first ? (
        <Link to={`${servicePath(first.namespaceId, first.groupName, first.name)}/callers`}>{name}</Link>
      ) : (
        <strong>{name}</strong>
      )}{' '}
      <span className="quiet">{t('{{count}} clients', { count: one.count })}</span>
      {one.namespaceId && (
        <span className="under">
          <NamespaceName id={one.namespaceId} />
        </span>
      )}
      {one.addresses[0] !== name && (
        <span className="under mono">{joinList(one.addresses) + (one.count > one.addresses.length ? ' …' : '')}</span>
      )}
      {one.configs.length > 0 && (
        <span className="under">
          {t('reads')}{' '}
          {one.configs.slice(0, CONFIGS_MAX).map((config, at) => (
            <span key={configPath(config)}>
              {at > 0 && punct(', ')}
              <Link to={configPath(config)}>{config.dataId}</Link>
            </span>
          ))}
          {one.configs.length > CONFIGS_MAX &&
            ` ${t('and {{count}} more', { count: one.configs.length - CONFIGS_MAX })}`}
        </span>
      )}
    </>
  );
}

function Own({ service, instances }: { service: ServiceName; instances: Instance[] }) {
  const { t } = useTranslation();
  const inherited = useInheritedService(service);
  const [fine, bad, out] = [
    instances.filter(one => one.enabled && one.healthy),
    instances.filter(one => one.enabled && !one.healthy),
    instances.filter(one => !one.enabled),
  ];
  if (instances.length === 0 && inherited) return <Source id={inherited.source} />;
  if (instances.length === 0) return <p className="bad">{t('No instances. Callers get an empty list.')}</p>;
  const told = t('{{some}} of {{all}} instances receive traffic.', { some: fine.length, all: instances.length });
  return (
    <>
      <p>
        <HealthBar fine={fine.length} bad={bad.length} out={out.length} label={told} /> {told}
      </p>
      <ul className="stack">
        {[...bad, ...out, ...fine].slice(0, INSTANCES_MAX).map(one => (
          <li key={`${withPort(one)} ${one.clusterName}`}>
            <Link to={`/machines?address=${encodeURIComponent(one.ip)}`} className="mono">
              {withPort(one)}
            </Link>{' '}
            <InstanceStatus one={one} />
          </li>
        ))}
        {instances.length > INSTANCES_MAX && (
          <li className="second">{t('and {{count}} more', { count: instances.length - INSTANCES_MAX })}</li>
        )}
      </ul>
    </>
  );
}

function Source({ id }: { id: string }) {
  const { t } = useTranslation();
  return <span className="under">{t('Inherited from {{source}}', { source: useNamespaceName()(id) })}</span>;
}

function Configs({ all }: { all: ConfigName[] }) {
  const { t } = useTranslation();
  if (all.length === 0) return null;
  return (
    <>
      <h3>{t('Configs used')}</h3>
      <ul className="stack">
        {all.map(one => (
          <li key={configPath(one)}>
            <Link to={configPath(one)}>{one.dataId}</Link>{' '}
            <span className="quiet">
              <NamespaceName id={one.namespaceId} />
              {punct(', ')}
              {one.groupName}
            </span>
          </li>
        ))}
      </ul>
    </>
  );
}

function Calls({ found }: { found: Dependencies }) {
  const { t } = useTranslation();
  return (
    <>
      {found.called.length === 0 && (
        <p className="second">
          {t('No subscriptions found. Instances without their own gRPC connection cannot be traced.')}
        </p>
      )}
      <ul className="stack">
        {found.called.map(one => (
          <li key={servicePath(one.namespaceId, one.groupName, one.name)}>
            <Link to={`${servicePath(one.namespaceId, one.groupName, one.name)}/callers`}>{one.name}</Link>{' '}
            <span className={one.healthy === 0 ? 'bad' : one.healthy < one.instances ? 'warn' : 'quiet'}>
              {t('{{healthy}} of {{all}} instances available', { healthy: one.healthy, all: one.instances })}
            </span>
            <span className="under">
              <NamespaceName id={one.namespaceId} />
              {punct(', ')}
              {one.groupName}
            </span>
            {one.source && <Source id={one.source} />}
          </li>
        ))}
      </ul>
      {!found.isCertain && found.called.length + found.configs.length > 0 && (
        <p className="help">
          {t('Multiple processes run at these addresses. The services and configs of all of them are listed.')}
        </p>
      )}
    </>
  );
}

/** The callers affected if a service loses its last instances. */
export function AffectedCallers({ service, isCutOff }: { service: ServiceName; isCutOff: boolean }) {
  const { t } = useTranslation();
  const { data } = useDependencies(service);
  if (!data || data.callerCount === 0) return null;
  const names = joinList(data.callers.slice(0, CONFIGS_MAX).map(callerName));
  return (
    <p className={isCutOff ? 'bad' : 'second'}>
      {t('Called by {{count}} clients: {{names}}', { count: data.callerCount, names })}
    </p>
  );
}
