import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { useSession } from '../../session';

/** A button or text link to the import page, for users with permission. */
export function FromNacos({ isLine }: { isLine?: boolean }) {
  const { t } = useTranslation();
  const session = useSession();
  if (!session.isAdministrator) return null;
  const link = (
    <Link className={isLine ? undefined : 'button'} to="/migration">
      {t('Import from Nacos')}
    </Link>
  );
  if (!isLine) return link;
  return (
    <p className="second">
      {t('From a running server:')} {link}
    </p>
  );
}
