// A live sync that is interrupted, or that has left differences between the registries.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { localizeMessage } from '../../i18n/serverMessages';
import { type Status, syncStateOf } from '../../lib/migration/liveSync';
import { punct } from '../../lib/common/punctuation';
import { Problem } from './problemCard';

export function SyncProblem({ status }: { status: Status }) {
  const { t } = useTranslation();
  const isOutOfSync = syncStateOf(status) === 'outOfSync';
  return (
    <Problem
      title={isOutOfSync ? t('Live sync has left differences') : t('Live sync is interrupted')}
      isWarning={isOutOfSync}
      facts={[status.url, status.error && localizeMessage(status.error)].filter(Boolean).join(punct(', '))}
      actions={
        <Link className="button" to="/migration/following">
          {t('Open live sync')}
        </Link>
      }
    />
  );
}
