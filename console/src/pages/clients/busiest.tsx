import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { LimitDialog } from './rateLimits';
import { UnreachableNodes } from './unreachableNodes';

type Busy = Schemas['ClusterBusiestClients'];

/** Java sends `unknown` if the application has no name. */
const isNamed = ({ application }: Busy['clients'][number]): boolean => application !== '' && application !== 'unknown';

/** Which clients caused the most work during the last minutes, over HTTP and gRPC, on all nodes. */
export function Busiest() {
  const { t, i18n } = useTranslation();
  const query = useQuery({
    queryKey: ['busiest'],
    queryFn: () => get('v3/console/rnacos/clients/busiest'),
    refetchInterval: 10_000,
  });
  const number = (value: number): string =>
    value.toLocaleString(i18n.language, { maximumFractionDigits: value < 10 ? 1 : 0 });
  const [limiting, setLimiting] = useState('');
  const why = ({ delayed, delayedBy }: Busy['clients'][number]): string => {
    const values = { delayed: number(delayed), number: /\d+/.exec(delayedBy)?.[0] };
    if (delayedBy === 'pressure') return t('{{delayed}} delayed: the node is overloaded', values);
    return delayedBy.endsWith('(observed)')
      ? t('{{delayed}} over limit {{number}}', values)
      : t('{{delayed}} delayed by limit {{number}}', values);
  };
  return (
    <Loaded
      query={query}
      empty={found =>
        found.clients.length === 0 && found.silent.length === 0 && <Empty title={t('No recent requests')} />
      }
    >
      {found => (
        <>
          <UnreachableNodes ids={found.silent} />
          <table>
            <Columns
              names={[
                t('Address'),
                t('Application'),
                [t('Top request'), 'no-phone'],
                [t('Requests'), 'n no-phone'],
                [t('Per second'), 'n'],
                [t('Cost per second'), 'n no-phone'],
                [t('Action'), 'hidden'],
              ]}
            />
            <tbody>
              {found.clients.map(row => (
                <tr key={`${row.address}/${row.client}/${row.application}`} className="two">
                  <th scope="row" className="mono">
                    {row.address}
                    {row.delayed > 0 && <span className="under warn">{why(row)}</span>}
                  </th>
                  <td>
                    {isNamed(row) ? row.application : row.client || '–'}
                    {isNamed(row) && <span className="under">{row.client}</span>}
                  </td>
                  <td className="mono no-phone second">{row.mostly}</td>
                  <td className="n no-phone">{number(row.requests)}</td>
                  <td className="n">{number(row.perSecond)}</td>
                  <td className="n no-phone">{number(row.costPerSecond)}</td>
                  <td className="n nowrap">
                    <button type="button" className="button" onClick={() => setLimiting(row.address)}>
                      {t('Set limit…')}
                    </button>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
          <div className="foot">
            {t('HTTP and gRPC requests in the last five minutes.')}{' '}
            {t('A read costs 1 and a write costs 5. Large responses and searches cost more.')}
          </div>
          {limiting && <LimitDialog address={limiting} onClose={() => setLimiting('')} />}
        </>
      )}
    </Loaded>
  );
}
