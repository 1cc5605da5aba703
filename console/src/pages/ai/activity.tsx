// The audit log of an entry, which remains after its deletion.

import { useInfiniteQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { ACTIVITY } from '../../lib/audit/activityEvents';
import { AuditRows } from '../../ui/auditRows';
import { Empty, Loaded } from '../../ui/queryStates';

export function Activity({ name }: { name: AiName }) {
  const { t } = useTranslation();
  const query = useInfiniteQuery({
    queryKey: ['ai', 'activity', name],
    queryFn: ({ pageParam }) => get(ACTIVITY, { ...name, below: pageParam, pageSize: 100 }),
    initialPageParam: null as number | null,
    getNextPageParam: page => page.next,
    select: ({ pages }) => pages.flatMap(page => page.items),
  });
  return (
    <Loaded
      query={query}
      empty={rows => rows.length === 0 && !query.hasNextPage && <Empty title={t('No activity yet')} />}
    >
      {rows => (
        <>
          <AuditRows rows={rows} caption={t('Activity')} />
          {query.hasNextPage && (
            <p className="pad">
              <button
                type="button"
                className="button"
                disabled={query.isFetchingNextPage}
                onClick={() => void query.fetchNextPage()}
              >
                {t('Show earlier changes')}
              </button>
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}
