// Fields that select the namespace for a new, imported or cloned config.

import { useTranslation } from 'react-i18next';
import type { Namespace } from '../../api/configTypes';
import { useNamespaces, useRights } from '../../session';
import { NamespaceOptions } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import { useFilters } from '../../ui/urlFilters';

/** Namespaces into which this user may write something, or with `whole` everything, and the one to begin with. */
export function useWritable(whole = false) {
  const { data = [] } = useNamespaces();
  const rights = useRights();
  const [filter] = useFilters();
  const own = data.filter(one =>
    whole ? rights.all('w', 'config', one.namespace) : rights.any('w', 'config', one.namespace),
  );
  return { own, first: (own.find(one => one.namespace === (filter('namespaceId') || 'public')) ?? own[0])?.namespace };
}

export function NamespaceField({ label }: { label: string }) {
  const { own, first } = useWritable();
  return (
    <Field name={label}>
      <select key={first} name="namespaceId" required defaultValue={first}>
        <NamespaceOptions of={own} />
      </select>
    </Field>
  );
}

export interface Goal {
  namespaceId: string;
  policy: string;
}

/** `canStop`: "stop at the first one" is a choice. */
export function GoalFields({
  label,
  among,
  goal,
  canStop = false,
  onChange,
}: {
  label: string;
  among: Namespace[];
  goal: Goal;
  canStop?: boolean;
  onChange: (goal: Goal) => void;
}) {
  const { t } = useTranslation();
  return (
    <>
      <Field name={label}>
        <select
          required
          value={goal.namespaceId}
          onChange={event => onChange({ ...goal, namespaceId: event.target.value })}
        >
          {goal.namespaceId === '' && <option value="" />}
          <NamespaceOptions of={among} />
        </select>
      </Field>
      <Field name={t('If a config exists')}>
        <select value={goal.policy} onChange={event => onChange({ ...goal, policy: event.target.value })}>
          <option value="SKIP">{t('Skip')}</option>
          <option value="OVERWRITE">{t('Overwrite')}</option>
          {canStop && <option value="ABORT">{t('Abort')}</option>}
        </select>
      </Field>
    </>
  );
}
