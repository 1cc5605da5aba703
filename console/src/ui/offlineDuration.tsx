import { useTranslation } from 'react-i18next';
import { Field } from './formField';

/** How long instances stay offline; `seconds` is the default. */
export function OfflineDurationField({ seconds }: { seconds?: number }) {
  const { t } = useTranslation();
  return (
    <Field name={t('Duration')}>
      <select name="seconds" defaultValue={seconds ?? ''}>
        <option value="">{t('Until brought online')}</option>
        <option value="1800">{t('30 minutes')}</option>
        <option value="3600">{t('1 hour')}</option>
        <option value="7200">{t('2 hours')}</option>
        <option value="28800">{t('8 hours')}</option>
      </select>
    </Field>
  );
}

export const secondsOf = (form: FormData): number => Number(form.get('seconds') ?? 0);
