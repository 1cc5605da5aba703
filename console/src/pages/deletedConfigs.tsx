// Configs that were deleted and are still in the history.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../api/requests';
import { Columns } from '../ui/tableColumns';
import { Empty, Loaded } from '../ui/queryStates';
import { PageHeader } from '../ui/pageHeader';
import { Pager } from '../ui/pager';
import { Time } from '../ui/timestamp';
import { useFilters } from '../ui/urlFilters';
import { NamespaceName } from '../ui/namespaceLabels';
import { configPath } from '../lib/navigation/paths';
import { AiFilter } from './configs/filters';
import { ListLink } from '../ui/listLink';

const SIZE = 50;

export function Deleted() {
  const { t } = useTranslation();
  const [filter] = useFilters();
  const params = {
    namespaceId: filter('namespaceId'),
    uncreated: true,
    withoutAi: !filter('ai'),
    pageNo: filter('page') || 1,
    pageSize: SIZE,
  };
  const query = useQuery({
    queryKey: ['deleted', params],
    queryFn: () => get('v3/console/rnacos/configs/deleted', params),
    placeholderData: keepPreviousData,
  });
  return (
    <>
      <PageHeader
        title={t('Deleted configs')}
        path={<ListLink to="/configs">{t('Configs')}</ListLink>}
        about={t('Open a config to restore any of its versions.')}
      />
      <div className="bar row" role="search">
        <AiFilter />
      </div>
      <Loaded
        query={query}
        empty={found =>
          found.totalCount === 0 && (
            <Empty
              title={t('No deleted configs')}
              about={t('Only deletions within the history retention period are listed.')}
            />
          )
        }
      >
        {found => (
          <>
            <table>
              <Columns names={[t('Data ID'), [t('Namespace'), 'no-phone'], t('Deleted')]} />
              <tbody>
                {found.pageItems.map(one => (
                  <tr key={configPath(one)}>
                    <th scope="row">
                      <Link to={`${configPath(one)}/history`}>{one.dataId}</Link>
                      <span className="under">{one.groupName}</span>
                    </th>
                    <td className="no-phone second">
                      <NamespaceName id={one.namespaceId} />
                    </td>
                    <td>
                      <Time ms={one.deletedMs} />
                      <span className="under">{one.user}</span>
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} configs', { count: found.totalCount })} />
          </>
        )}
      </Loaded>
    </>
  );
}
