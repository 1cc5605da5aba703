import { expect, test } from 'vitest';
import { mergeField, mergeMetadata } from './concurrentEdits';

test('an unedited field keeps its latest value', () => {
  expect(mergeField('a', 'a', 'theirs')).toBe('theirs');
  expect(mergeField('a', 'mine', 'theirs')).toBe('mine');
});

test('concurrent changes to different keys are merged', () => {
  const shown = { version: '1', zone: 'a', old: 'x' };
  expect(mergeMetadata(shown, { version: '2', zone: 'a' }, { version: '1', zone: 'b', old: 'x', note: 'new' })).toEqual(
    { version: '2', zone: 'b', note: 'new' },
  );
  expect(mergeMetadata(shown, { ...shown, mine: '' }, { version: '1' })).toEqual({ version: '1', mine: '' });
});
