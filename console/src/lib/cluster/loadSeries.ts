// The load of all nodes together, for a time axis.

import type { NodeMetrics, Point } from '../../pages/cluster';
import type { Span } from '../common/timeRanges';

/** Maximum number of points of a line. */
const SLOTS_MAX = 120;

/** A node reports the average of the preceding interval of this length. */
const REPORT_MS = 10_000;

export type Measure = Exclude<keyof Point, 'atMs'>;

/** The reports of a node within a slot. A slot between two reports takes the nearest one. */
function pointsIn(points: Point[], middleMs: number, slotMs: number): Point[] {
  const distanceOf = (point: Point): number => Math.abs(point.atMs - REPORT_MS / 2 - middleMs);
  const inside = points.filter(point => distanceOf(point) <= slotMs / 2);
  if (inside.length > 0) return inside;
  const near = points.filter(point => distanceOf(point) <= 2 * REPORT_MS);
  return near.sort((one, other) => distanceOf(one) - distanceOf(other)).slice(0, 1);
}

const total = (values: number[]): number => values.reduce((sum, value) => sum + value, 0);

/** Sum of all nodes for each slot of a span; `null` where no node has a report. */
export function totalLoad(
  nodes: NodeMetrics[],
  measures: Measure[],
  startMs: number,
  spanMs: number,
): (number | null)[] {
  const slots = Math.min(SLOTS_MAX, Math.max(2, Math.floor(spanMs / REPORT_MS)));
  const slotMs = spanMs / slots;
  const average = (points: Point[]): number =>
    total(points.flatMap(point => measures.map(measure => point[measure]))) / points.length;
  return Array.from({ length: slots }, (_, slot) => {
    const middleMs = startMs + (slot + 0.5) * slotMs;
    const reports = nodes
      .map(node => pointsIn(node.points ?? [], middleMs, slotMs))
      .filter(points => points.length > 0);
    return reports.length > 0 ? total(reports.map(average)) : null;
  });
}

/** Shortens a span to the time since the first report, so that the charts of a new node fill their width. */
export function reportedSpan(span: Span, nodes: NodeMetrics[]): Span {
  const firstMs = Math.min(span.toMs, ...nodes.map(node => node.points?.[0]?.atMs ?? span.toMs));
  return { fromMs: Math.max(span.fromMs, firstMs - REPORT_MS), toMs: span.toMs };
}

/** The round number at the top of a scale that includes a value. */
export function scaleFor(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return unit * ([1, 2, 4, 6, 8].find(factor => factor * unit >= value) ?? 10);
}
