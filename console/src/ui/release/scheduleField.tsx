// The scheduled time of a proposal: entered in the browser's time zone, sent in ms since 1970.

import i18next from 'i18next';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { formatSchedule } from '../../lib/common/numberAndTimeFormat';
import { msOf, partsOf, timeOf } from '../../lib/common/dateInput';
import { Field } from '../formField';

/** A day and a time as they were typed. */
export type When = ReturnType<typeof partsOf>;

export const isSet = ({ day, time }: When): boolean => day !== '' || time.trim() !== '';

/** `undefined` while the time is incomplete. The date defaults to today. */
export function enteredMsOf({ day, time }: When): number | undefined {
  const clock = timeOf(time);
  return clock === undefined ? undefined : msOf(day || partsOf(Date.now()).day, clock);
}

/** The chosen time; `undefined` for none. */
export function atMsOf(when: When): number | undefined {
  if (!isSet(when)) return undefined;
  const atMs = enteredMsOf(when);
  if (!atMs) throw new Error(i18next.t('Enter a time in 24-hour format, such as 22:30.'));
  if (atMs <= Date.now()) throw new Error(i18next.t('This time is in the past. Choose a later one.'));
  return atMs;
}

export function TimeField({ when, onChange }: { when: When; onChange: (when: When) => void }) {
  const { t, i18n } = useTranslation();
  const [openedMs] = useState(() => Date.now());
  const today = partsOf(openedMs).day;
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  const atMs = enteredMsOf(when);
  const help =
    atMs && atMs <= openedMs
      ? t('This time is in the past. Choose a later one.')
      : atMs
        ? t('Scheduled for {{time}}.', { time: formatSchedule(atMs, i18n.language) })
        : t('In your time zone, {{zone}}. Leave empty for no schedule.', { zone: timeZone });
  return (
    <Field name={t('Publish at')} help={help}>
      <span className="row release-time">
        <input
          type="date"
          min={today}
          value={when.day}
          onChange={event => onChange({ ...when, day: event.target.value })}
        />
        <input
          className="time"
          placeholder="22:30"
          aria-label={t('{{label}}: time', { label: t('Publish at') })}
          value={when.time}
          onChange={event => onChange({ ...when, time: event.target.value })}
        />
      </span>
    </Field>
  );
}
