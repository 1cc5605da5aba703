import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import type { ConfigName } from '../api/configTypes';
import { get } from '../api/requests';
import { withPort } from '../lib/services/addressFormat';
import { type Process, labelsOf, moduleOf } from '../lib/clients/processes';
import { punct } from '../lib/common/punctuation';
import { type Registered, useListened, useRegistered } from '../lib/clients/registrations';
import { Columns } from '../ui/tableColumns';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName } from '../ui/namespaceLabels';
import { BreakableText } from '../ui/breakableText';
import { PageHeader } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';
import { titleOf } from './clients/connected';
import { UnreachableNodes } from './clients/unreachableNodes';
import { configPath } from './configs';
import { servicePath } from './services';

/** One connected application: its instances, subscriptions and configs. */
export function ClientPage() {
  const { t } = useTranslation();
  const { id = '' } = useParams();
  const query = useQuery({
    queryKey: ['client', id],
    queryFn: () => get('v3/console/rnacos/clients/processes', { id }),
    refetchInterval: 10_000,
  });
  const found = query.data?.processes[0];
  if (found) return <Details one={found} />;
  return (
    <>
      <PageHeader title={t('Client')} path={<Link to="/clients">{t('Clients')}</Link>} />
      <Loaded query={query}>
        {({ silent }) => (
          <>
            <UnreachableNodes ids={silent} />
            <Empty
              title={t('This client is no longer connected')}
              about={t('A restarted application has a new connection, which is listed separately.')}
            />
          </>
        )}
      </Loaded>
    </>
  );
}

function Details({ one }: { one: Process }) {
  const { t } = useTranslation();
  const [registered] = useRegistered('publish', [one]);
  const [called] = useRegistered('subscribe', [one]);
  const listened = useListened(one.ip);
  return (
    <>
      <PageHeader
        title={titleOf(one, registered) || one.ip}
        path={<Link to="/clients">{t('Clients')}</Link>}
        about={
          <>
            {one.sdk}
            {punct(', ')}
            <Link to={`/machines?address=${encodeURIComponent(one.ip)}`}>{one.ip}</Link>
            {one.count > 1 && `${punct(', ')}${t('{{count}} processes', { count: one.count })}`}{' '}
            {labelsOf(one).map(label => (
              <span key={label} className="tag">
                {label}
              </span>
            ))}
          </>
        }
      />
      <div className="columns">
        <section>
          <h2>{t('Registered instances')}</h2>
          <Services all={registered} none={t('None')} />
        </section>
        <section>
          <h2>{t('Subscribed services')}</h2>
          <Services all={called} none={t('None known to this node')} />
        </section>
        <section>
          <h2>{t('Configs listened to')}</h2>
          <Loaded query={listened} empty={all => all.length === 0 && <p className="second">{t('None')}</p>}>
            {all => <Configs all={all} />}
          </Loaded>
          {one.count > 1 && <p className="help">{t('Includes all processes at this address.')}</p>}
        </section>
      </div>
      <div className="section">
        <h2>{t('Connections')}</h2>
      </div>
      <table>
        <Columns
          names={[
            t('Source address'),
            t('Module'),
            t('Node'),
            [t('Last message'), 'no-phone'],
            [t('Connected since'), 'n'],
          ]}
        />
        <tbody>
          {one.connections.map(connection => (
            <tr key={connection.client.id}>
              <th scope="row" className="mono">
                <BreakableText text={connection.client.remote} />
              </th>
              <td className="second">
                {{ naming: t('Services'), config: t('Configs') }[moduleOf(connection)] ?? moduleOf(connection)}
              </td>
              <td className="second">{connection.node}</td>
              <td className="second no-phone">
                <Time ms={connection.client.heardMs} />
              </td>
              <td className="n">
                <Time ms={connection.client.registeredMs} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function Services({ all, none }: { all: Registered[] | undefined; none: string }) {
  if (!all) return null;
  if (all.length === 0) return <p className="second">{none}</p>;
  // Equal processes call the same services.
  const unique = new Map(
    all.map(one => [JSON.stringify([one.namespaceId, one.groupName, one.serviceName, one.publisherInfo]), one]),
  );
  return (
    <ul className="stack">
      {[...unique].map(([key, one]) => (
        <li key={key}>
          <Link to={servicePath(one.namespaceId, one.groupName, one.serviceName)}>{one.serviceName}</Link>{' '}
          {one.publisherInfo && <code>{withPort(one.publisherInfo)}</code>}
          <span className="under">
            <NamespaceName id={one.namespaceId} />
            {punct(', ')}
            {one.groupName}
          </span>
        </li>
      ))}
    </ul>
  );
}

function Configs({ all }: { all: ConfigName[] }) {
  return (
    <ul className="stack">
      {all.map(one => (
        <li key={configPath(one)}>
          <Link to={configPath(one)}>{one.dataId}</Link>
          <span className="under">
            <NamespaceName id={one.namespaceId} />
            {punct(', ')}
            {one.groupName}
          </span>
        </li>
      ))}
    </ul>
  );
}
