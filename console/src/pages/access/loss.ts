// What applications notice when a user, a role or a permission is taken away.

import { useTranslation } from 'react-i18next';
import { useSession } from '../../session';

/** `text` says that applications are rejected. That is only so while logins are required. */
export function useLossText(): (text: string) => string {
  const { t } = useTranslation();
  const { loginsRequired } = useSession();
  return text => (loginsRequired ? text : t('This applies to the console and the admin API immediately. Applications are not affected until client authentication is enabled.'));
}
