import { useTranslation } from 'react-i18next';
import type { Instance } from '../api/serviceTypes';
import { localizeMessage } from '../i18n/serverMessages';
import { Time } from './timestamp';

/** The status of an instance, with the reason and start time if it is unhealthy. */
export function InstanceStatus({ one }: { one: Instance }) {
  const { t } = useTranslation();
  const isFailing = one.enabled && !one.healthy;
  // A persistent instance counts as healthy until a check finds something else, and some are never checked.
  const isChecked = one.ephemeral || !!one.check;
  return (
    <span className={isFailing ? 'bad' : one.enabled && isChecked ? 'good' : 'second'}>
      {!one.enabled ? t('Offline') : !one.healthy ? t('Unhealthy') : isChecked ? t('Healthy') : t('No health check')}
      {!one.ephemeral && <span className="tag">{t('persistent')}</span>}
      {one.registered === false && <span className="under">{t('not registered; stays offline when it returns')}</span>}
      {one.isCheckForbidden && <span className="under warn">{t('this server is not allowed to check it')}</span>}
      {one.isKept && <span className="under warn">{t('retained after its proxy connection closed')}</span>}
      {isFailing && one.check?.error && (
        <span className="under">
          {t('{{error}}, {{count}} times', { error: localizeMessage(one.check.error), count: one.check.failures })}
        </span>
      )}
      {isFailing && !one.check && !!one.lastBeatMs && (
        <span className="under">
          {t('last heartbeat')} <Time ms={one.lastBeatMs} />
        </span>
      )}
      {isFailing && !!one.sinceMs && (
        <span className="under">
          {t('since')} <Time ms={one.sinceMs} />
        </span>
      )}
      {!!one.untilMs && (
        <span className="under">
          {t('until')} <Time ms={one.untilMs} />
        </span>
      )}
    </span>
  );
}
