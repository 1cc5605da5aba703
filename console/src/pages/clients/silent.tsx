import { useTranslation } from 'react-i18next';
import { inList } from '../../lib/punctuation';

/** Says which nodes did not answer, so that nobody takes the list for complete. */
export function SilentNodes({ ids }: { ids: number[] }) {
  const { t } = useTranslation();
  if (ids.length === 0) return null;
  return (
    <div className="note warn" role="status">
      <p>{t('Clients of nodes {{nodes}} are not listed because the nodes did not respond.', { count: ids.length, nodes: inList(ids) })}</p>
    </div>
  );
}
