// Describes the effect on applications of removing a user, role or permission.

import { useTranslation } from 'react-i18next';
import { useSession } from '../../session';

/** `text` warns that applications are rejected, which applies only if client authentication is enabled. */
export function useLossText(): (text: string) => string {
  const { t } = useTranslation();
  const { loginsRequired } = useSession();
  return text =>
    loginsRequired
      ? text
      : t(
          'This applies to the console and the admin API immediately. Applications are not affected until client authentication is enabled.',
        );
}
