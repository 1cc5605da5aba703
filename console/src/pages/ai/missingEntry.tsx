// The page of a missing entry. A deleted MCP server or agent can be restored from the history.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { ACTIVITY } from '../../lib/audit/activityEvents';
import { undo } from '../../lib/configs/releases';
import { useRights } from '../../session';
import { Empty, Missing } from '../../ui/queryStates';
import { Release } from '../../ui/release';
import { isResource } from './entryLoading';

export function MissingEntry({ name }: { name: AiName }) {
  const { t } = useTranslation();
  const canWrite = useRights().ai('w', name.namespaceId, name.name);
  const [restores, setRestores] = useState(false);
  const query = useQuery({
    queryKey: ['ai', 'last change', name],
    queryFn: () => get(ACTIVITY, { ...name, pageSize: 1 }),
    enabled: canWrite && !isResource(name),
  });
  const last = query.data?.items[0];
  const release = last?.action.endsWith('.delete') ? last.release : null;
  return (
    <>
      <Missing query={query}>{t('Failed to load')}</Missing>
      <Empty
        title={t('Nothing is published under this name')}
        about={t('If it was deleted, Activity shows when and by whom.')}
      >
        {release && (
          <button type="button" className="button main" onClick={() => setRestores(true)}>
            {t('Restore…')}
          </button>
        )}
      </Empty>
      {restores && (
        <Release
          title={t('Restore {{name}}?', { name: name.name })}
          action={t('Restore')}
          canWrite
          done={t('Restored {{name}}.', { name: name.name })}
          send={route => undo({ release }, route)}
          onClose={() => setRestores(false)}
        >
          <p className="second">{t('This restores all versions that existed when it was deleted.')}</p>
        </Release>
      )}
    </>
  );
}
