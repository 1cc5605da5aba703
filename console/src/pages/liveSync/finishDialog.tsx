import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { remove } from '../../api/requests';
import type { User } from '../../lib/migration/liveSync';
import { useRefresh } from '../../session';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Reasons } from './problemList';
import { Users } from './remainingClients';
import { useNotify } from '../../ui/actionNotice';
import { FOLLOW } from './statusQuery';

/** Finishes the sync. If applications still use the remote registry, the first attempt lists them and changes nothing. */
export function Finish({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [remaining, setRemaining] = useState<User[]>([]);
  const notify = useNotify();
  const [force, setForce] = useState(false);
  const users = remaining.filter(one => one.kind !== 'difference');
  const differences = remaining.filter(one => one.kind === 'difference').map(one => `${one.service}: ${one.who}`);
  return (
    <FormDialog
      title={t('Finish sync?')}
      action={remaining.length > 0 ? t('Finish anyway') : t('Finish')}
      danger={remaining.length > 0 || force}
      wide={remaining.length > 0}
      onClose={onClose}
      onDo={async () => {
        const finishResult = await remove(FOLLOW, {
          force: force || remaining.length > 0,
        });
        setRemaining(finishResult.remaining);
        if (finishResult.done && finishResult.warnings?.length)
          notify({ text: t('The sync is finishing.'), warnings: finishResult.warnings });
        await refresh();
        return finishResult.done ? null : STAY;
      }}
    >
      {remaining.length > 0 ? (
        <>
          {users.length > 0 && (
            <p role="alert">
              {t(
                'These applications still use the remote registry. If you finish now, they and the applications in this cluster can no longer discover each other.',
              )}
            </p>
          )}
          {users.length > 0 && <Users users={users} />}
          {differences.length > 0 && (
            <p role="alert">{t('The registries are out of sync. If you finish now, the differences remain.')}</p>
          )}
          {differences.length > 0 && <Reasons lines={differences} />}
        </>
      ) : (
        <>
          <p>{t('Synced instances are removed on both sides. Configs are kept.')}</p>
          <label className="pick">
            <input type="checkbox" checked={force} onChange={event => setForce(event.target.checked)} />
            {t('The remote registry is shut down; do not contact it')}
          </label>
        </>
      )}
    </FormDialog>
  );
}
