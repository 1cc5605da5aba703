// Why a plan holds a config back, and what the user can do about it.

import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../../i18n/serverMessages';
import { joinList } from '../../lib/common/punctuation';
import type { PlanItem } from '../../lib/environments/promotionPlan';
import { revealed } from '../../lib/text/invisibleChars';
import { useNamespaceName } from '../../ui/namespaceLabels';

interface Props {
  item: PlanItem;
  to: string;
}

/** The sentence introduces the `heldKeys` of the item, if it has any. */
export function HoldReason({ item, to }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName()(to);
  switch (item.reason) {
    case 'no-target-value':
      return t('{{place}} has no value for these environment-specific keys:', { place });
    case 'no-source-item':
      return t('Only {{place}} has the list items with these environment-specific keys:', { place });
    case 'missing-placeholder':
      return t('In {{place}}, these environment-specific keys have placeholders for keys that would be removed:', {
        place,
      });
    case 'unparsable':
      return t(
        'The source or the target cannot be parsed, or their formats differ, so these keys cannot be preserved:',
      );
    case 'ambiguous':
      return t('The two versions cannot be matched with certainty, so these keys cannot be preserved:');
    case 'encrypted':
      return t('The content is encrypted by the client, so these keys cannot be preserved:');
    case 'missing-secret':
      return t('It uses secrets that {{place}} does not have. Create them there first: {{names}}', {
        place,
        names: joinList(item.missingSecrets),
      });
    case 'no-secret-access':
      return t(
        'It uses secrets for which you have no write permission in {{place}}. Ask an administrator for it: {{names}}',
        { place, names: joinList(item.forbiddenSecrets ?? []) },
      );
    case 'other-suffix':
      return t('{{place}} has this config with the suffix of another environment.', { place });
    case 'no-access':
      return t('You cannot read this config in the source or the target.');
    default:
      return t('The server holds this config back: {{reason}}', { reason: item.reason });
  }
}

/** The cause that the server names, and the ways out that the dialog has no control for. */
export function HoldDetails({ item, to }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName()(to);
  return (
    <>
      {item.cause && (
        <p className="second">{t('Details: {{cause}}', { cause: revealed(localizeMessage(item.cause)) })}</p>
      )}
      {item.reason === 'missing-placeholder' && (
        <p className="second">
          {t(
            'To keep these values, first define the missing keys in the source, or replace the placeholders in {{place}}.',
            { place },
          )}
        </p>
      )}
      {item.reason === 'other-suffix' && (
        <p className="second">
          {t(
            'To update that config, clone this one alone: enter the Data ID from {{place}}, and choose Overwrite. To create a second config, promote or clone this one alone.',
            { place },
          )}
        </p>
      )}
    </>
  );
}
