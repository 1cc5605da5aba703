// The filters of Activity. All of them are in the URL.

import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { ACTION_LABELS, isAdminOnlyAction } from '../../lib/audit/rowFormat';
import { KINDS, type Kind, type ActivityFilter } from '../../lib/audit/activityEvents';
import { msOf, partsOf, timeOf } from '../../lib/common/dateInput';
import { RANGES, type Range, type Span } from '../../lib/common/timeRanges';
import { useRights, useSession } from '../../session';
import { SearchField, useFilters } from '../../ui/urlFilters';

const MINUTE_MS = 60_000;

interface Chosen {
  /** If unset, all retained events are included. */
  range?: Range;
  moments?: Partial<Span>;
  about: Omit<ActivityFilter, keyof Span>;
}

export function useChosen(): Chosen {
  const [filter] = useFilters();
  const given = (name: string): string | undefined => filter(name).trim() || undefined;
  const [fromMs, toMs] = [Number(filter('from')) || undefined, Number(filter('to')) || undefined];
  const kind = (Object.keys(KINDS) as Kind[]).find(one => one === filter('kind'));
  return {
    range: RANGES.find(one => one === filter('range')),
    moments: fromMs || toMs ? { fromMs, toMs } : undefined,
    about: {
      part: given('part'),
      user: given('user'),
      namespaceId: given('namespaceId'),
      kind,
      action: given('action'),
      emergency: filter('emergency') === 'true' || undefined,
    },
  };
}

/** `children` are at the end of the last line. */
export function Filters({ children }: { children: ReactNode }) {
  const { t } = useTranslation();
  const [, setFilters] = useFilters();
  const { about } = useChosen();
  return (
    <div className="activity-filters" role="search">
      <div className="bar row">
        <div className="search">
          <SearchField name="part" label={t('Name, address or reason')} />
        </div>
        <div className="search">
          <SearchField name="user" label={t('User')} />
        </div>
        <KindSelect />
        <label className="pick">
          <input
            type="checkbox"
            checked={about.emergency ?? false}
            onChange={event => setFilters({ emergency: event.target.checked ? 'true' : '' })}
          />
          {t('Only emergency publishes')}
        </label>
      </div>
      <div className="bar row period">
        <Period />
        {children}
      </div>
    </div>
  );
}

/** A kind of thing, or one action. */
function KindSelect() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const rights = useRights();
  const [, setFilters] = useFilters();
  const { kind, action } = useChosen().about;
  const kinds: [Kind, string, boolean][] = [
    ['configs', t('Configs'), rights.any('r', 'config')],
    ['services', t('Services'), rights.any('r', 'naming')],
    ['proposals', t('Proposals'), rights.any('r', 'config') || rights.any('r', 'ai')],
    ['ai', 'AI', rights.any('r', 'ai')],
    ['namespaces', t('Namespaces'), true],
    ['access', t('Users, roles and tokens'), isAdministrator],
    ['logins', t('Logins'), isAdministrator],
    ['administration', t('Administration'), isAdministrator],
  ];
  const choose = (value: string): void =>
    setFilters(value in KINDS ? { kind: value, action: '' } : { kind: '', action: value });
  return (
    <select aria-label={t('Category')} value={action ?? kind ?? ''} onChange={event => choose(event.target.value)}>
      <option value="">{t('All categories')}</option>
      {kinds
        .filter(([one, , isOffered]) => isOffered || one === kind)
        .map(([one, name]) => (
          <option key={one} value={one}>
            {name}
          </option>
        ))}
      <optgroup label={t('Specific action')}>
        {action && !(action in ACTION_LABELS) && <option>{action}</option>}
        {Object.entries(ACTION_LABELS)
          .filter(([one]) => isAdministrator || !isAdminOnlyAction(one) || one === action)
          .map(([one, name]) => (
            <option key={one} value={one}>
              {t(name)}
            </option>
          ))}
      </optgroup>
    </select>
  );
}

function Period() {
  const { t } = useTranslation();
  const [, setFilters] = useFilters();
  const { range = '', moments } = useChosen();
  const [isAsked, setIsAsked] = useState(false);
  const names = { '': t('Any time'), hour: t('Last hour'), night: t('Last night'), day: t('Last 24 hours') };
  const choose = (range: string): void => {
    setIsAsked(false);
    setFilters({ range, from: '', to: '' });
  };
  return (
    <>
      <fieldset className="segments">
        <legend className="hidden">{t('Time range')}</legend>
        {(['', ...RANGES] as const).map(one => (
          <label key={one}>
            <input type="radio" name="range" checked={range === one && !moments} onChange={() => choose(one)} />
            {names[one]}
          </label>
        ))}
      </fieldset>
      {isAsked || moments ? (
        // The fields stay while the user empties them.
        <div className="row" onFocus={() => setIsAsked(true)}>
          <Moment name="from" label={t('Since')} autoFocus={isAsked} />
          <Moment name="to" label={t('Until')} />
        </div>
      ) : (
        <button type="button" className="button plain" onClick={() => setIsAsked(true)}>
          {t('Custom range…')}
        </button>
      )}
    </>
  );
}

/** `18:13` as the end includes that whole minute. */
function Moment({ name, label, autoFocus }: { name: 'from' | 'to'; label: string; autoFocus?: boolean }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const isEnd = name === 'to';
  const rest = isEnd ? '23:59' : '00:00';
  const ms = Number(filter(name));
  const { day, time } = partsOf(ms && isEnd ? ms - 1 : ms);
  const set = (day: string, time: string): void =>
    setFilters({ [name]: day && String(msOf(day, time) + (isEnd ? MINUTE_MS : 0)) });
  return (
    <span className="row">
      <label className="pick">
        <span className="second">{label}</span>
        <input
          type="date"
          value={day}
          autoFocus={autoFocus}
          onChange={event => set(event.target.value, time || rest)}
        />
      </label>
      <input
        key={time}
        className="time"
        defaultValue={time}
        placeholder={rest}
        aria-label={t('{{label}}: time', { label })}
        disabled={day === ''}
        onKeyDown={event => event.key === 'Enter' && event.currentTarget.blur()}
        onBlur={event => {
          const typed = timeOf(event.target.value);
          if (typed === undefined) event.target.value = time;
          else if (typed !== time) set(day, typed);
        }}
      />
    </span>
  );
}
