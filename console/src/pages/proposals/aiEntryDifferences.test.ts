import type { TFunction } from 'i18next';
import { expect, test } from 'vitest';
import type { Resource } from '../../lib/proposals/proposalStatus';
import { changedFacts, comparedVersions } from './aiEntryDifferences';

const t = ((text: string, values: Record<string, string> = {}) =>
  text.replace(/{{(\w+)}}/, (_, name: string) => values[name]!)) as TFunction;
const version = (version: string, state: 'draft' | 'online' = 'online', md5 = version) => ({ version, state, md5 });
const LIVE: Resource = {
  description: '',
  isDisabled: false,
  isPublic: false,
  owner: '',
  tags: [],
  labels: { latest: '2', stable: '1' },
  versions: [version('1'), version('2')],
  contents: [],
};
const told = (before?: Resource, after?: Resource) => [
  changedFacts(t, before, after).map(one => `${one.name}: ${one.live} > ${one.proposed}`),
  comparedVersions(before, after).map(pair => pair.join(' > ')),
];

test('a moved label shows the version that its clients will get', () => {
  expect(told(LIVE, { ...LIVE, labels: { latest: '2', stable: '2' } })).toEqual([['Label “stable”: 1 > 2'], ['1 > 2']]);
  expect(told(LIVE, { ...LIVE, labels: { latest: '2' } })).toEqual([['Label “stable”: 1 > '], []]);
});

test('a new version hides nothing else that changes', () => {
  const after = {
    ...LIVE,
    isDisabled: true,
    labels: { latest: '3', stable: '1' },
    versions: [...LIVE.versions, version('3')],
  };
  expect(told(LIVE, after)).toEqual([
    ['Latest version: 2 > 3', 'Version 3:  > online', 'Disabled: no > yes'],
    ['2 > 3'],
  ]);
});

test('drafts, new entries and deletions have a diff', () => {
  const drafted = (md5: string): Resource => ({ ...LIVE, versions: [...LIVE.versions, version('3', 'draft', md5)] });
  expect(comparedVersions(LIVE, drafted('a'))).toEqual([['2', '3']]);
  expect(told(drafted('a'), drafted('b'))).toEqual([[], ['3 > 3']]);
  expect(told(undefined, { ...LIVE, labels: { latest: '1' }, versions: [version('1')] })).toEqual([
    ['Latest version:  > 1', 'Version 1:  > online'],
    [' > 1'],
  ]);
  expect(comparedVersions(LIVE, undefined)).toEqual([['2', '']]);
});
