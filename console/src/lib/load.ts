// The load of all nodes together, for a time axis.

import type { NodeMetrics, Point } from '../pages/cluster';

/** Points of a line. */
export const SLOTS = 120;

export type Measure = Exclude<keyof Point, 'atMs'>;

/** Sum of all nodes for each part of a span; `null` where no node has a point. */
export function sums(nodes: NodeMetrics[], measures: Measure[], startMs: number, spanMs: number): (number | null)[] {
  const slots = Array.from({ length: SLOTS }, (): number | null => null);
  for (const { points } of nodes) {
    const own = new Map<number, number[]>();
    for (const point of points ?? []) {
      const at = Math.floor(((point.atMs - startMs) / spanMs) * SLOTS);
      const value = measures.reduce((sum, measure) => sum + (point[measure] ?? 0), 0);
      if (at >= 0 && at < SLOTS) own.set(at, [...(own.get(at) ?? []), value]);
    }
    for (const [at, values] of own) slots[at] = (slots[at] ?? 0) + values.reduce((sum, value) => sum + value, 0) / values.length;
  }
  return slots;
}
