import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../api';
import { moment } from '../lib/format';
import { type Happening, happened } from '../lib/happened';
import { RANGES, type Range, type Span, spanOf } from '../lib/span';
import { useSession } from '../session';
import { Events } from '../ui/events';
import { Load } from '../ui/load';
import { Empty, Failed, Loaded } from '../ui/loaded';
import { Head, useFilters } from '../ui/parts';
import type { OfNode } from './cluster';

/** So many events are shown until somebody asks for more. */
const FEW = 50;

const isAbout = (one: Happening, text: string): boolean =>
  (one.act ? `${one.act.target} ${one.act.user} ${one.act.address} ${one.act.reason ?? ''}` : `${one.loss.name} ${one.loss.groupName} ${one.loss.namespaceId}`).toLowerCase().includes(text.toLowerCase());

const REFRESH_MS: Record<Range, number> = { hour: 15_000, night: 60_000, day: 60_000 };

/** Load, changes and lost services on one time axis, and the way back from each change. */
export function Happened() {
  const { t, i18n } = useTranslation();
  const { isAdministrator } = useSession();
  const [filter, setFilters] = useFilters();
  const [count, setCount] = useState(FEW);
  const range = RANGES.find(one => one === filter('range')) ?? 'hour';
  const [from, to] = [Number(filter('from')), Number(filter('to'))];
  const chosen: Span | null = from && to ? { fromMs: from, toMs: to } : null;
  const part = filter('part');
  const query = useQuery({
    queryKey: ['happened', range, chosen && from < spanOf(range).fromMs ? from : 0],
    enabled: isAdministrator,
    queryFn: async () => {
      const span = spanOf(range);
      // A link may lead to what happened longer ago.
      const whole = chosen && chosen.fromMs < span.fromMs ? { ...span, fromMs: chosen.fromMs } : span;
      const [nodes, events] = await Promise.all([get<OfNode[]>('v3/console/rnacos/trends', { range: range === 'hour' ? 'hour' : 'day' }), happened(whole)]);
      return { span: whole, nodes, events };
    },
    refetchInterval: REFRESH_MS[range],
  });
  const names: Record<Range, string> = { hour: t('Last hour'), night: t('Last night'), day: t('Last 24 hours') };
  if (!isAdministrator) return <Failed error={new Error(t('Only administrators see what all users have done.'))} />;
  return (
    <>
      <Head title={t('What happened')} path={<Link to="/">{t('Overview')}</Link>} about={t('Load, changes and lost services on one time axis.')} />
      <div className="bar row" role="search">
        <fieldset className="segments">
          <legend className="hidden">{t('Period')}</legend>
          {RANGES.map(one => (
            <label key={one}>
              <input type="radio" name="range" checked={range === one} onChange={() => setFilters({ range: one === 'hour' ? '' : one, from: '', to: '' })} />
              {names[one]}
            </label>
          ))}
        </fieldset>
        <div className="search">
          <input type="search" value={part} aria-label={t('Only about')} placeholder={t('Config, service, address or user')} onChange={event => setFilters({ part: event.target.value, from: filter('from'), to: filter('to') })} />
        </div>
      </div>
      <Loaded query={query}>
        {({ span, nodes, events }) => {
          const about = events.all.filter(one => isAbout(one, part));
          const shown = chosen ? about.filter(one => one.atMs >= chosen.fromMs && one.atMs < chosen.toMs) : about;
          return (
            <>
              <Load span={span} nodes={nodes} happened={{ ...events, all: about }} to={({ fromMs, toMs }) => `/happened?${new URLSearchParams({ range, from: String(fromMs), to: String(toMs), part })}`} />
              <div className="section">
                <h2>{chosen ? moment(chosen.fromMs, i18n.language) : names[range]}</h2>
                <div className="row">
                  {chosen && (
                    <button type="button" className="button plain" onClick={() => setFilters({ from: '', to: '' })}>
                      {t('Show everything')}
                    </button>
                  )}
                  <Link to={`/access/audit?from=${span.fromMs}&to=${span.toMs}`}>{t('Audit log')}</Link>
                </div>
              </div>
              {shown.length > 0 ? (
                <Events all={shown.slice(0, count)} />
              ) : part ? (
                <Empty title={t('No event matches “{{text}}”', { text: part })} about={events.hasMore ? t('Only the newest changes were searched. The audit log has the older ones.') : t('Change the filter, or choose another period.')} />
              ) : (
                <Empty title={t('Nothing has happened')} about={t('No change, and no service has lost its last instance.')} />
              )}
              {shown.length > count && (
                <p className="names-more">
                  <button type="button" className="button plain" onClick={() => setCount(count + 10 * FEW)}>
                    {t('Show {{count}} more', { count: Math.min(10 * FEW, shown.length - count) })}
                  </button>
                </p>
              )}
            </>
          );
        }}
      </Loaded>
    </>
  );
}

