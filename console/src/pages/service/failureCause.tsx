// The config change that may have caused the failure of a service, why it is suspected, and how to roll it back.

import { skipToken, useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { targetOf } from '../../lib/audit/rowFormat';
import { matchesRollback, prepareRollback } from '../../lib/configs/rollback';
import { findSuspect } from '../../lib/services/failureCause';
import { ACTIVITY } from '../../lib/audit/activityEvents';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import { useDependencies } from '../../lib/services/dependencies';
import { configPath } from '../../lib/navigation/paths';
import { punct } from '../../lib/common/punctuation';
import { useRights } from '../../session';
import { ChangeReason } from '../../ui/changeReason';
import { ChangeDialog, RollBackDialog, useCanRollBack } from '../../ui/lazyChangeDialogs';
import { Time } from '../../ui/timestamp';

/** How long before the failure a change is considered, ms. */
const BEFORE_MS = 30 * 60_000;
/** An application may notice a change before the server notices that it fails, ms. */
const AFTER_MS = 1_000;
const ASKED = 200;
const MINUTE_MS = 60_000;

interface Failing {
  service: ServiceName;
  sinceMs: number;
  /** The configs that its last instance has read, if it has none any more. */
  read?: ConfigName[];
}

export function FailureCause({ service, sinceMs, read: remembered }: Failing) {
  const { t } = useTranslation();
  const seesConfigs = useRights().any('r', 'config');
  const [asked, setAsked] = useState<'difference' | 'back' | null>(null);
  const neighbours = useDependencies(service, seesConfigs && !remembered);
  const changes = useQuery({
    queryKey: ['changes before', sinceMs],
    enabled: seesConfigs,
    queryFn: () =>
      get(ACTIVITY, {
        kind: 'config',
        fromMs: sinceMs - BEFORE_MS,
        toMs: sinceMs + AFTER_MS,
        pageSize: ASKED,
      }),
    staleTime: 60_000,
    retry: false,
  });
  const listened = remembered ?? neighbours.data?.configs ?? [];
  const suspect =
    changes.data && (remembered || !neighbours.isPending) ? findSuspect(changes.data.items, listened) : undefined;
  const { row, config } = suspect ?? {};
  const canRollBack = useCanRollBack(config);
  const way = useQuery({
    queryKey: ['rollback of the cause', config, row?.atMs],
    queryFn: config ? () => prepareRollback(config, row?.atMs) : skipToken,
    refetchInterval: 30_000,
    retry: false,
  });
  const { namespaceId } = service;
  if (suspect === null && changes.data?.items.some(one => targetOf(one).config?.namespaceId === namespaceId)) {
    const filters = new URLSearchParams({
      kind: 'configs',
      namespaceId,
      from: String(sinceMs - BEFORE_MS),
      to: String(sinceMs + AFTER_MS),
    });
    return (
      <div className="note">
        <p>
          {t(
            'Configs in this namespace were changed in the {{minutes}} minutes before the failure. It is unknown whether {{name}} uses them.',
            { minutes: BEFORE_MS / MINUTE_MS, name: service.serviceName },
          )}
        </p>
        <Link className="button" to={`/activity?${filters}`}>
          {t('Show config changes')}
        </Link>
      </div>
    );
  }
  if (!row || !config) return null;
  const isRolledBack = way.data?.change && way.data.laterChanges > 0 && matchesRollback(way.data.change);
  const user = row.user || row.address;
  const minutes = Math.max(0, Math.round((sinceMs - row.atMs) / MINUTE_MS));
  const why = (): string => {
    if (remembered)
      return t('Possible cause: the last instance of {{name}} listened to this config.', { name: service.serviceName });
    if (neighbours.data?.isCertain)
      return t('Possible cause: {{name}} listens to this config.', { name: service.serviceName });
    return t('Possible cause: a process on the same host as {{name}} listens to this config.', {
      name: service.serviceName,
    });
  };
  return (
    <div className="note warn" role="status">
      <p>
        <strong>
          <Link to={configPath(config)}>{config.dataId}</Link>{' '}
          {minutes === 0
            ? t('was changed by {{user}} just before the failure.', { user })
            : t('was changed by {{user}} {{count}} minutes before the failure.', { count: minutes, user })}
        </strong>{' '}
        <Time ms={row.atMs} isExact />
        {row.reason && punct(': ')}
        <ChangeReason change={row} message={row.reason} />
        <br />
        {why()}
        {isRolledBack && (
          <>
            <br />
            <strong>{t('This change has been rolled back.')}</strong>
          </>
        )}
      </p>
      <button type="button" className="button" onClick={() => setAsked('difference')}>
        {t('Show diff')}
      </button>
      {canRollBack && !isRolledBack && (
        <button type="button" className="button" onClick={() => setAsked('back')}>
          {t('Roll back…')}
        </button>
      )}
      <Suspense>
        {asked === 'difference' && <ChangeDialog row={row} onClose={() => setAsked(null)} />}
        {asked === 'back' && <RollBackDialog name={config} atMs={row.atMs} onClose={() => setAsked(null)} />}
      </Suspense>
    </div>
  );
}

/** When the service became unhealthy, if known. */
export const failingSince = (
  instances: { healthy: boolean; enabled: boolean; sinceMs?: number | null }[],
): number | undefined => {
  const since = instances.flatMap(one => (one.enabled && !one.healthy && one.sinceMs ? [one.sinceMs] : []));
  return since.length > 0 ? Math.min(...since) : undefined;
};
