import { expect, test } from 'vitest';
import type { NodeMetrics } from '../../pages/cluster';
import { reportedSpan, scaleFor, totalLoad } from './loadSeries';

const HOUR = { fromMs: 0, toMs: 3_600_000 };

function nodeSince(startMs: number): NodeMetrics {
  const length = Math.floor((HOUR.toMs - startMs) / 10_000);
  const points = Array.from({ length }, (_, at) => ({
    atMs: startMs + (at + 1) * 10_000,
    http: 5,
    grpc: 0,
    pushes: 0,
    errors: 0,
    changes: 0,
    cpu: 0,
    clients: 0,
    memory: 0,
  }));
  return { node: 1, points };
}

test('nodes that report at different times give a level line over the whole width', () => {
  for (const ageMs of [25_000, 120_000, 127_000, 1_500_000, 3_600_000]) {
    const nodes = [0, 3_000, 8_000].map(delayMs => nodeSince(HOUR.toMs - ageMs + delayMs));
    const { fromMs, toMs } = reportedSpan(HOUR, nodes);
    expect(toMs - fromMs).toBe(ageMs);
    expect(new Set(totalLoad(nodes, ['http'], fromMs, toMs - fromMs))).toEqual(new Set([15]));
  }
});

test('a scale ends at a round number', () => {
  expect([0, 1, 1.2, 37, 810, 1000].map(scaleFor)).toEqual([1, 1, 2, 40, 1000, 1000]);
});
