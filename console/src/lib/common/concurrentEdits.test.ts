import { expect, test } from 'vitest';
import { field, metadata } from './concurrentEdits';

test('an unedited field keeps its latest value', () => {
  expect(field('a', 'a', 'theirs')).toBe('theirs');
  expect(field('a', 'mine', 'theirs')).toBe('mine');
});

test('concurrent changes to different keys are merged', () => {
  const shown = { version: '1', zone: 'a', old: 'x' };
  expect(metadata(shown, { version: '2', zone: 'a' }, { version: '1', zone: 'b', old: 'x', note: 'new' })).toEqual({ version: '2', zone: 'b', note: 'new' });
  expect(metadata(shown, { ...shown, mine: '' }, { version: '1' })).toEqual({ version: '1', mine: '' });
});
