// Choosing the share of a gray release by percent.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, GrayVersion } from '../../api';
import { messageOf } from '../../lib/format';
import { type ConfigRights, planPercent, ruleOf } from '../../lib/published';
import { changeOf } from '../../lib/release';
import { Field } from '../../ui/parts';
import { Release } from '../../ui/release';
import { Share } from '../../ui/release/share';

export const canExpand = (gray: GrayVersion): boolean => ruleOf(gray).type === 'percent' && parseInt(ruleOf(gray).expr) < 100;

/** A field for the share, and the rule for its value. `least`: the share of the running release. */
export function usePercentField(name: ConfigName, initial: number, { grayName = 'percent', least = 1, enabled = true }) {
  const { t } = useTranslation();
  const [typed, setTyped] = useState(String(initial));
  const percent = Number(typed);
  const isValid = Number.isInteger(percent) && percent >= least && percent <= 100;
  const { data: plan, error } = useQuery({ queryKey: ['percent', name, grayName, least, percent], queryFn: () => planPercent(name, percent, grayName), enabled: enabled && isValid, gcTime: 0, retry: false });
  const problem = isValid ? error && messageOf(error) : t('Enter a whole number from {{least}} to 100.', { least });
  const field = (
    <>
      <Field name={t('Percentage of clients')} error={problem ?? ''}>
        <input type="number" min={least} max={100} required autoFocus aria-invalid={Boolean(problem)} value={typed} onChange={event => setTyped(event.target.value)} />
      </Field>
      {plan && <Share plan={plan} />}
    </>
  );
  return { field, expression: plan?.expression ?? '' };
}

export function Expand({ name, gray, rights, onClose }: { name: ConfigName; gray: GrayVersion; rights: ConfigRights; onClose: () => void }) {
  const { t } = useTranslation();
  const [{ grayName }, rule] = [gray, ruleOf(gray)];
  const least = parseInt(rule.expr);
  const { field, expression } = usePercentField(name, least < 50 ? 50 : 100, { grayName, least });
  return (
    <Release
      title={t('Expand the gray release')}
      action={t('Expand')}
      changes={[changeOf(name, gray, gray.content, {}, { grayName, grayRule: JSON.stringify({ ...rule, expr: expression || rule.expr }) })]}
      asked={expression}
      isReady={expression !== ''}
      allowed={rights}
      done={t('Expanded the gray release.')}
      onClose={onClose}
    >
      {field}
    </Release>
  );
}
