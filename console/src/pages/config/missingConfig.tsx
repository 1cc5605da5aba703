// A link to a config that was deleted, or never made.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { formatTime } from '../../lib/common/numberAndTimeFormat';
import { Empty, Loaded } from '../../ui/queryStates';
import { configPath } from '../../lib/navigation/paths';

export function MissingConfig({
  name,
  canWrite,
  onWrite,
}: {
  name: ConfigName;
  canWrite: boolean;
  onWrite: () => void;
}) {
  const { t, i18n } = useTranslation();
  const query = useQuery({
    queryKey: ['history', name, 'last'],
    queryFn: () => get('v3/console/cs/history/list', { ...name, pageNo: 1, pageSize: 1 }),
  });
  return (
    <Loaded query={query}>
      {({ pageItems: [last] }) => {
        const deleted = last && {
          user: last.srcUser ?? last.srcIp ?? t('another user'),
          time: formatTime(last.modifyTime, i18n.language),
        };
        return (
          <Empty
            title={deleted ? t('This config was deleted') : t('Config not found')}
            about={
              deleted
                ? t('Deleted by {{user}}, {{time}}. You can restore it from its history.', deleted)
                : t('Check the Data ID, group and namespace in the URL.')
            }
          >
            {deleted && (
              <Link to={`${configPath(name)}/history`} className="button main">
                {canWrite ? t('Restore…') : t('History')}
              </Link>
            )}
            {canWrite && (
              <button type="button" className="button" onClick={onWrite}>
                {t('Create config')}
              </button>
            )}
          </Empty>
        );
      }}
    </Loaded>
  );
}
