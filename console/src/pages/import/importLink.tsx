import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { useSession } from '../../session';

/** Location state that opens the import with its file field. */
export const FROM_FILE = 'from-file';

/** A link to the import, for users with permission. */
export function FromNacos({ isMain = false }: { isMain?: boolean }) {
  const { t } = useTranslation();
  const session = useSession();
  if (!session.isAdministrator) return null;
  return (
    <Link className={isMain ? 'button main' : 'button'} to="/migration">
      {t('Import from Nacos')}
    </Link>
  );
}
