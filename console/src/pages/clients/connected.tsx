import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { withPort } from '../../lib/services/addressFormat';
import { type Process, idOf, labelsOf } from '../../lib/clients/processes';
import { joinList, punct } from '../../lib/common/punctuation';
import { type Registered, useRegistered } from '../../lib/clients/registrations';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';
import { Pager } from '../../ui/pager';
import { Time } from '../../ui/timestamp';
import { SearchField, useFilters } from '../../ui/urlFilters';
import { UnreachableNodes } from './unreachableNodes';

export type Found = Schemas['ProcessPage'];

const SIZE = 50;
/** Equal processes register the same services, so the first ones name all. */
const NAMED_BY = 3;

/** The display name of a process: its services, or else its application. */
export const titleOf = (one: Process, registered: Registered[] | undefined): string =>
  joinList([...new Set(registered?.map(found => found.serviceName))]) || one.application;

/** Applications that are connected over gRPC, on all nodes. */
export function Connected() {
  const { t } = useTranslation();
  const [filter] = useFilters();
  const asked = { part: filter('part'), pageNo: filter('page') || 1, pageSize: SIZE };
  const query = useQuery({
    queryKey: ['clients', asked],
    queryFn: () => get('v3/console/rnacos/clients/processes', asked),
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
  return (
    <>
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="part" label={t('Address, application or version')} />
        </div>
      </div>
      <Loaded
        query={query}
        empty={found =>
          found.totalCount === 0 &&
          found.silent.length === 0 && (
            <Empty
              title={t('No connected clients')}
              about={t('Nacos SDKs 2.0 and later connect over gRPC. Older SDKs are listed under “Top clients”.')}
            />
          )
        }
      >
        {found => (
          <>
            <UnreachableNodes ids={found.silent} />
            <Processes shown={found.processes} total={found.totalCount} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Processes({ shown, total }: { shown: Process[]; total: number }) {
  const { t } = useTranslation();
  const registered = useRegistered('publish', shown, NAMED_BY);
  return (
    <>
      <table>
        <caption className="hidden">{t('Connected applications')}</caption>
        <Columns
          names={[
            t('Application'),
            t('Address'),
            ['SDK', 'no-phone'],
            [t('Labels'), 'no-phone wide-only'],
            [t('Namespace'), 'no-phone wide-only'],
            [t('Connected since'), 'n'],
          ]}
        />
        <tbody>
          {shown.map((one, at) => {
            const namespaces = [
              ...new Set([
                ...(registered[at] ?? []).map(found => found.namespaceId),
                ...one.connections.map(({ client }) => client.namespace).filter(Boolean),
              ]),
            ];
            const places =
              registered[at]?.flatMap(found => (found.publisherInfo ? [withPort(found.publisherInfo)] : [])) ?? [];
            return (
              <tr key={idOf(one)}>
                <th scope="row">
                  <Link to={`/client/${encodeURIComponent(idOf(one))}`}>
                    {titleOf(one, registered[at]) || t('Unnamed')}
                  </Link>
                  {one.count > 1 && <span className="under">{t('{{count}} processes', { count: one.count })}</span>}
                </th>
                <td className="mono">
                  {[...new Set(places)].slice(0, 3).join(' ') || one.ip}
                  {places.length > 0 && !places.some(place => place.startsWith(`${one.ip}:`)) && (
                    <span className="under mono">{one.ip}</span>
                  )}
                </td>
                <td className="no-phone second">{one.sdk}</td>
                <td className="no-phone wide-only second">{labelsOf(one).join(' ')}</td>
                <td className="no-phone wide-only second">
                  {(namespaces.length > 0 ? namespaces : ['public']).map((id, index) => (
                    <span key={id}>
                      {index > 0 && punct(', ')}
                      <NamespaceName id={id} />
                    </span>
                  ))}
                </td>
                <td className="n">
                  <Time ms={one.begunMs} />
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
      <Pager
        total={total}
        size={SIZE}
        what={
          total > SIZE
            ? t('{{count}} entries', { count: total })
            : t('{{count}} processes', { count: shown.reduce((sum, one) => sum + one.count, 0) })
        }
      />
    </>
  );
}
