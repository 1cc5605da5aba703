// Activity: who has changed what, which services were lost and who has logged in, as far as the user may read it.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { useSearchParams } from 'react-router';
import { type ActivityCursor, fetchActivity } from '../lib/audit/activityEvents';
import { exportActivity } from '../lib/audit/activityExport';
import { type Span, spanOf } from '../lib/common/timeRanges';
import { useRights, useSession } from '../session';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Events } from '../ui/eventList';
import { Load, useLoad } from '../ui/loadChart';
import { Empty, Loaded, Missing } from '../ui/queryStates';
import { PageHeader } from '../ui/pageHeader';
import { useFilters } from '../ui/urlFilters';
import { Filters, useChosen } from './activity/filters';

const SIZE = 100;

export function Activity() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const sees = { losses: useRights().any('r', 'naming'), logins: isAdministrator, nodes: isAdministrator };
  const attempt = useBackgroundAction();
  const [params] = useSearchParams();
  const [filter, setFilters] = useFilters();
  const { range, moments, about } = useChosen();
  /** A range moves with the clock. A custom start and end replace it. */
  const wanted = () => ({ ...about, ...(moments ?? (range && spanOf(range))) });
  const from: ActivityCursor | undefined = filter('below')
    ? { below: Number(filter('below')), beforeMs: filter('before') ? Number(filter('before')) : undefined }
    : undefined;
  const query = useQuery({
    queryKey: ['activity', range, moments, about, from],
    queryFn: () => fetchActivity(wanted(), sees, SIZE, from),
    placeholderData: keepPreviousData,
    // Do not poll a search that scans many rows for few matches.
    refetchInterval: ({ state: { data } }) => !from && !(data?.older && !data.hasMore) && 15_000,
  });
  const load = useLoad(about.kind === 'logins' ? undefined : range, about);
  const pathOfPin = ({ fromMs, toMs }: Span): string => {
    const kept = [...params].filter(([name]) => !['from', 'to', 'below', 'before'].includes(name));
    return `/activity?${new URLSearchParams([...kept, ['from', String(fromMs)], ['to', String(toMs)]])}`;
  };
  const isFiltered = Object.values(about).some(Boolean);
  return (
    <>
      <PageHeader
        title={t('Activity')}
        about={
          isAdministrator
            ? t('Changes, service outages and logins.')
            : t('Changes and service outages for the resources that you can read.')
        }
      />
      <Filters>
        <button
          type="button"
          className="button export"
          onClick={() => void attempt(() => exportActivity(wanted(), sees))}
        >
          {t('Export')}
        </button>
      </Filters>
      {!query.error && <Missing query={load}>{t('Could not load the timeline.')}</Missing>}
      {load.data && <Load {...load.data} to={pathOfPin} />}
      <Loaded query={query}>
        {({ all, older }) => (
          <>
            {all.length > 0 ? (
              <Events all={all} caption={t('Activity')} withEffect />
            ) : isFiltered || moments || older ? (
              <Empty
                title={
                  about.part && !moments
                    ? t('No events match “{{text}}”', { text: about.part })
                    : t('No matching events')
                }
                about={
                  older
                    ? t('Only the most recent changes were searched. Select “Older” to continue.')
                    : t('Change the filter or the time range.')
                }
              />
            ) : (
              <Empty title={t('No activity')} about={t('There were no changes or service outages.')} />
            )}
            {(from || older) && (
              <div className="foot">
                <span className="grow" />
                {from && (
                  <button type="button" className="button" onClick={() => setFilters({})}>
                    {t('Newest')}
                  </button>
                )}
                {older && (
                  <button
                    type="button"
                    className="button"
                    onClick={() => setFilters({ below: String(older.below), before: String(older.beforeMs) })}
                  >
                    {t('Older')}
                  </button>
                )}
              </div>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}
