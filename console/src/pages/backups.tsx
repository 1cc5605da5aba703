import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { download } from '../api/requests';
import { localizeMessage } from '../i18n/serverMessages';
import { useBackups } from '../lib/cluster/backupStatus';
import { formatBytes } from '../lib/common/numberAndTimeFormat';
import { punct } from '../lib/common/punctuation';
import { useSession } from '../session';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Loaded } from '../ui/queryStates';
import { PageHeader } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';

/** Backup download and the status of scheduled backups. */
export function Backups() {
  const { t } = useTranslation();
  const [users, setUsers] = useState(true);
  const [secrets, setSecrets] = useState(true);
  const [allowStale, setAllowStale] = useState(false);
  const [busy, setBusy] = useState(false);
  const attempt = useBackgroundAction();
  const { isAdministrator } = useSession();
  const save = (): void => {
    setBusy(true);
    void attempt(() =>
      download('v3/console/rnacos/backup', { users, secrets, allowStale }).finally(() => setBusy(false)),
    );
  };
  const query = useBackups();
  return (
    <>
      <PageHeader title={t('Backups')} about={t('All cluster data in one file.')}>
        {isAdministrator && (
          <button type="button" className="button main" disabled={busy} onClick={save}>
            {busy ? t('Creating the backup…') : t('Download a backup')}
          </button>
        )}
      </PageHeader>
      <div className="pad stack" style={{ maxWidth: 640 }}>
        {isAdministrator && (
          <>
            <label className="pick">
              <input type="checkbox" checked={users} onChange={event => setUsers(event.target.checked)} />
              {t('Include users, permissions and the audit log')}
            </label>
            <label className="pick">
              <input
                type="checkbox"
                checked={users && secrets}
                disabled={!users}
                onChange={event => setSecrets(event.target.checked)}
              />
              {t(
                'Include password hashes and the token signing key. Without them, every user needs a new password after a restore.',
              )}
            </label>
            <label className="pick">
              <input type="checkbox" checked={allowStale} onChange={event => setAllowStale(event.target.checked)} />
              {t('Allow an outdated backup if this node has no quorum')}
            </label>
            <p className="second">
              {users && secrets
                ? t(
                    'Anyone with this file can read all configs and log in as any user. Protect it like an administrator password.',
                  )
                : t('Anyone with this file can read all configs.')}
            </p>
            <p className="second">
              {t('To restore the cluster or individual configs, run:')} <code>rnacos restore</code>
            </p>
          </>
        )}
        <Loaded query={query}>
          {({ node, plan, last }) =>
            plan ? (
              <section className="stack" aria-label={t('Scheduled backups on this node')}>
                <p>
                  {t('Node {{node}} writes a backup to {{dir}} every {{hours}} h and keeps the latest {{keep}}.', {
                    node,
                    keep: plan.keep,
                    dir: plan.dir,
                    hours: Number((plan.everyMs / 3_600_000).toFixed(2)),
                  })}
                </p>
                <p>
                  {last.goodMs ? (
                    <>
                      {t('Latest complete backup:')} <Time ms={last.goodMs} />
                      {punct(', ')}
                      {formatBytes(last.bytes)}
                    </>
                  ) : (
                    t('No backup yet.')
                  )}
                </p>
                {last.failure && (
                  <div className="note warn" role="status">
                    <p>{t('The last backup failed: {{why}}', { why: localizeMessage(last.failure) })}</p>
                  </div>
                )}
              </section>
            ) : (
              <p>{t('Node {{node}} has no scheduled backups. Set RNACOS_BACKUP_DIR to enable them.', { node })}</p>
            )
          }
        </Loaded>
      </div>
    </>
  );
}
