// The listeners of a config, and which version each of them has.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { get, put } from '../../api/requests';
import { applicationNamed } from '../../lib/clients/processes';
import { type Listener, type Listeners as Found, portOf, listenersOf } from '../../lib/configs/publishedVersions';
import { joinList, punct } from '../../lib/common/punctuation';
import { revealed } from '../../lib/text/invisibleChars';
import { useRefresh } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded, Missing } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';
import { HealthBar } from '../../ui/healthBar';
import { Time } from '../../ui/timestamp';
import { useFilters } from '../../ui/urlFilters';
import { StatusFilter } from '../../ui/statusFilter';
import { useNotify } from '../../ui/actionNotice';
import { useGrayScope } from '../../ui/grayAudience';
import { UnreachableNodes } from '../clients/unreachableNodes';
import type { Published } from '../config';
import { Rollout } from './runningGrayRelease';

/** Above this number of clients, poll less often than every second. */
const MANY = 500;
/** Clients send a message every five seconds. After this long without one, a client may be down, ms. */
const SILENT_MS = 15_000;
/** Up to this many listeners have a mark of their own. */
const CELLS_MAX = 200;

/** The server scans its registry to find the services of the listeners, so they are polled less often, ms. */
const SERVICES_POLL_MS = 30_000;

/** Long polls have no connection ID, and get the services of their address. */
const clientKeyOf = (one: Listener): string => one.id || one.ip;

async function fetchServicesByClient(name: ConfigName): Promise<Map<string, Listener['services']>> {
  const { clients } = await get('v3/console/rnacos/configs/listeners', { ...name, withServices: true });
  return new Map(clients.map(one => [clientKeyOf(one), one.services]));
}

/** Clients that listen, on all nodes, and whether they have the newest content. */
export function Listeners({ name, published }: { name: ConfigName; published: Published }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['readers', name],
    queryFn: () => listenersOf(name),
    refetchInterval: ({ state }) =>
      state.data && state.data.current < state.data.listening && state.data.listening <= MANY ? 1_000 : 3_000,
  });
  const services = useQuery({
    queryKey: ['services of listeners', name],
    queryFn: () => fetchServicesByClient(name),
    enabled: Boolean(query.data?.listening),
    refetchInterval: SERVICES_POLL_MS,
  });
  const withServices = (found: Found): Found => ({
    ...found,
    clients: found.clients.map(one => ({ ...one, services: services.data?.get(clientKeyOf(one)) })),
  });
  return (
    <Loaded
      query={query}
      empty={found =>
        found.listening === 0 &&
        found.silent.length === 0 &&
        published.grayVersions.length === 0 && (
          <Empty
            title={t('No listeners')}
            about={t('Clients that fetch the config without listening are not listed.')}
          />
        )
      }
    >
      {found => (
        <>
          <All name={name} published={published} found={withServices(found)} atMs={query.dataUpdatedAt} />
          {!query.error && <Missing query={services}>{t('The services of the listeners are unavailable.')}</Missing>}
        </>
      )}
    </Loaded>
  );
}

/** `atMs`: when the listeners were fetched. */
function All({ name, published, found, atMs }: { name: ConfigName; published: Published; found: Found; atMs: number }) {
  const { t } = useTranslation();
  const { listening, current, clients, silent } = found;
  const counted =
    listening === 0
      ? t('No listeners')
      : t('{{current}} of {{all}} listeners are up to date', { current, all: listening });
  const isGray = published.grayVersions.length > 0;
  const [filter] = useFilters();
  const choices = [
    {
      status: 'outdated',
      name: t('Not up to date'),
      count: listening - current,
      matches: (one: Listener) => !one.isCurrent,
    },
    {
      status: 'gray',
      name: t('In a gray release'),
      count: found.onVariant ?? 0,
      matches: (one: Listener) => Boolean(one.variant),
    },
    { status: 'current', name: t('Up to date'), count: current, matches: (one: Listener) => one.isCurrent },
  ];
  const chosen = choices.find(({ status }) => status === filter('status'));
  const shown = chosen ? clients.filter(chosen.matches) : clients;
  const late = shown.filter(one => !one.isCurrent);
  const upToDate = shown.filter(one => one.isCurrent);
  return (
    <>
      {published.grayVersions.map(one => (
        <Rollout key={one.grayName} name={name} published={published} gray={one} found={found} />
      ))}
      {/* During a gray release, each version has its own count. A count over all of them would seem to contradict those. */}
      {!isGray && (
        <>
          <div className="section">
            <h2>{counted}</h2>
          </div>
          <Marks found={found} label={counted} />
        </>
      )}
      <UnreachableNodes ids={silent} />
      {(listening > 1 || chosen) && (
        <div className="bar">
          <StatusFilter choices={choices} />
        </div>
      )}
      {chosen && shown.length === 0 && <Empty title={t('No matching listeners')} />}
      {late.length > 0 && (
        <Late name={name} published={published} late={late} count={listening - current} atMs={atMs} />
      )}
      {(late.length > 0 || isGray) && upToDate.length > 0 && (
        <div className="section">
          <h2>{late.length > 0 ? t('Up-to-date listeners') : t('Listeners')}</h2>
        </div>
      )}
      {upToDate.length > 0 && (
        <table>
          <caption className="hidden">{t('Up-to-date listeners')}</caption>
          <Columns names={[t('Client'), t('Version'), ['MD5', 'no-phone']]} />
          <tbody>
            {upToDate.map((one, at) => (
              <tr key={one.id || `${one.ip} ${at}`}>
                <Who one={one} />
                <Has one={one} published={published} />
                <td className="mono no-phone second">{one.md5 || '–'}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {clients.length < listening && (
        <p className="pad second">
          {t('Showing {{shown}} of {{all}} listeners, outdated ones first.', { shown: clients.length, all: listening })}
        </p>
      )}
    </>
  );
}

/** One mark for each client, always in the same place: it fills when the client has the content. */
function Marks({ found: { clients, listening, current }, label }: { found: Found; label: string }) {
  if (listening > CELLS_MAX || clients.length < listening) {
    return (
      <div className="bar">
        <HealthBar fine={current} bad={listening - current} label={label} />
      </div>
    );
  }
  const sorted = [...clients].sort((one, other) => (`${one.ip} ${one.id}` < `${other.ip} ${other.id}` ? -1 : 1));
  return (
    <div className="bar">
      <span className="cells big" role="img" aria-label={label}>
        {sorted.map((one, at) => (
          <i key={one.id || `${one.ip} ${at}`} className={one.isCurrent ? '' : 'w'} title={one.ip} />
        ))}
      </span>
    </div>
  );
}

function Who({ one }: { one: Listener }) {
  const { t } = useTranslation();
  // Several clients can have one address, and even one application. Their connections tell them apart.
  const connection = one.id ? t('connected from port {{port}}', { port: portOf(one) }) : t('HTTP long polling');
  const user = one.user && t('logged in as {{user}}', { user: revealed(one.user) });
  const facts = [applicationNamed(one.app), user, one.agent, connection].filter(Boolean).join(punct(', '));
  return (
    <th scope="row" className="mono">
      <Link to={`/machines?first=configs&address=${encodeURIComponent(one.ip)}`}>{one.ip}</Link>
      {one.services && (
        <span className="under">{t('Provides {{names}}', { names: revealed(joinList(one.services)) })}</span>
      )}
      {one.namespaceId && (
        <span className="under">
          <NamespaceName id={one.namespaceId} />
        </span>
      )}
      <span className="under">{facts}</span>
    </th>
  );
}

function Has({ one, published }: { one: Listener; published: Published }) {
  const { t } = useTranslation();
  const who = useGrayScope();
  const gray = published.grayVersions.find(each => each.grayName === one.variant);
  const newest = gray
    ? t('Gray version for {{who}}', { who: who(gray) })
    : published.grayVersions.length > 0
      ? t('Stable version')
      : t('Latest');
  if (one.isSuspended) return <td className="bad">{t('Suspended: no permission')}</td>;
  return <td className={one.isCurrent ? 'second' : 'warn'}>{one.isCurrent ? newest : t('Outdated version')}</td>;
}

function Late({
  name,
  published,
  late,
  count,
  atMs,
}: {
  name: ConfigName;
  published: Published;
  late: Listener[];
  count: number;
  atMs: number;
}) {
  const { t } = useTranslation();
  const attempt = useBackgroundAction();
  const refresh = useRefresh();
  const notify = useNotify();
  const notifyAgain = async (): Promise<void> => {
    const { count } = await put('v3/console/rnacos/configs/listeners', { ...name });
    notify({ text: t('Notified {{count}} clients again.', { count }) });
    await refresh();
  };
  return (
    <>
      <div className="section">
        <h2>{t('{{count}} outdated listeners', { count })}</h2>
        {published.canWrite && (
          <div className="row">
            <button type="button" className="button" onClick={() => void attempt(notifyAgain)}>
              {t('Notify again')}
            </button>
          </div>
        )}
      </div>
      <table>
        <caption className="hidden">{t('Outdated listeners')}</caption>
        <Columns names={[t('Client'), t('Version'), t('Reason')]} />
        <tbody>
          {late.map((one, at) => (
            <tr key={one.id || `${one.ip} ${at}`}>
              <Who one={one} />
              <Has one={one} published={published} />
              <td className="second">
                <Why one={one} atMs={atMs} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function Why({ one, atMs }: { one: Listener; atMs: number }) {
  const { t } = useTranslation();
  if (one.heardMs && atMs - one.heardMs > SILENT_MS) {
    return (
      <>
        {t('The client may be down. Last message:')} <Time ms={one.heardMs} />
      </>
    );
  }
  return one.id ? t('Notified, but has not fetched the new version.') : t('The client polls every 30 seconds.');
}
