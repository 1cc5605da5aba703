import { useTranslation } from 'react-i18next';
import { revealed } from '../../lib/text/invisibleChars';

/** Maximum number of names that are listed. */
const NAMED = 30;

/** A list of keys or configs within a sentence. */
export function KeyList({ keys }: { keys: readonly string[] }) {
  const { t } = useTranslation();
  if (keys.length === 0) return null;
  return (
    <>
      <code>{revealed(keys.slice(0, NAMED).join(', '))}</code>{' '}
      {keys.length > NAMED && t('and {{count}} more', { count: keys.length - NAMED })}
    </>
  );
}
