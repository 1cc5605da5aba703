import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../api/requests';
import type { MachineInstance } from '../api/serviceTypes';
import { withPort } from '../lib/services/addressFormat';
import { setInstancesEnabled, idOf } from '../lib/services/instanceOverrides';
import { punct } from '../lib/common/punctuation';
import { useRefresh, useRights } from '../session';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Columns } from '../ui/tableColumns';
import { Empty, Loaded } from '../ui/queryStates';
import { BreakableText } from '../ui/breakableText';
import { PageHeader } from '../ui/pageHeader';
import { SearchField, useFilters } from '../ui/urlFilters';
import { NamespaceName } from '../ui/namespaceLabels';
import { useBringOnline } from '../ui/bringOnline';
import { InstanceStatus } from '../ui/instanceStatus';
import { TakeOffline, isLastInstance } from '../ui/takeOfflineDialog';
import { useNotify } from '../ui/actionNotice';
import { servicePath } from './services';
import { ListenedConfigs } from './machines/listenedConfigs';

const isOf = (one: MachineInstance, other: MachineInstance): boolean =>
  one.serviceName === other.serviceName && one.groupName === other.groupName && one.namespaceId === other.namespaceId;

/** All instances at an address, which can be taken offline and brought online together. */
export function Machines() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const [asks, setAsks] = useState(false);
  const [busy, setBusy] = useState(false);
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const bringOnline = useBringOnline();
  const notify = useNotify();
  const address = filter('address');
  /** Lists only offline instances, with or without an address filter. */
  const onlyOut = filter('state') === 'out';
  const rights = useRights();
  const seesServices = rights.any('r', 'naming');
  const query = useQuery({
    queryKey: ['machines', address, onlyOut],
    enabled: seesServices && (address !== '' || onlyOut),
    queryFn: () => get('v3/console/rnacos/machines', { address, out: onlyOut || undefined }),
  });
  const all = (query.data ?? []).filter(one =>
    rights.one('w', 'naming', one.namespaceId, one.groupName, one.serviceName),
  );
  const working = all.filter(one => one.enabled);
  const out = all.filter(one => !one.enabled);
  const takeOffline = async (some: MachineInstance[], seconds: number): Promise<void> => {
    const { data: current = [] } = await query.refetch({ throwOnError: true });
    const isNowLast = (shown: MachineInstance): boolean =>
      shown.others > 0 && current.some(one => isOf(one, shown) && isLastInstance(one));
    if (some.some(isNowLast))
      throw new Error(t('A service has lost its other instances in the meantime. Check the list again.'));
    try {
      await setInstancesEnabled(some, false, seconds);
      notify({ text: t('Took {{count}} instances offline.', { count: some.length }) });
    } finally {
      await refresh();
    }
  };
  const putAllBack = (): Promise<void> => {
    setBusy(true);
    return bringOnline(out).finally(() => setBusy(false));
  };
  const configs = address !== '' && !onlyOut && rights.any('r', 'config') && (
    <ListenedConfigs address={address.trim()} />
  );
  /** Set by links from config pages, because many instances would push the configs out of sight. */
  const configsFirst = filter('first') === 'configs';
  return (
    <>
      <PageHeader title={t('Machines')} about={t('Instances and config listeners by IP address, in all namespaces.')} />
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="address" label={t('Full or partial IP address')} autoFocus />
        </div>
        {seesServices && (
          <label className="pick">
            <input
              type="checkbox"
              checked={onlyOut}
              onChange={event => setFilters({ state: event.target.checked ? 'out' : '' })}
            />
            {t('Only offline instances')}
          </label>
        )}
      </div>
      {configsFirst && configs}
      {configsFirst && configs && seesServices && (
        <div className="section">
          <h2>{t('Instances')}</h2>
        </div>
      )}
      {address === '' && !onlyOut ? (
        <Empty
          title={t('Search for a machine')}
          about={t('Enter an IP address to see its services and configs, or to take it offline for maintenance.')}
        />
      ) : (
        seesServices && (
          <Loaded
            query={query}
            empty={found =>
              found.length === 0 && (
                <Empty
                  title={
                    !onlyOut
                      ? t('No instances are registered at {{address}}', { address })
                      : address
                        ? t('No offline instances at {{address}}', { address })
                        : t('No offline instances')
                  }
                />
              )
            }
          >
            {found => (
              <>
                <table>
                  <Columns
                    names={[
                      t('Service'),
                      t('Address'),
                      t('Status'),
                      [t('Available instances'), 'n no-phone'],
                      [
                        new Set(found.map(one => one.ip)).size > 1
                          ? t('Remaining without these machines')
                          : t('Remaining without this machine'),
                        'n no-phone wraps',
                      ],
                    ]}
                  />
                  <tbody>
                    {found.map(one => (
                      <tr key={idOf(one, one)}>
                        <th scope="row">
                          <Link to={servicePath(one.namespaceId, one.groupName, one.serviceName)}>
                            {one.serviceName}
                          </Link>
                          <span className="under">
                            <NamespaceName id={one.namespaceId} />
                            {punct(', ')}
                            {one.groupName}
                          </span>
                        </th>
                        <td className="mono">
                          <BreakableText text={withPort(one)} />
                        </td>
                        <td>
                          <InstanceStatus one={one} />
                        </td>
                        <td className="n no-phone second">
                          {one.others +
                            found.filter(other => isOf(other, one) && other.enabled && other.healthy).length}
                        </td>
                        <td className={one.others === 0 ? 'n no-phone warn' : 'n no-phone second'}>{one.others}</td>
                      </tr>
                    ))}
                  </tbody>
                </table>
                <div className="foot">
                  <span>{t('{{count}} instances', { count: found.length })}</span>
                  <span className="grow" />
                  {out.length > 0 && (
                    <button type="button" className="button" disabled={busy} onClick={() => void attempt(putAllBack)}>
                      {t('Bring {{count}} online', { count: out.length })}
                    </button>
                  )}
                  {working.length > 0 && (
                    <button type="button" className="button danger" disabled={busy} onClick={() => setAsks(true)}>
                      {t('Take {{count}} offline…', { count: working.length })}
                    </button>
                  )}
                </div>
              </>
            )}
          </Loaded>
        )
      )}
      {!configsFirst && configs}
      {asks && <TakeOffline working={working} onClose={() => setAsks(false)} onDo={takeOffline} />}
    </>
  );
}
