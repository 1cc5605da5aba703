// The dialog that clones selected configs to another namespace, group or Data ID.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigHit } from '../../api/configTypes';
import { useDebounced } from '../../lib/browser/debouncedValue';
import { useNamespaces, useRights } from '../../session';
import { Field } from '../../ui/formField';
import { PromotionDialog } from '../promotion/promotionDialog';
import { type Goal, GoalFields } from './targetFields';

/** A new name is planned after such a pause in typing, ms. */
const PAUSE_MS = 250;

export function Clone({ chosen, onClose }: { chosen: ConfigHit[]; onClose: () => void }) {
  const { t } = useTranslation();
  const { data: namespaces = [] } = useNamespaces();
  const rights = useRights();
  const [selected, setGoal] = useState<Goal>({ namespaceId: '', policy: 'SKIP' });
  const [typed, setTyped] = useState({ dataId: '', groupName: '' });
  const isTyping = useDebounced(typed, PAUSE_MS) !== typed;
  const isRenamed = typed.dataId !== '' || typed.groupName !== '';

  // A renamed clone stays in its namespace unless the user selects another.
  const [source = '', ...others] = new Set(chosen.map(one => one.namespaceId));
  const staysInSource = selected.namespaceId === '' && isRenamed && others.length === 0;
  const goal = staysInSource ? { ...selected, namespaceId: source } : selected;
  const request = {
    targetNamespaceId: goal.namespaceId,
    onlyNew: goal.policy === 'SKIP',
    configs: chosen.map(({ namespaceId, groupName, dataId }) => ({
      namespaceId,
      groupName,
      dataId,
      targetGroupName: typed.groupName || undefined,
      targetDataId: typed.dataId || undefined,
    })),
  };

  const nameField = (field: keyof typeof typed, label: string) => (
    <Field name={label}>
      <input
        value={typed[field]}
        placeholder={t('Same as the source')}
        pattern="[\w.:\-]+"
        title={t('Letters, digits and . : _ - without spaces')}
        onChange={event => setTyped({ ...typed, [field]: event.target.value })}
      />
    </Field>
  );
  return (
    <PromotionDialog request={request} isClone isReady={goal.namespaceId !== '' && !isTyping} onClose={onClose}>
      <div className="clone-fields">
        <GoalFields
          label={t('Target namespace')}
          among={namespaces.filter(({ namespace }) => rights.any('r', 'config', namespace))}
          goal={goal}
          onChange={setGoal}
        />
        {chosen.length === 1 && nameField('dataId', t('New Data ID'))}
        {nameField('groupName', t('New group'))}
      </div>
    </PromotionDialog>
  );
}
