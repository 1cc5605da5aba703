// Load and events of a span: on the overview, and in Activity.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../api/requests';
import { actionLabelOf, targetOf } from '../lib/audit/rowFormat';
import { formatClockTime } from '../lib/common/numberAndTimeFormat';
import { type ActivityPage, type ActivityEvent, type ActivityFilter, fetchActivity } from '../lib/audit/activityEvents';
import { totalLoad } from '../lib/cluster/loadSeries';
import { type AxisMarker, numbered, axisMarkers } from '../lib/cluster/axisMarkers';
import { joinList, punct } from '../lib/common/punctuation';
import { type Range, type Span, spanOf } from '../lib/common/timeRanges';
import type { NodeMetrics } from '../pages/cluster';
import { useRights, useSession } from '../session';
import { Axis, type Mark } from './timeAxis';

/** Maximum number of services that are named on a mark. */
const NAMED_MAX = 3;

/** Maximum number of recent changes that are counted. */
const CHANGES_MAX = 500;

/** Fetches the data for `Load`; disabled without a range. Only administrators get node metrics. */
export function useLoad(range: Range | undefined, about: ActivityFilter) {
  const { isAdministrator } = useSession();
  const sees = { losses: useRights().any('r', 'naming'), logins: false, nodes: false };
  return useQuery({
    queryKey: ['load', range, about],
    enabled: range !== undefined,
    queryFn: async () => {
      const span = spanOf(range!);
      const trends = isAdministrator
        ? get('v3/console/rnacos/trends', { range: range === 'hour' ? 'hour' : 'day' })
        : null;
      const [nodes, activityPage] = await Promise.all([
        trends,
        fetchActivity({ ...about, ...span }, sees, CHANGES_MAX),
      ]);
      return { span, nodes, activityPage };
    },
    // The axis stays while the user types a filter.
    placeholderData: before => (range ? before : undefined),
    refetchInterval: range === 'hour' ? 15_000 : 60_000,
    retry: false,
  });
}

/** `nodes`: without them, only events are shown. `to`: the page of what has happened between two moments. */
export function Load({
  span,
  nodes,
  activityPage,
  to,
}: {
  span: Span;
  nodes: NodeMetrics[] | null;
  activityPage: ActivityPage;
  to: (part: Span) => string;
}) {
  const { t } = useTranslation();
  const { all, hasMore } = activityPage;
  const wide = span.toMs - span.fromMs;
  const lanes = nodes && [
    { name: t('Requests'), values: totalLoad(nodes, ['http', 'grpc'], span.fromMs, wide) },
    { name: t('Pushes'), values: totalLoad(nodes, ['pushes'], span.fromMs, wide) },
    { name: t('Server errors'), values: totalLoad(nodes, ['errors'], span.fromMs, wide), countsErrors: true },
  ];
  const notify = (one: ActivityEvent): string => {
    if (one.act) {
      const { name, isText } = targetOf(one.act);
      return `${t(actionLabelOf(one.act))}${punct(', ')}${isText ? t(name) : name}`;
    }
    if (!one.loss) return '';
    return one.isBack
      ? t('{{name}} recovered', { name: one.loss.name })
      : t('{{name}} lost all instances', { name: one.loss.name });
  };
  const markOf = (pin: AxisMarker<ActivityEvent>): Mark => {
    const changes = pin.rows.filter(one => one.act).length;
    const losses = pin.rows.filter(one => one.loss && !one.isBack);
    const [lost] = losses;
    const count = pin.hasMore
      ? t('{{many}} changes', { many: numbered(changes, true) })
      : t('{{count}} changes', { count: changes });
    const ofServices = (lost ? losses : pin.rows.filter(one => one.loss)).map(notify);
    const named = [
      ...ofServices.slice(0, NAMED_MAX),
      ...(ofServices.length > NAMED_MAX ? [t('and {{count}} more', { count: ofServices.length - NAMED_MAX })] : []),
    ];
    const ofChanges = changes === 1 && pin.rows.length === 1 ? `${count}${punct(': ')}${notify(pin.rows[0]!)}` : count;
    const hasChanges = changes > 0 || pin.hasMore;
    const pinLabel = [
      named.length > 0 && `${t('{{count}} services', { count: ofServices.length })}${punct(': ')}${joinList(named)}`,
      hasChanges && ofChanges,
    ]
      .filter(Boolean)
      .join(punct('; '));
    // A red mark counts lost services, not the changes around them.
    const many = lost || !hasChanges ? String(ofServices.length) : numbered(changes, pin.hasMore);
    return {
      atMs: pin.toMs,
      many,
      text: `${formatClockTime(new Date(lost?.atMs ?? pin.fromMs))} ${pinLabel}`,
      to: to({ fromMs: pin.fromMs, toMs: pin.toMs + 1 }),
      isBad: lost !== undefined,
    };
  };
  const marksFor = (widthPx: number): Mark[] =>
    axisMarkers(all, hasMore ? span.fromMs : undefined, wide, widthPx).map(markOf);
  return (
    <Axis
      span={span}
      lanes={lanes ?? []}
      marksFor={marksFor}
      count={numbered(all.filter(one => one.act).length, hasMore)}
    />
  );
}
