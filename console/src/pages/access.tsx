// Access: users, roles with their permissions, and tokens. Two additional pages are opened from the users.

import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import { useSession } from '../session';
import { Head, Tabs } from '../ui/pageHeader';
import { Effective } from './access/effectivePermissions';
import { Refused } from './access/clientAuthentication';
import { Roles } from './access/roles';
import { Tokens } from './access/tokens';
import { Users } from './access/users';

export function AccessPage() {
  const { t } = useTranslation();
  const { tab = '' } = useParams();
  const { isAdministrator } = useSession();
  if (tab === 'effective' || tab === 'refused') {
    return (
      <>
        <Head path={<Link to="/access">{t('Access')}</Link>} title={tab === 'effective' ? t('Effective permissions') : t('Client authentication')} />
        {tab === 'effective' ? <Effective /> : <Refused />}
      </>
    );
  }
  const tabs = [
    { to: '/access', name: t('Users') },
    { to: '/access/roles', name: t('Roles') },
    { to: '/access/tokens', name: t('API tokens') },
  ];
  return (
    <>
      <Head title={t('Access')}>
        {isAdministrator && (
          <Link className="button" to="/access/refused">
            {t('Client authentication')}
          </Link>
        )}
      </Head>
      <Tabs label={t('Access')} tabs={tabs} />
      {tab === 'roles' ? <Roles /> : tab === 'tokens' ? <Tokens /> : <Users />}
    </>
  );
}
