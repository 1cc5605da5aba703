import { useTranslation } from 'react-i18next';
import { useFilters } from './urlFilters';

export interface StatusChoice {
  status: string;
  name: string;
  count: number;
}

/** Sets the filter `status` of a list. */
export function StatusFilter({ choices }: { choices: StatusChoice[] }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  return (
    <select
      aria-label={t('Filter by status')}
      value={filter('status')}
      onChange={event => setFilters({ status: event.target.value })}
    >
      <option value="">{t('Any status')}</option>
      {choices.map(({ status, name, count }) => (
        <option key={status} value={status}>
          {name} ({count})
        </option>
      ))}
    </select>
  );
}
