// Periods that the console offers.

export interface Span {
  fromMs: number;
  toMs: number;
}

export const RANGES = ['hour', 'night', 'day'] as const;
export type Range = (typeof RANGES)[number];

export const HOUR_MS = 3_600_000;

/** The last night is from six in the evening to eight in the morning, or until now. */
export function spanOf(range: Range, now = new Date()): Span {
  const nowMs = now.getTime();
  if (range !== 'night') return { fromMs: nowMs - (range === 'hour' ? 1 : 24) * HOUR_MS, toMs: nowMs };
  const evening = new Date(now.getFullYear(), now.getMonth(), now.getDate() - 1, 18).getTime();
  const morning = new Date(now.getFullYear(), now.getMonth(), now.getDate(), 8).getTime();
  return { fromMs: evening, toMs: Math.min(nowMs, morning) };
}
