import { useTranslation } from 'react-i18next';
import { joinList } from '../../lib/common/punctuation';

/** Names the nodes that did not respond, so that the list is not mistaken for complete. */
export function UnreachableNodes({ ids }: { ids: number[] }) {
  const { t } = useTranslation();
  if (ids.length === 0) return null;
  return (
    <div className="note warn" role="status">
      <p>
        {t('Clients of nodes {{nodes}} are not listed because the nodes did not respond.', {
          count: ids.length,
          nodes: joinList(ids),
        })}
      </p>
    </div>
  );
}
