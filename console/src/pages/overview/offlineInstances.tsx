// Offline instances. If all are on one machine, it can be brought online here.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import { useRights } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { useBringOnline } from '../../ui/bringOnline';

/** Fetch limit: more instances are unlikely to be on one machine. */
const OF_MACHINE_MAX = 100;

export function OfflineInstances({ count }: { count: number }) {
  const { t } = useTranslation();
  const rights = useRights();
  const attempt = useBackgroundAction();
  const bringOnline = useBringOnline();
  // On failure, hide the button; the instance list reports the error.
  const { data: all = [] } = useQuery({
    queryKey: ['machines', 'out', count],
    enabled: count <= OF_MACHINE_MAX,
    queryFn: () => get('v3/console/rnacos/machines', { address: '', out: true }),
    refetchInterval: 10_000,
    retry: false,
  });
  const address = all[0]?.ip;
  const canBringOnline = all.every(
    one => one.ip === address && rights.one('w', 'naming', one.namespaceId, one.groupName, one.serviceName),
  );
  return (
    <div className="note">
      <p>{t('{{count}} instances are offline.', { count })}</p>
      {address && canBringOnline && (
        <button type="button" className="button" onClick={() => void attempt(() => bringOnline(all))}>
          {t('Bring {{address}} online', { address })}
        </button>
      )}
      <Link className="button" to="/machines?state=out">
        {t('Show instances')}
      </Link>
    </div>
  );
}
