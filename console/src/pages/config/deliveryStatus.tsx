// After a publish on the config page: how many clients are updated, and Undo.

import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../../i18n/serverMessages';
import { sentence } from '../../lib/common/numberAndTimeFormat';
import type { FieldEdits } from '../../lib/configs/draftFields';
import { type Change, type Released, grayKeyOf } from '../../lib/configs/releases';
import { scrollIntoViewRef } from '../../lib/browser/scrollIntoView';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { DeliveryProgress, UndoButton } from '../../ui/release/deliveryAndUndo';
import { useGrayScope } from '../../ui/grayAudience';

export interface Sent extends Released {
  change: Change;
  /** The fields of the draft, which an undo restores. */
  edits: FieldEdits;
}

/** `hasDraft`: the user has edited the config again. */
export function PublishedNotice({
  sent: { change, release, warnings = [] },
  hasDraft,
  onUndone,
}: {
  sent: Sent;
  hasDraft: boolean;
  onUndone: () => unknown;
}) {
  const { t } = useTranslation();
  const who = useGrayScope();
  const place = useNamespaceName()(change.namespaceId);
  const gray = grayKeyOf(change);
  return (
    <div
      className={`note ${warnings.length > 0 ? 'warn' : hasDraft ? '' : 'good'}`}
      role="status"
      ref={scrollIntoViewRef}
    >
      <p>
        <strong>
          {gray
            ? t('Published to {{place}} as a gray version for {{who}}.', { place, who: who(gray) })
            : t('Published to {{place}}.', { place })}
        </strong>{' '}
        <DeliveryProgress targets={[change]} /> {warnings.map(one => sentence(localizeMessage(one))).join(' ')}{' '}
        {hasDraft && <strong>{t('Your later changes are not published yet.')}</strong>}
      </p>
      {change.before && <UndoButton completed={{ release, changes: [change] }} onUndone={onUndone} />}
    </div>
  );
}
