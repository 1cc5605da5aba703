import { expect, test } from 'vitest';
import { msOf, partsOf, timeOf } from './dateInput';

test('a timestamp consists of a date and a 24-hour time', () => {
  const evening = new Date(2026, 0, 31, 21, 5).getTime();
  expect(partsOf(evening)).toEqual({ day: '2026-01-31', time: '21:05' });
  expect(msOf('2026-01-31', '21:05')).toBe(evening);
  expect(partsOf(undefined)).toEqual({ day: '', time: '' });
});

test('common time formats are parsed', () => {
  expect(['9:05', '0905', '23', ' 00:00 '].map(timeOf)).toEqual(['09:05', '09:05', '23:00', '00:00']);
  expect(['24:00', '9:5', '12:60', '9 PM', ''].map(timeOf)).toEqual([
    undefined,
    undefined,
    undefined,
    undefined,
    undefined,
  ]);
});
