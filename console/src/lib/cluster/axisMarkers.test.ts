import { expect, test } from 'vitest';
import { numbered, axisMarkers } from './axisMarkers';

const MINUTE_MS = 60_000;

/** Changes at these minutes, newest first as the audit has them. */
const at = (...minutes: number[]) =>
  minutes.map(minute => ({ number: minute, atMs: minute * MINUTE_MS, user: '', address: '', action: '', target: '' }));

test('changes that are close together share a pin', () => {
  const found = axisMarkers(at(50, 49, 30)).map(pin => [
    pin.fromMs / MINUTE_MS,
    pin.toMs / MINUTE_MS,
    pin.rows.length,
    pin.hasMore,
  ]);
  expect(found).toEqual([
    [49, 50, 2, false],
    [30, 30, 1, false],
  ]);
});

test('a narrow axis has fewer pins', () => {
  const every = at(...Array.from({ length: 60 }, (_, minute) => 60 - minute));
  expect([Infinity, 368].map(widthPx => axisMarkers(every, undefined, 60 * MINUTE_MS, widthPx).length)).toEqual([
    20, 9,
  ]);
});

test('the oldest pin represents changes that were not fetched', () => {
  const [newest, oldest] = axisMarkers(at(50, 30), 0);
  expect([newest!.hasMore, oldest!.hasMore, oldest!.fromMs]).toEqual([false, true, 0]);
  expect([numbered(500, true), numbered(12, false)]).toEqual(['500+', '12']);
  expect(axisMarkers([], 0)).toEqual([]);
});
