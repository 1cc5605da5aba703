// The number of a new version of a prompt or skill.

import { useTranslation } from 'react-i18next';
import { Field } from '../../ui/formField';
import { type Entry, newestOf } from './entryLoading';
import { compare, isVersion } from './versionNumbers';

/** Only a version above the published ones becomes the latest. */
export const isFree = (entry: Entry | null, version: string): boolean =>
  isVersion(version) && compare(version, newestOf(entry)) > 0;

export function NumberField({
  entry,
  value,
  onChange,
}: {
  entry: Entry | null;
  value: string;
  onChange: (typed: string) => void;
}) {
  const { t } = useTranslation();
  const error = !isVersion(value)
    ? t('Enter a version such as 1.2.0.')
    : isFree(entry, value)
      ? undefined
      : t('Enter a version higher than {{version}}.', { version: newestOf(entry) });
  return (
    <Field name={t('New version')} help={t('This becomes the default version.')} error={error}>
      <input className="mono" value={value} maxLength={64} onChange={event => onChange(event.target.value.trim())} />
    </Field>
  );
}
