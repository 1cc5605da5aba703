import { expect, test } from 'vitest';
import { formatBytes, formatTimeWithSeconds, formatTime, formatCount } from './numberAndTimeFormat';

test('numbers from 10,000 are abbreviated', () => {
  expect([0, 9.25, 58, 9999, 11_234, 2_500_000, NaN].map(formatCount)).toEqual([
    '0',
    '9.3',
    '58',
    '9,999',
    '11.2k',
    '2.5M',
    '–',
  ]);
  expect([0, 900, 1536, 5 * 1024 ** 3].map(formatBytes)).toEqual(['0 B', '900 B', '1.5 KiB', '5.0 GiB']);
});

test('timestamps show the time, day or date depending on their age', () => {
  const now = new Date(2026, 11, 23, 10, 0);
  const at = (...parts: [number, number, number, number, number]) => new Date(...parts).getTime();
  const told = [at(2026, 11, 23, 2, 5), at(2026, 11, 22, 17, 40), at(2026, 11, 12, 9, 5), at(2025, 0, 2, 9, 5)];
  expect(told.map(ms => formatTime(ms, 'en', now))).toEqual(['02:05', 'Yesterday 17:40', '12 Dec 09:05', '2025-01-02']);
  expect(told.map(ms => formatTime(ms, 'zh-CN', now))).toEqual(['02:05', '昨天 17:40', '12-12 09:05', '2025-01-02']);
  expect(told.map(ms => formatTimeWithSeconds(ms + 7_000, 'en', now))).toEqual([
    '02:05:07',
    'Yesterday 17:40:07',
    '12 Dec 09:05:07',
    '2025-01-02 09:05:07',
  ]);
  expect(formatTime(0, 'en', now)).toBe('–');
});
