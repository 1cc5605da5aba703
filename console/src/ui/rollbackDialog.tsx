// The dialog that previews and rolls back a config change.

import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../api/configTypes';
import { type Rollback, matchesRollback, prepareRollback } from '../lib/configs/rollback';
import { formatTimeWithSeconds } from '../lib/common/numberAndTimeFormat';
import { configPath } from '../lib/navigation/paths';
import { punct } from '../lib/common/punctuation';
import { ChangeReason } from './changeReason';
import { Empty, Loaded } from './queryStates';
import { useNamespaceName } from './namespaceLabels';
import { Dialog } from './dialogs';
import { Release } from './release';
import { UndoDialog } from './release/deliveryAndUndo';

/** `atMs`: the audit timestamp of the change; defaults to the latest change. */
export function RollBackDialog({ name, atMs, onClose }: { name: ConfigName; atMs?: number; onClose: () => void }) {
  const { t, i18n } = useTranslation();
  const place = useNamespaceName()(name.namespaceId);
  // Refetch only after the server rejects the rollback.
  const query = useQuery({
    queryKey: ['rollback', name, atMs],
    queryFn: () => prepareRollback(name, atMs),
    staleTime: 'static',
    gcTime: 0,
  });
  const rollback = query.data;
  const names = { name: name.dataId, place };

  // A rotation changes every config that uses the secret, so it is reverted as a whole.
  if (rollback?.outcome === 'rotation' && rollback.rotation)
    return <UndoDialog completed={{ release: rollback.rotation }} needsConfirmation onClose={onClose} />;

  if (!rollback?.change || matchesRollback(rollback.change))
    return <NothingToRollBack name={name} query={query} onClose={onClose} />;

  const { change, previous, laterChanges, rights } = rollback;
  const restoredVersion = previous?.atMs
    ? t('Restores the version from {{time}} by {{user}}', {
        time: formatTimeWithSeconds(previous.atMs, i18n.language),
        user: previous.user || t('another user'),
      })
    : t('Restores the oldest version in the history');
  return (
    <Release
      title={t('Roll back {{name}} in {{place}}?', names)}
      action={change.after ? t('Roll back {{name}}', names) : t('Delete {{name}}', names)}
      danger={!change.after}
      changes={[change]}
      allowed={rights}
      reason={t('Roll back {{name}}', names)}
      done={t('Rolled back {{name}} in {{place}}.', names)}
      onConflict={() => query.refetch()}
      onClose={onClose}
    >
      <p>
        {change.after ? restoredVersion : t('That change created this config, so rolling back deletes it.')}
        {change.after && previous?.message && (
          <>
            {punct(': ')}
            <ChangeReason change={previous} message={previous.message} />
          </>
        )}
      </p>
      {laterChanges > 0 && (
        <p className="warn">{t('The {{count}} later changes are also reverted.', { count: laterChanges })}</p>
      )}
      {rollback.rotation !== null && (
        <p className="warn">{t('A secret was rotated after that change. The rollback keeps its new value.')}</p>
      )}
      {rollback.isRecreated && (
        <p className="warn">
          {t('The config was deleted and created again, so this restores the content from before the deletion.')}
        </p>
      )}
    </Release>
  );
}

/** Says why there is nothing to roll back. It also shows that the rollback is loading, or has failed to load. */
function NothingToRollBack({
  name,
  query,
  onClose,
}: {
  name: ConfigName;
  query: UseQueryResult<Rollback>;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const place = useNamespaceName()(name.namespaceId);
  const rollback = query.data;
  const explain = ({ change, outcome, isGrayRunning }: Rollback): string => {
    if (change) return t('The config already has the content from before that change');
    if (outcome === 'unchanged') return t('That publish changed nothing, so there is nothing to roll back');
    if (outcome !== 'gray') return t('The history has no earlier version');
    return isGrayRunning
      ? t('That change is a gray release. To revert it, stop the gray release')
      : t('That change belongs to a gray release that has been stopped');
  };
  return (
    <Dialog title={t('Roll back {{name}} in {{place}}', { name: name.dataId, place })} open onClose={onClose} wide>
      <Loaded query={query}>{loaded => <Empty title={explain(loaded)} />}</Loaded>
      <div className="row end">
        {rollback?.previous && (
          <Link className="button" to={`${configPath(name)}/history`} onClick={onClose}>
            {t('Open history')}
          </Link>
        )}
        {rollback?.isGrayRunning && (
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
