// Choosing the share of a gray release by percent.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, GrayVersion } from '../../api/configTypes';
import { messageOf } from '../../lib/common/numberAndTimeFormat';
import { type ConfigRights, planPercent, ruleOf } from '../../lib/configs/publishedVersions';
import { type GrayStep, changeOf } from '../../lib/configs/releases';
import { Field } from '../../ui/formField';
import { Release } from '../../ui/release';
import { GrayReach } from '../../ui/release/grayReach';
import { MissingChange, MissingChangeText, grayStateOf } from './mergeStableIntoGray';

export const canExpand = (gray: GrayVersion): boolean =>
  ruleOf(gray).type === 'percent' && parseInt(ruleOf(gray).expr) < 100;

/** A field for the share, and the rule for its value. `least`: the share of the running release. */
export function usePercentField(
  name: ConfigName,
  initial: number,
  { grayName = 'percent', least = 1, enabled = true },
) {
  const { t } = useTranslation();
  const [typed, setTyped] = useState(String(initial));
  const [isAccepted, setIsAccepted] = useState(false);
  const percent = Number(typed);
  const isValid = Number.isInteger(percent) && percent >= least && percent <= 100;
  const { data: plan, error } = useQuery({
    queryKey: ['percent', name, grayName, least, percent],
    queryFn: () => planPercent(name, percent, grayName),
    enabled: enabled && isValid,
    gcTime: 0,
    retry: false,
  });
  const problem = isValid ? error && messageOf(error) : t('Enter a whole number from {{least}} to 100.', { least });
  const field = (
    <>
      <Field name={t('Percentage of clients')} error={problem ?? ''}>
        <input
          type="number"
          min={least}
          max={100}
          required
          autoFocus
          aria-invalid={Boolean(problem)}
          value={typed}
          onChange={event => setTyped(event.target.value)}
        />
      </Field>
      {plan && <GrayReach plan={plan} />}
      {plan?.exceedsShare && (
        <label className="pick warn">
          <input
            type="checkbox"
            required
            checked={isAccepted}
            onChange={event => setIsAccepted(event.target.checked)}
          />
          {t(
            'Continue, although shared addresses make this reach {{reachedClients}} of {{clients}} clients. Labels can select fewer.',
            { ...plan },
          )}
        </label>
      )}
    </>
  );
  const isUsable = plan !== undefined && (!plan.exceedsShare || isAccepted);
  return { field, percent, expression: isUsable ? plan.expression : '', allowSharedAddresses: isAccepted };
}

export function Expand({
  name,
  gray,
  rights,
  onClose,
}: {
  name: ConfigName;
  gray: GrayVersion;
  rights: ConfigRights;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const [{ grayName }, rule] = [gray, ruleOf(gray)];
  const least = parseInt(rule.expr);
  const { field, percent, expression, allowSharedAddresses } = usePercentField(name, least < 50 ? 50 : 100, {
    grayName,
    least,
  });
  const state = useQuery({
    queryKey: ['gray base', name, grayName],
    queryFn: () => grayStateOf(name, grayName),
    gcTime: 0,
    retry: false,
  }).data;
  if (state && !state.base.isCurrent && state.base.md5 !== null)
    return <MissingChange name={name} state={state} rights={rights} onClose={onClose} />;
  const step: GrayStep = { action: 'expand', grayName, clients: { percent }, md5: gray.md5, allowSharedAddresses };
  return (
    <Release
      title={t('Expand the gray release')}
      action={t('Expand')}
      changes={[
        {
          ...changeOf(
            name,
            gray,
            gray.content,
            {},
            { grayName, grayRule: JSON.stringify({ ...rule, expr: expression || rule.expr }) },
          ),
          step,
        },
      ]}
      asked={expression}
      isReady={expression !== ''}
      allowed={rights}
      done={t('Expanded the gray release.')}
      onClose={onClose}
    >
      {field}
      {state && !state.base.isCurrent && (
        <p className="warn">
          <MissingChangeText state={state} />
        </p>
      )}
    </Release>
  );
}
