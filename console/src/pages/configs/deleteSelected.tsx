// The dialog that deletes the selected configs of a search.

import { useQuery } from '@tanstack/react-query';
import { useId, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigHit } from '../../api/configTypes';
import type { Params } from '../../api/requests';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Failed } from '../../ui/queryStates';
import { Release } from '../../ui/release';
import { allFound, deleteConfigs } from '../config/bulkActions';

const LISTED_MAX = 20;

interface Props {
  selected: ConfigHit[];
  /** The search in which they were selected. */
  search: Params;
  onClose: () => void;
  onDone: () => void;
}

export function DeleteSelected({ selected, search, onClose, onDone }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const id = useId();
  // The selection ends before the dialog does.
  const [initial] = useState(selected);
  const query = useQuery({
    queryKey: ['still selected', id],
    queryFn: async () => {
      const ids = new Set(initial.map(hit => hit.id));
      return (await allFound(search)).filter(hit => ids.has(hit.id));
    },
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  const hits = query.data ?? initial;
  const count = hits.length;
  const omitted = initial.length - count;
  return (
    <Release
      title={t('Delete {{count}} configs?', { count })}
      action={t('Delete {{count}} configs', { count })}
      danger
      namespaces={initial.map(one => one.namespaceId)}
      send={route => deleteConfigs(hits, route)}
      asked={query.dataUpdatedAt}
      isReady={query.isSuccess && count > 0}
      reason={t('Delete {{count}} configs', { count })}
      done={t('Deleted {{count}} configs. You can restore them under “Deleted configs”.', { count })}
      onDone={onDone}
      onConflict={() => query.refetch()}
      onClose={onClose}
    >
      {query.error && <Failed error={query.error} again={() => void query.refetch()} />}
      {omitted > 0 && (
        <p className="warn">
          {t('{{count}} selected configs no longer match the search, and are skipped.', { count: omitted })}
        </p>
      )}
      <p className="second">
        {t('Clients can no longer fetch these configs. You can restore each one from its history.')}{' '}
        {t('Their gray releases are also stopped.')}
      </p>
      <ul className="mono">
        {hits.slice(0, LISTED_MAX).map(hit => (
          <li key={hit.id}>
            {place(hit.namespaceId)} / {hit.groupName} / {hit.dataId}
          </li>
        ))}
        {count > LISTED_MAX && <li>{t('and {{count}} more', { count: count - LISTED_MAX })}</li>}
      </ul>
    </Release>
  );
}
