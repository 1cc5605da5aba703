import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { remove } from '../../api';
import type { User } from '../../lib/following';
import { useRefresh } from '../../session';
import { FormDialog, STAY } from '../../ui/parts';
import { Reasons } from './reasons';
import { Users } from './remaining';
import { FOLLOW } from './status';

/** Ends following. If somebody still uses the other registry, it names them and changes nothing at first. */
export function Finish({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [remaining, setRemaining] = useState<User[]>([]);
  const [force, setForce] = useState(false);
  const users = remaining.filter(one => one.kind !== 'difference');
  const differences = remaining.filter(one => one.kind === 'difference').map(one => `${one.service}: ${one.who}`);
  return (
    <FormDialog
      title={t('Finish?')}
      action={remaining.length > 0 ? t('Finish anyway') : t('Finish')}
      danger={remaining.length > 0 || force}
      wide={remaining.length > 0}
      onClose={onClose}
      onDo={async () => {
        const told = await remove<{ done: boolean; remaining: User[] }>(FOLLOW, { force: force || remaining.length > 0 });
        setRemaining(told.remaining);
        await refresh();
        return told.done ? null : STAY;
      }}
    >
      {remaining.length > 0 ? (
        <>
          {users.length > 0 && <p role="alert">{t('These still use the other registry. If you finish now, they no longer find the applications here, and are not found by them.')}</p>}
          {users.length > 0 && <Users users={users} />}
          {differences.length > 0 && <p role="alert">{t('The sides are not equal. If you finish now, they stay so.')}</p>}
          {differences.length > 0 && <Reasons lines={differences} />}
        </>
      ) : (
        <>
          <p>{t('The copies on both sides are withdrawn. Configs stay as they are.')}</p>
          <label className="pick">
            <input type="checkbox" checked={force} onChange={event => setForce(event.target.checked)} />
            {t('The other registry is gone: do not ask it')}
          </label>
        </>
      )}
    </FormDialog>
  );
}
