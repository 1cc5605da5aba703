// Access: users, roles with their permissions, and tokens. Two additional pages are opened from the users.

import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import { useSession } from '../session';
import { PageHeader, Tabs } from '../ui/pageHeader';
import { EffectivePermissions } from './access/effectivePermissions';
import { ClientAuthentication } from './access/clientAuthentication';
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
        <PageHeader
          path={<Link to="/access">{t('Access')}</Link>}
          title={tab === 'effective' ? t('Effective permissions') : t('Client authentication')}
        />
        {tab === 'effective' ? <EffectivePermissions /> : <ClientAuthentication />}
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
      <PageHeader title={t('Access')}>
        {isAdministrator && (
          <Link className="button" to="/access/refused">
            {t('Client authentication')}
          </Link>
        )}
      </PageHeader>
      <Tabs label={t('Access')} tabs={tabs} />
      {tab === 'roles' ? <Roles /> : tab === 'tokens' ? <Tokens /> : <Users />}
    </>
  );
}
