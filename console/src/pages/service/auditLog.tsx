import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import type { AuditRow } from '../../api/auditTypes';
import { get } from '../../api/requests';
import { ACTIVITY } from '../../lib/audit/activityEvents';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import { AuditRows } from '../../ui/auditRows';
import { Empty, Loaded } from '../../ui/queryStates';

const SIZE = 100;

/** The audit log of a service and its instances. */
export function Changes({ service }: { service: ServiceName }) {
  const { t } = useTranslation();
  const { namespaceId, groupName, serviceName } = service;
  const target = `${namespaceId}:${groupName}:naming/${serviceName}`;
  const query = useQuery({
    queryKey: ['activity', 'service', target],
    queryFn: () => get(ACTIVITY, { target, pageSize: SIZE }),
  });
  // The filter also finds services whose names contain this one.
  const own = (all: AuditRow[]): AuditRow[] =>
    all.filter(
      ({ subject }) =>
        subject.type === 'service' &&
        subject.namespaceId === namespaceId &&
        subject.groupName === groupName &&
        subject.name === serviceName,
    );
  return (
    <Loaded
      query={query}
      empty={found =>
        found.items.length < SIZE &&
        own(found.items).length === 0 && (
          <Empty title={t('No changes yet')} about={t('Instance registrations by applications are not listed.')} />
        )
      }
    >
      {found => (
        <>
          <AuditRows rows={own(found.items)} caption={t('Changes')} />
          {found.items.length >= SIZE && <p className="pad second">{t('Older changes are on the Activity page.')}</p>}
        </>
      )}
    </Loaded>
  );
}
