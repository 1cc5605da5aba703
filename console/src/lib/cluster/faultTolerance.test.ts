import { expect, test } from 'vitest';
import type { Member } from '../../api/clusterTypes';
import { toleratedFailures, votersOf } from './nodeHealth';

const tolerated = (healthy: number, ...others: Partial<Member>[]): number =>
  toleratedFailures(
    votersOf(
      [...Array.from({ length: healthy }, () => ({})), ...others].map(
        one => ({ isReachable: true, role: 'follower', replicaState: 'current', ...one }) as Member,
      ),
    ),
  );

test('a cluster tolerates the failure of a minority', () => {
  expect([1, 2, 3, 4, 5].map(size => tolerated(size))).toEqual([0, 0, 1, 1, 2]);
});

test('unreachable and isolated nodes count as failed, lagging nodes do not', () => {
  expect(tolerated(2, { isReachable: false })).toBe(0);
  expect(tolerated(2, { replicaState: 'isolated' })).toBe(0);
  expect(tolerated(2, { replicaState: 'lagging' })).toBe(1);
  expect(tolerated(1, { isReachable: false }, { isReachable: false })).toBe(-1);
});

test('learners do not count', () => {
  expect(tolerated(2, { role: 'learner' })).toBe(0);
  expect(tolerated(3, { role: 'learner', isReachable: false })).toBe(1);
});
