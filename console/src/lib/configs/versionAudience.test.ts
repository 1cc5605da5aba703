import { expect, test } from 'vitest';
import { type Listeners, audienceOf } from './publishedVersions';

const client = (variant: string, isCurrent = true) => ({
  ip: '10.0.0.1',
  id: '',
  md5: '',
  variant,
  isCurrent,
  agent: '',
  app: '',
  heardMs: null,
  isStableOnly: false,
  isSuspended: false,
});
const found: Listeners = {
  listening: 4,
  current: 3,
  onVariant: 2,
  clients: [client('beta', false), client('tag_a'), client(''), client('')],
  byVariant: {},
  md5: '',
  stableOnly: 0,
  silent: [],
};

test('each listener counts for exactly one version', () => {
  expect(['', 'beta', 'tag_a'].map(name => audienceOf(found, name, 2))).toEqual([
    { count: 2, outdated: 0, isExact: true },
    { count: 1, outdated: 1, isExact: true },
    { count: 1, outdated: 0, isExact: true },
  ]);
});

test('a truncated list uses the totals of the server where they suffice', () => {
  const truncated = { ...found, listening: 9_000, onVariant: 900 };
  expect(audienceOf(truncated, '', 2).count).toBe(8_100);
  expect(audienceOf(truncated, 'beta', 1)).toMatchObject({ count: 900, isExact: true });
  expect(audienceOf(truncated, 'beta', 2)).toMatchObject({ count: 1, isExact: false });
});
