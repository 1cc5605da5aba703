import { useTranslation } from 'react-i18next';
import type { Session } from '../api/sessionTypes';
import { joinList } from '../lib/common/punctuation';
import { PageHeader } from '../ui/pageHeader';

/** The page for a user without any role. */
export function NoPermissions({ user, outsider }: { user: string; outsider: NonNullable<Session['outsider']> }) {
  const { t } = useTranslation();
  return (
    <>
      <PageHeader title={t('{{name}} has no permissions yet', { name: user })} />
      <p>{t('Ask an administrator for a role: {{names}}.', { names: joinList(outsider.administrators) })}</p>
      {outsider.lacksGroups && (
        <p className="second">
          {t('The identity provider did not send the group claim “{{claim}}”.', { claim: outsider.missingClaim ?? '' })}
        </p>
      )}
    </>
  );
}
