// Cloning configs under another Data ID or group. It never overwrites a config.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../../api/configTypes';
import { attributesOf } from '../../lib/configs/attributes';
import { nameOf, fetchNewestVersion } from '../../lib/configs/publishedVersions';
import { joinList } from '../../lib/common/punctuation';
import { type Change, changeOf } from '../../lib/configs/releases';
import { Failed } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Release } from '../../ui/release';

export interface Renaming {
  from: ConfigName;
  to: ConfigName;
}

async function plan(all: Renaming[]): Promise<{ changes: Change[]; skipped: string[] }> {
  const [changes, skipped]: [Change[], string[]] = [[], []];
  for (const { from, to } of all) {
    const [source, target] = await Promise.all([fetchNewestVersion(nameOf(from)), fetchNewestVersion(to)]);
    if (source && !target) changes.push(changeOf(to, null, source.content, attributesOf(source)));
    else skipped.push(`${to.groupName} / ${to.dataId}`);
  }
  return { changes, skipped };
}

export function RenamedClone({ all, onBack, onClose }: { all: Renaming[]; onBack: () => void; onClose: () => void }) {
  const { t } = useTranslation();
  const place = useNamespaceName()(all[0]!.to.namespaceId);
  const query = useQuery({
    queryKey: ['renamed clone', all],
    queryFn: () => plan(all),
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  const { changes = [], skipped = [] } = query.data ?? {};
  return (
    <Release
      title={t('Clone {{count}} configs', { count: all.length })}
      action={t('Clone')}
      changes={changes}
      isReady={changes.length > 0}
      done={t('Cloned {{count}} configs to {{place}}.', { count: changes.length, place })}
      onConflict={() => query.refetch()}
      onClose={onClose}
    >
      {query.error && <Failed error={query.error} again={() => void query.refetch()} />}
      {skipped.length > 0 && (
        <p className="warn">
          {t('Skipped, because the name is taken or the source was deleted: {{names}}', { names: joinList(skipped) })}
        </p>
      )}
      {(query.error || skipped.length > 0) && (
        <p>
          <button type="button" className="button" onClick={onBack}>
            {t('Choose another name')}
          </button>
        </p>
      )}
    </Release>
  );
}
