// What was changed just before a service began to fail, with the way back.

import { skipToken, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type AuditRow, type ConfigName, get } from '../../api';
import { targetOf } from '../../lib/acts';
import { isBack, wayBack } from '../../lib/back';
import { ACTIVITY } from '../../lib/happened';
import type { ServiceName } from '../../lib/instances';
import { useNeighbours } from '../../lib/neighbours';
import { configPath } from '../../lib/paths';
import { punct } from '../../lib/punctuation';
import { reasonInWords } from '../../lib/reasons';
import { useRights } from '../../session';
import { EmergencyMark } from '../../ui/about';
import { TakeBack } from '../../ui/back';
import { ChangeDialog, useCanTakeBack } from '../../ui/change';
import { Time } from '../../ui/parts';

/** Changes are looked for so long before it began, ms. */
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
  /** The page shows several services. */
  isNamed?: boolean;
}

export function Cause({ service, sinceMs, read: remembered, isNamed }: Failing) {
  const { t } = useTranslation();
  const seesConfigs = useRights().any('r', 'config');
  const [asked, setAsked] = useState<'difference' | 'back' | null>(null);
  const neighbours = useNeighbours(service, seesConfigs && !remembered);
  const changes = useQuery({
    queryKey: ['changes before', sinceMs],
    enabled: seesConfigs,
    queryFn: () => get<{ items: AuditRow[] }>(ACTIVITY, { kind: 'config', fromMs: sinceMs - BEFORE_MS, toMs: sinceMs + AFTER_MS, pageSize: ASKED }),
    staleTime: 60_000,
    retry: false,
  });
  const read = new Set((remembered ?? neighbours.data?.configs)?.map(configPath));
  const latest = (fits: (config: ConfigName) => boolean): AuditRow | undefined =>
    changes.data?.items.find(one => {
      const { config } = targetOf(one);
      return config && fits(config);
    });
  // The server does not know what clients over HTTP have read; configs usually have the name of their service.
  const row = latest(one => read.has(configPath(one))) ?? latest(one => one.namespaceId === service.namespaceId && one.dataId.startsWith(service.serviceName));
  const config = row && targetOf(row).config;
  const canTakeBack = useCanTakeBack(config);
  const way = useQuery({
    queryKey: ['way back from the cause', config, row?.atMs],
    queryFn: config ? () => wayBack(config, row?.atMs) : skipToken,
    refetchInterval: 30_000,
    retry: false,
  });
  if (!row || !config) return null;
  const isRolledBack = !!way.data && way.data.later > 0 && isBack(way.data);
  const user = row.user || row.address;
  const minutes = Math.max(0, Math.round((sinceMs - row.atMs) / MINUTE_MS));
  return (
    <div className="note warn" role="status">
      <p>
        {isNamed && `${service.serviceName}${punct(': ')}`}
        <strong>
          <Link to={configPath(config)}>{config.dataId}</Link> {minutes === 0 ? t('was changed by {{user}} just before the failure.', { user }) : t('was changed by {{user}} {{count}} minutes before the failure.', { count: minutes, user })}
        </strong>{' '}
        <Time ms={row.atMs} />
        {row.reason && `${punct(': ')}${reasonInWords(row.reason)}`}
        <EmergencyMark row={row} />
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
      {canTakeBack && !isRolledBack && (
        <button type="button" className="button" onClick={() => setAsked('back')}>
          {t('Roll back…')}
        </button>
      )}
      {asked === 'difference' && <ChangeDialog row={row} onClose={() => setAsked(null)} />}
      {asked === 'back' && <TakeBack name={config} atMs={row.atMs} onClose={() => setAsked(null)} />}
    </div>
  );
}

/** Since when a service fails, as far as the server knows. */
export const failingSince = (instances: { healthy: boolean; enabled: boolean; sinceMs?: number | null }[]): number | undefined => {
  const since = instances.flatMap(one => (one.enabled && !one.healthy && one.sinceMs ? [one.sinceMs] : []));
  return since.length > 0 ? Math.min(...since) : undefined;
};
