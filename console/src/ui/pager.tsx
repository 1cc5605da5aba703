import { useEffect } from 'react';
import { useTranslation } from 'react-i18next';
import { useFilters } from './urlFilters';

export function Pager({ total, size, what }: { total: number; size: number; what: string }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const page = Math.max(1, Number(filter('page')) || 1);
  const pages = Math.max(1, Math.ceil(total / size));
  const go = (to: number): void => setFilters({ page: to === 1 ? '' : String(to) });
  // The last pages disappear when their rows are deleted.
  useEffect(() => {
    if (page > pages) go(pages);
  });
  return (
    <div className="foot">
      <span>{what}</span>
      <span className="grow" />
      {pages > 1 && (
        <>
          <button type="button" className="button" disabled={page <= 1} onClick={() => go(page - 1)}>
            {t('Previous')}
          </button>
          <span>{t('{{page}} of {{pages}}', { page, pages })}</span>
          <button type="button" className="button" disabled={page >= pages} onClick={() => go(page + 1)}>
            {t('Next')}
          </button>
        </>
      )}
    </div>
  );
}
