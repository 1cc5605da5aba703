// Events on a time axis. Those that are close together share a pin.

import { HOUR_MS } from '../common/timeRanges';

/** Maximum number of pins on an axis. */
const PINS_MAX = 24;
/** Width of a pin labelled `500+`, px. */
const PIN_PX = 42;

export interface AxisMarker<Row> {
  fromMs: number;
  toMs: number;
  rows: Row[];
  /** The event list was truncated. */
  hasMore: boolean;
}

/** `500+`: there are more. */
export const numbered = (count: number, hasMore: boolean): string => `${count}${hasMore ? '+' : ''}`;

/**
 * Newest first, as the audit has them. With `startMs`, the oldest pin represents additional events since then, too. Pins that are at
 * their `toMs` do not overlap on an axis of this width.
 */
export function axisMarkers<Row extends { atMs: number }>(
  rows: Row[],
  startMs?: number,
  spanMs = HOUR_MS,
  widthPx = Infinity,
): AxisMarker<Row>[] {
  const apartMs = spanMs * Math.max(1 / PINS_MAX, PIN_PX / widthPx);
  const all: AxisMarker<Row>[] = [];
  for (const row of rows) {
    const last = all.at(-1);
    if (last && last.toMs - row.atMs < apartMs) {
      last.rows.push(row);
      last.fromMs = row.atMs;
    } else all.push({ fromMs: row.atMs, toMs: row.atMs, rows: [row], hasMore: false });
  }
  const oldest = all.at(-1);
  if (oldest && startMs !== undefined) Object.assign(oldest, { fromMs: startMs, hasMore: true });
  return all;
}
