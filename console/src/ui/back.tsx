// The dialog that previews and rolls back a config change.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../api';
import { matchesRollback, planRollback } from '../lib/back';
import { exact } from '../lib/format';
import { configPath } from '../lib/paths';
import { punct } from '../lib/punctuation';
import { reasonInWords } from '../lib/reasons';
import { Empty, Loaded } from './loaded';
import { useNamespaceName } from './namespace';
import { Dialog } from './parts';
import { Release } from './release';
import { Undoing } from './release/after';

/** `atMs`: the audit timestamp of the change; defaults to the latest change. */
export function RollBackDialog({ name, atMs, onClose }: { name: ConfigName; atMs?: number; onClose: () => void }) {
  const { t, i18n } = useTranslation();
  const place = useNamespaceName()(name.namespaceId);
  // Refetch only after the server rejects the rollback.
  const query = useQuery({ queryKey: ['way back', name, atMs], queryFn: () => planRollback(name, atMs), staleTime: 'static', gcTime: 0 });
  const way = query.data;
  const facts = { name: name.dataId, place };
  if (way?.kind === 'rotation') return <Undoing made={{ release: way.release }} asks onClose={onClose} />;
  if (way?.kind !== 'content' || matchesRollback(way)) {
    const reasons = {
      gray: t('That change is a gray release. To revert it, stop the gray release'),
      content: t('The config already has the content from before that change'),
      none: t('The history has no earlier version'),
    };
    return (
      <Dialog title={t('Roll back {{name}} in {{place}}', facts)} open onClose={onClose} wide>
        <Loaded query={query}>{() => <Empty title={reasons[way?.kind ?? 'none']} />}</Loaded>
        <div className="row end">
          {way?.kind === 'gray' && (
            <Link className="button main" to={`${configPath(name)}/readers`} onClick={onClose}>
              {t('View gray release')}
            </Link>
          )}
          <button type="button" className="button" onClick={onClose}>
            {t('Close')}
          </button>
        </div>
      </Dialog>
    );
  }
  const { change, target, later, rights } = way;
  const goal = target
    ? t('Restores the version from {{time}} by {{user}}', { time: exact(target.modifyTime, i18n.language), user: target.srcUser ?? target.srcIp ?? t('another user') })
    : t('Restores the oldest version in the history');
  return (
    <Release
      title={t('Roll back {{name}} in {{place}}?', facts)}
      action={change.after ? t('Roll back {{name}}', facts) : t('Delete {{name}}', facts)}
      danger={!change.after}
      changes={[change]}
      allowed={rights}
      reason={t('Roll back {{name}}', facts)}
      done={t('Rolled back {{name}} in {{place}}.', facts)}
      onConflict={() => query.refetch()}
      onClose={onClose}
    >
      <p>{change.after ? [goal, reasonInWords(target?.changeMessage)].filter(Boolean).join(punct(': ')) : t('That change created this config, so rolling back deletes it.')}</p>
      {later > 0 && <p className="warn">{t('The {{count}} later changes are also reverted.', { count: later })}</p>}
    </Release>
  );
}
