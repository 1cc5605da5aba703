// The remaining clients of the remote registry.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import { type Status, type User, byService, movedOf } from '../../lib/migration/liveSync';
import { punct } from '../../lib/common/punctuation';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';
import { FOLLOW } from './statusQuery';

/** The server asks the other registry for each service. */
const AGAIN_MS = 15_000;

/** Maximum number of names of a service that are shown. */
const NAMES_MAX = 20;

export function Remaining({ status }: { status: Status }) {
  const { t } = useTranslation();
  // The numbers may omit instances that failed to sync.
  const moved = status.failures.length === 0 && movedOf(status);
  const isKnown = status.lagMs !== null;
  const query = useQuery({
    queryKey: ['follow', 'remaining'],
    enabled: isKnown,
    queryFn: () => get(`${FOLLOW}/remaining`),
    refetchInterval: AGAIN_MS,
    retry: false,
  });
  return (
    <>
      <div className="section">
        <h2>{moved ? t('{{moved}} of {{all}} instances migrated', moved) : t('Applications')}</h2>
      </div>
      {isKnown ? (
        <Loaded
          query={query}
          empty={users =>
            users.length === 0 && (
              <Empty
                title={t('No application uses the remote registry')}
                about={t(
                  'Config listeners are checked when you finish. Applications that only poll it cannot be detected.',
                )}
              />
            )
          }
        >
          {users => <Users users={users} />}
        </Loaded>
      ) : (
        <p className="pad second">{t('Available after the first comparison.')}</p>
      )}
    </>
  );
}

function ServiceName({ text }: { text: string }) {
  const { t } = useTranslation();
  const [namespaceId, groupName, ...name] = text.split('/');
  return (
    <>
      {text ? name.join('/') : t('No service')}
      <span className="under">
        {text ? (
          <>
            <NamespaceName id={namespaceId || 'public'} />
            {punct(', ')}
            {groupName}
          </>
        ) : (
          t('Connected only, for example to read configs')
        )}
      </span>
    </>
  );
}

export function Users({ users }: { users: User[] }) {
  const { t } = useTranslation();
  const kindLabels: Record<string, string> = {
    instance: t('registered'),
    connection: t('connected'),
    listener: t('listens to this config'),
  };
  return (
    <table>
      <Columns names={[t('Service still in use'), t('Used by')]} />
      <tbody>
        {byService(users).map(({ service, users }) => (
          <tr key={service}>
            <th scope="row">
              <ServiceName text={service} />
            </th>
            <td>
              {users.slice(0, NAMES_MAX).map(({ kind, who }) => (
                <div key={kind + who}>
                  <span className="mono">{who}</span>{' '}
                  <span className="second">{kindLabels[kind] ?? t('subscribed')}</span>
                </div>
              ))}
              {users.length > NAMES_MAX && (
                <div className="second">{t('{{count}} more', { count: users.length - NAMES_MAX })}</div>
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
