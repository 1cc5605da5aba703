// After a publish on the config page: how many clients are updated, and Undo.

import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../../i18n/server';
import { sentence } from '../../lib/format';
import { type Change, type Released, grayKeyOf } from '../../lib/release';
import { scrollIntoViewRef } from '../../lib/sight';
import { useNamespaceName } from '../../ui/namespace';
import { Arrival, UndoButton } from '../../ui/release/after';
import { useGrayScope } from '../../ui/grayscope';

export interface Sent extends Released {
  change: Change;
}

/** `hasDraft`: the user has edited the config again. */
export function Arrived({ sent: { change, release, warnings = [] }, hasDraft, onUndone }: { sent: Sent; hasDraft: boolean; onUndone: () => unknown }) {
  const { t } = useTranslation();
  const who = useGrayScope();
  const place = useNamespaceName()(change.namespaceId);
  const gray = grayKeyOf(change);
  return (
    <div className={`note ${warnings.length > 0 ? 'warn' : hasDraft ? '' : 'good'}`} role="status" ref={scrollIntoViewRef}>
      <p>
        <strong>{gray ? t('Published to {{place}} as a gray version for {{who}}.', { place, who: who(gray) }) : t('Published to {{place}}.', { place })}</strong> <Arrival targets={[change]} />{' '}
        {warnings.map(one => sentence(localizeMessage(one))).join(' ')} {hasDraft && <strong>{t('Your later changes are not published yet.')}</strong>}
      </p>
      {change.before && <UndoButton made={{ release, changes: [change] }} onUndone={onUndone} />}
    </div>
  );
}
