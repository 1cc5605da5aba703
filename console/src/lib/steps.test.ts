import { expect, test } from 'vitest';
import { expandAddresses, leastShared, nextStep } from './steps';

test('a rollout goes from one client to 10%, then to all clients', () => {
  expect([0, 1, 5, 50].map(reached => nextStep(reached, 50))).toEqual([1, 5, null, null]);
  expect([0, 1].map(reached => nextStep(reached, 3))).toEqual([1, null]);
  expect(nextStep(0, 1), 'the only client is everybody').toBeNull();
});

test('clients on the gray version keep it', () => {
  expect(expandAddresses(['c'], ['a', 'b', 'c', 'd'], 3)).toEqual(['c', 'a', 'b']);
  expect(expandAddresses(['gone'], ['a'], 2)).toEqual(['gone', 'a']);
});

test('a gray release starts at the address with the fewest clients', () => {
  expect([['a', 'a', 'c', 'b'], ['a', 'a'], []].map(leastShared)).toEqual(['b', 'a', undefined]);
});
