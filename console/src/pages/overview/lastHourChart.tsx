// The last hour as rates, and below them what has happened.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { reportedSpan } from '../../lib/cluster/loadSeries';
import { Load, useLoad } from '../../ui/loadChart';

export function LastHourChart() {
  const { t } = useTranslation();
  const { data } = useLoad('hour', {});
  if (!data) return null;
  const span = reportedSpan(data.span, data.nodes ?? []);
  const events = data.activityPage.all.filter(event => event.atMs >= span.fromMs);
  const activityPage = {
    ...data.activityPage,
    all: events,
    hasMore: data.activityPage.hasMore && events.length === data.activityPage.all.length,
  };
  return (
    <>
      <div className="section">
        <h2>{span.fromMs > data.span.fromMs ? t('Since startup') : t('Last hour')}</h2>
        <div className="row">
          <Link to="/activity?range=hour">{t('Timeline')}</Link>
          <Link to="/cluster">{t('More charts')}</Link>
        </div>
      </div>
      <div className="panel">
        <Load
          span={span}
          nodes={data.nodes}
          activityPage={activityPage}
          to={({ fromMs, toMs }) => `/activity?range=hour&from=${fromMs}&to=${toMs}`}
        />
      </div>
    </>
  );
}
