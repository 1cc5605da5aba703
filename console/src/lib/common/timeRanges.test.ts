import { expect, test } from 'vitest';
import { spanOf } from './timeRanges';

test('the last night ends in the morning, or now', () => {
  const hours = (now: Date) => {
    const { fromMs, toMs } = spanOf('night', now);
    return [
      new Date(fromMs).getDate(),
      new Date(fromMs).getHours(),
      new Date(toMs).getDate(),
      new Date(toMs).getHours(),
    ];
  };
  expect(hours(new Date(2026, 0, 15, 11))).toEqual([14, 18, 15, 8]);
  expect(hours(new Date(2026, 0, 15, 2))).toEqual([14, 18, 15, 2]);
});
