import { useTranslation } from 'react-i18next';
import type { PercentPlan } from '../../lib/configs/publishedVersions';
import { joinList } from '../../lib/common/punctuation';

/** How many listeners a gray release by percent reaches. */
export function GrayReach({ plan: { reached, listening, silent } }: { plan: PercentPlan }) {
  const { t } = useTranslation();
  return (
    <p role="status" className={silent.length > 0 ? 'warn' : 'second'}>
      {t('Reaches {{reached}} of {{listening}} listening addresses.', { reached, listening })}{' '}
      {silent.length > 0 &&
        t('These nodes did not report their listeners: {{nodes}}', { nodes: joinList(silent.map(String)) })}
    </p>
  );
}
