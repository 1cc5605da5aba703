// The services that a namespace inherits.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import { servicePath } from '../../lib/navigation/paths';
import { NamespaceName } from '../../ui/namespaceLabels';
import { Columns } from '../../ui/tableColumns';
import { InheritedSection, ROWS_STEP, useShownChildren } from './section';

interface Filter {
  /** Empty for all namespaces. */
  namespaceId: string;
  name: string;
}

export function InheritedServices(filter: Filter) {
  return useShownChildren('naming', filter.namespaceId).map(id => <OfChild key={id} {...filter} namespaceId={id} />);
}

function OfChild({ namespaceId, name }: Filter) {
  const { t } = useTranslation();
  const [pageSize, setPageSize] = useState(ROWS_STEP);
  const params = { namespaceId, name, pageNo: 1, pageSize };
  const query = useQuery({
    queryKey: ['inherited services', params],
    queryFn: () => get('v3/console/rnacos/services/inherited', params),
    placeholderData: keepPreviousData,
    refetchInterval: 10_000,
  });
  return (
    <InheritedSection
      title={t('Inherited services')}
      namespaceId={namespaceId}
      query={query}
      onMore={() => setPageSize(pageSize + ROWS_STEP)}
    >
      {rows => (
        <>
          <Columns names={[t('Name'), [t('Group'), 'no-phone'], t('Inherited from'), t('Available instances')]} />
          <tbody>
            {rows.map(service => {
              const path = servicePath(namespaceId, service.groupName, service.name);
              return (
                <tr key={path}>
                  <th scope="row" className="clip">
                    <Link to={path}>{service.name}</Link>
                    <span className="under only-phone">{service.groupName}</span>
                  </th>
                  <td className="no-phone second">{service.groupName}</td>
                  <td className="nowrap second">
                    <NamespaceName id={service.source} />
                  </td>
                  <td className={service.healthy === 0 ? 'nowrap bad' : 'nowrap'}>
                    {t('{{healthy}} of {{all}}', { healthy: service.healthy, all: service.instances })}
                  </td>
                </tr>
              );
            })}
          </tbody>
        </>
      )}
    </InheritedSection>
  );
}
