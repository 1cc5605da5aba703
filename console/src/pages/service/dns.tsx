// The name of a service in DNS, or why it has none.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import { punct } from '../../lib/common/punctuation';
import { CopyButton } from '../../ui/copyButton';
import { Missing } from '../../ui/queryStates';
import { servicePath } from '../services';

type Other = Schemas['ServiceKey'];

const isHostName = (name: string) => name.split('.').every(label => /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/i.test(label));

function ServiceLink({ service: { namespaceId, groupName, name } }: { service: Other }) {
  return <Link to={servicePath(namespaceId, groupName, name)}>{[namespaceId, groupName, name].join(' / ')}</Link>;
}

/** `saysOff`: most servers have no DNS port, so only one tab mentions that. */
export function DnsName({ service, saysOff }: { service: ServiceName; saysOff: boolean }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['dns', service],
    queryFn: () => get('v3/console/rnacos/services/dns', { ...service }),
    refetchInterval: ({ state }) => state.data?.reason !== 'off' && 10_000,
    retry: false,
  });
  if (!query.data) return saysOff && <Missing query={query}>{t('The DNS name of this service is unknown.')}</Missing>;
  const { reason, others, isShadowed, shadowedBy } = query.data;
  const name = query.data.fullName ?? query.data.name;
  if (reason === 'off' && !saysOff) return null;
  const reasons: Record<string, string> = {
    off: t('DNS is disabled on this node. Set RNACOS_DNS_PORT to enable it.'),
    namespace: t('DNS is not enabled for this namespace. Add it to RNACOS_DNS_NAMESPACES.'),
    characters: t('Each DNS label must consist of 1 to 63 ASCII letters, digits, - and _.'),
    length: t('The name would exceed 253 characters.'),
    reserved: t('The name addr is reserved for instance addresses.'),
    case: t('DNS is case-insensitive and prefers the lowercase name.'),
    taken: t('Another service has this DNS name.'),
    unknown: t('The service gets a DNS name when its first instance registers.'),
  };
  return (
    <p className="bar second dns">
      {name ? (
        <>
          {t('DNS name')} <code>{name}</code> <CopyButton text={name} />
        </>
      ) : (
        <>
          <strong>{t('Not reachable by DNS.')}</strong> {reason && reasons[reason]}
        </>
      )}
      {name && !isHostName(name) && (
        <>
          <br />
          <span className="warn">
            {t(
              'This is not a valid host name: Tomcat and Java clients reject it. Use only letters, digits and inner hyphens.',
            )}
          </span>
        </>
      )}
      {name && isShadowed && (
        <>
          <br />
          <span className="warn">{t('Its short name also matches another service. Use the full name.')}</span>{' '}
          {shadowedBy && <ServiceLink service={shadowedBy} />}
        </>
      )}
      {others.length > 0 && (
        <>
          <br />
          {name
            ? t('These services differ only in case, and are not reachable by DNS:')
            : t('Services with the same DNS name:')}{' '}
        </>
      )}
      {others.map((one, at) => (
        <span key={servicePath(one.namespaceId, one.groupName, one.name)}>
          {at > 0 && punct(', ')}
          <ServiceLink service={one} />
        </span>
      ))}
    </p>
  );
}
