// The configs that a namespace inherits.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import { OVERRIDE } from '../../lib/namespaces/inheritance';
import { configPath } from '../../lib/navigation/paths';
import { useRights } from '../../session';
import { NamespaceName } from '../../ui/namespaceLabels';
import { Columns } from '../../ui/tableColumns';
import { Time } from '../../ui/timestamp';
import { InheritedSection, ROWS_STEP, useShownChildren } from './section';

interface Filter {
  /** Empty for all namespaces. */
  namespaceId: string;
  groupName: string;
  name: string;
}

export function InheritedConfigs(filter: Filter) {
  return useShownChildren('config', filter.namespaceId).map(id => <OfChild key={id} {...filter} namespaceId={id} />);
}

function OfChild({ namespaceId, groupName, name }: Filter) {
  const { t } = useTranslation();
  const rights = useRights();
  const [pageSize, setPageSize] = useState(ROWS_STEP);
  const params = { namespaceId, groupName, dataId: name.includes('*') ? name : `*${name}*`, pageNo: 1, pageSize };
  const query = useQuery({
    queryKey: ['inherited configs', params],
    queryFn: () => get('v3/console/rnacos/configs/inherited', params),
    placeholderData: keepPreviousData,
  });
  return (
    <InheritedSection
      title={t('Inherited configs')}
      namespaceId={namespaceId}
      query={query}
      onMore={() => setPageSize(pageSize + ROWS_STEP)}
    >
      {rows => (
        <>
          <Columns
            names={[
              t('Data ID'),
              [t('Group'), 'no-phone'],
              t('Inherited from'),
              [t('Last modified'), 'no-phone'],
              [t('Action'), 'hidden'],
            ]}
          />
          <tbody>
            {rows.map(config => {
              const path = configPath({ ...config, namespaceId });
              return (
                <tr key={path}>
                  <th scope="row" className="clip">
                    <Link to={path}>{config.dataId}</Link>
                    <span className="under only-phone">{config.groupName}</span>
                  </th>
                  <td className="no-phone nowrap second">{config.groupName}</td>
                  <td className="nowrap second">
                    <NamespaceName id={config.source} />
                  </td>
                  <td className="no-phone">
                    <Time ms={config.modifiedMs} />
                  </td>
                  <td className="n nowrap">
                    {rights.one('w', 'config', namespaceId, config.groupName, config.dataId) && (
                      <Link to={path} state={OVERRIDE} className="button">
                        {t('Override…')}
                      </Link>
                    )}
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
