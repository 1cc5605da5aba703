import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import { configPath } from '../../lib/navigation/paths';
import { Columns } from '../../ui/tableColumns';
import { Loaded } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';

async function listenedBy(ip: string) {
  const { listenersStatus } = await get('v3/console/cs/config/listener/ip', { ip, all: true });
  return Object.entries(listenersStatus).map(([key, md5]) => {
    const [dataId = '', groupName = '', namespace] = key.split('+').map(decodeURIComponent);
    return { key, md5, dataId, groupName, namespaceId: namespace || 'public' };
  });
}

/** The configs that the clients at an address listen to. */
export function ListenedConfigs({ address }: { address: string }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['listened', address],
    queryFn: () => listenedBy(address),
    refetchInterval: 10_000,
  });
  const title = t('Configs that this address listens to');
  return (
    <>
      <div className="section">
        <h2>{title}</h2>
      </div>
      <Loaded
        query={query}
        empty={found =>
          found.length === 0 && <p className="bar second">{t('None. The address must match exactly.')}</p>
        }
      >
        {found => (
          <table aria-label={title}>
            <Columns names={[t('Data ID'), t('Group'), t('Namespace'), ['MD5', 'no-phone']]} />
            <tbody>
              {found.map(one => (
                <tr key={one.key}>
                  <th scope="row">
                    <Link to={`${configPath(one)}/readers`}>{one.dataId}</Link>
                  </th>
                  <td>{one.groupName}</td>
                  <td>
                    <NamespaceName id={one.namespaceId} />
                  </td>
                  <td className="mono no-phone second">{one.md5 || '–'}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
    </>
  );
}
