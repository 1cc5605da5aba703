// Services that have lost their last instance. Nobody deregistered it, so the application has died or cannot reach the
// cluster.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type Lost, type Page, type ServiceHit, get, remove } from '../../api';
import { configPath, servicePath } from '../../lib/paths';
import { punct } from '../../lib/punctuation';
import { useRefresh, useRights } from '../../session';
import { Listed } from '../../ui/about';
import { useAttempt } from '../../ui/attempt';
import { NamespaceName } from '../../ui/namespace';
import { Time } from '../../ui/parts';

/** Services, those with problems first, and what concerns all that were found. */
export type Found = Page<ServiceHit> & {
  /** The latest services that have lost their last instance, and how many there are. */
  lost?: Lost[];
  lostCount?: number;
  /** How many services have problems. */
  troubled: number;
  instances: number;
  /** How many instances were taken out of service. */
  out: number;
};

/** So many are shown until somebody asks for more: what follows on the page stays in sight. */
const FEW = 6;

export const idOf = ({ namespaceId, groupName, name }: Lost): string => `${namespaceId}/${groupName}/${name}`;

const dismiss = ({ namespaceId, groupName, name }: Lost): Promise<unknown> =>
  remove('v3/console/rnacos/services/lost', { namespaceId, groupName, serviceName: name });

/** The server names some at a time. */
async function dismissAll(): Promise<void> {
  for (;;) {
    const { lost = [] } = await get<Found>('v3/console/rnacos/services', { withInstances: true, pageNo: 1, pageSize: 1 });
    if (lost.length === 0) return;
    await Promise.all(lost.map(dismiss));
  }
}

export function LostServices({ lost, count }: { lost: Lost[]; count: number }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useAttempt();
  const rights = useRights();
  const [showsAll, setShowsAll] = useState(false);
  const first = lost[0];
  if (!first) return null;
  const canDismiss = (one: Lost): boolean => rights.one('w', 'naming', one.namespaceId, one.groupName, one.name);
  const act = (work: () => Promise<unknown>): void => void attempt(() => work().then(refresh));
  if (count === 1) {
    return (
      <div className="note bad" role="alert">
        <LostLine one={first} />
        {canDismiss(first) && (
          <button type="button" className="button" onClick={() => act(() => dismiss(first))}>
            {t('Dismiss')}
          </button>
        )}
      </div>
    );
  }
  const shown = showsAll ? lost : lost.slice(0, FEW);
  return (
    <>
      <div className="note bad" role="alert">
        <p>
          <strong>{t('{{count}} services lost all instances.', { count })}</strong> {t('The applications crashed or cannot reach the cluster.')}
        </p>
        {lost.every(canDismiss) && (
          <button type="button" className="button" onClick={() => act(dismissAll)}>
            {t('Dismiss all')}
          </button>
        )}
      </div>
      <ul className="names">
        {shown.map(one => (
          <li key={idOf(one)}>
            <span className="grow">
              <Service one={one} />
              <span className="under">
                <Facts one={one} />
              </span>
            </span>
            {canDismiss(one) && (
              <button type="button" className="button plain" aria-label={t('Dismiss {{name}}', { name: one.name })} onClick={() => act(() => dismiss(one))}>
                {t('Dismiss')}
              </button>
            )}
          </li>
        ))}
      </ul>
      <p className="names-more">
        {shown.length < lost.length ? (
          <button type="button" className="button plain" onClick={() => setShowsAll(true)}>
            {t('Show {{count}} more', { count: lost.length - shown.length })}
          </button>
        ) : (
          lost.length < count && t('Showing the latest {{shown}} of {{all}}.', { shown: lost.length, all: count })
        )}
      </p>
    </>
  );
}

export function LostLine({ one }: { one: Lost }) {
  const { t } = useTranslation();
  return (
    <p>
      <strong>
        <Service one={one} /> {t('lost all instances:')}
      </strong>{' '}
      <Facts one={one} />
    </p>
  );
}

const Service = ({ one }: { one: Lost }) => <Link to={servicePath(one.namespaceId, one.groupName, one.name)}>{one.name}</Link>;

function Facts({ one }: { one: Lost }) {
  const { t } = useTranslation();
  return (
    <>
      <Time ms={one.atMs} />{punct(', ')}<NamespaceName id={one.namespaceId} />{punct(', ')}{one.groupName}{punct('. ')}{one.subscribers > 0 && t('It had {{count}} subscribers at the time.', { count: one.subscribers })}{' '}
      <LastInstance of={one} />
    </>
  );
}

/** So many configs are named. */
const READ_MAX = 5;

/** What is known of the last instance of a lost service: its process can no longer be asked. */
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
          {t('Configs it used:')} <Listed parts={links} /> {configs.length > READ_MAX && t('and {{count}} more', { count: configs.length - READ_MAX })}
        </>
      )}
    </>
  );
}
