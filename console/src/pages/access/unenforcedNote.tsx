// The limit of every permission while client authentication is disabled.

import { useTranslation } from 'react-i18next';
import { useSession } from '../../session';

export function UnenforcedNote() {
  const { t } = useTranslation();
  if (useSession().loginsRequired) return null;
  return (
    <p className="warn">
      {t(
        'Client authentication is disabled, so permissions limit only the console, the admin API and secrets. Anyone can still read and change configs and services through the client API.',
      )}
    </p>
  );
}
