import { expect, test, vi } from 'vitest';
import {
  type Proposal,
  type Proposed,
  type ProposedText,
  namesOf,
  successorOf,
  waitingFor,
  waitsFor,
} from './proposalStatus';
import { stepOf } from '../configs/releases';
import { changesOf, isRevisable, rebasedContent } from './rebaseProposal';

vi.hoisted(() => Object.assign(globalThis, { location: new URL('http://localhost/nacos/') }));

const proposal = (changes: Partial<Proposal>): Proposal => ({
  ...{
    id: 7,
    revision: 7,
    author: 'ann',
    reason: '',
    openedMs: 0,
    configs: [],
    rules: null,
    oldRules: [],
    editors: ['ann'],
    approvals: [],
    comments: [],
  },
  ...{
    schedule: null,
    phase: 'open',
    endedBy: '',
    endedMs: 0,
    error: '',
    needed: 1,
    given: 0,
    isApproved: false,
    isOutdated: false,
    canPublish: true,
    canApprove: false,
    approverRoles: [],
  },
  ...changes,
});

test('a proposal needs attention from users who can take the next step', () => {
  const waits = (changes: Partial<Proposal>): string[] =>
    ['ann', 'bob'].filter(user => waitsFor(proposal({ canApprove: user !== 'ann', ...changes }), user));
  expect(waits({})).toEqual(['bob']);
  expect(waits({ approvals: ['bob'], needed: 2 })).toEqual([]);
  expect(waits({ approvals: ['bob'], isApproved: true })).toEqual(['ann', 'bob']);
  expect(waits({ isApproved: true, schedule: { atMs: 1, user: 'ann', isGuarded: true } })).toEqual([]);
  expect(waits({ isOutdated: true })).toEqual(['ann']);
  expect(waits({ error: 'the time was missed' })).toEqual(['ann', 'bob']);
  expect(waits({ canApprove: false })).toEqual([]);
  expect(waits({ canPublish: false, isApproved: true })).toEqual([]);
  expect(waits({ phase: 'published', isApproved: true })).toEqual([]);
});

test('a rejection waits for its author until it is read or old', () => {
  const rejected = [proposal({ phase: 'rejected', endedBy: 'bob', endedMs: 1_000 })];
  expect(waitingFor(rejected, 'ann', [], 2_000)).toEqual(rejected);
  expect(waitingFor(rejected, 'bob', [], 2_000)).toEqual([]);
  expect(waitingFor(rejected, 'ann', [7], 2_000)).toEqual([]);
  expect(waitingFor(rejected, 'ann', [], 15 * 86_400_000)).toEqual([]);
});

test('an outdated proposal is rebased on the published version', () => {
  const text: ProposedText = {
    content: 'a\nB\nc\n',
    type: 'text',
    live: 'a\r\nb\r\nc\r\nd\r\n',
    liveMd5: '5',
    base: 'a\nb\nc\n',
    attributes: { desc: 'x', encryptedDataKey: '', grayPriority: 0 },
    changedAttributes: [],
    isOutdated: true,
  };
  const names = { mine: 'proposed', theirs: 'published' };
  expect(rebasedContent(text, names)).toBe('a\nB\nc\nd\n');
  expect(rebasedContent({ ...text, live: null }, names)).toBe('a\nB\nc\n');
  expect(rebasedContent({ ...text, isOutdated: false }, names)).toBe('a\nB\nc\n');
  const config = { namespaceId: 'public', groupName: 'g', dataId: 'a', grayName: '', oldMd5: '4', newMd5: '6' };
  const name = { namespaceId: 'public', groupName: 'g', dataId: 'a', md5: '5' };
  expect(changesOf([config], [text], ['a\nB\nc\nd\n']).map(stepOf)).toMatchObject([
    { ...name, content: 'a\r\nB\r\nc\r\nd\r\n', baseAttributes: { type: 'text', desc: 'x' } },
  ]);
  expect(changesOf([config], [{ ...text, content: null }], ['']).map(stepOf)).toMatchObject([
    { ...name, content: undefined },
  ]);
  expect(changesOf([config], [{ ...text, content: null, live: null }], [''])).toEqual([]);

  const stepFor = (proposed: ProposedText, edited: string, keepsPublished = false) => {
    const { after } = changesOf([config], [proposed], [edited], keepsPublished)[0]!;
    return { ...after?.attributes, content: after?.content };
  };
  expect(stepFor({ ...text, content: 'unix\n' }, 'unix\n')).toMatchObject({ content: 'unix\n' });
  const described = { ...text, changedAttributes: [{ name: 'desc', live: 'theirs', proposed: 'x' }] };
  expect(stepFor(described, 'a', true)).toMatchObject({ desc: 'theirs' });
  const encrypted = {
    ...text,
    content: 'my cipher',
    live: 'their cipher',
    attributes: { encryptedDataKey: 'my key', grayPriority: 0 },
    changedAttributes: [{ name: 'encryptedDataKey', live: 'their key', proposed: 'my key' }],
  };
  expect(stepFor(encrypted, 'their cipher')).toMatchObject({ encryptedDataKey: 'their key' });
  expect(stepFor(encrypted, 'my cipher', true)).toMatchObject({ encryptedDataKey: 'my key' });
});

test('a rejected proposal is followed by the next one for its configs', () => {
  const config = (dataId: string, newMd5 = 'a') => ({
    namespaceId: 'prod',
    groupName: 'g',
    dataId,
    grayName: '',
    oldMd5: '',
    newMd5,
  });
  const rejected = proposal({
    phase: 'rejected',
    endedBy: 'bob',
    endedMs: 10,
    reason: 'pool',
    configs: [config('one'), config('two')],
  });
  const later = (changes: Partial<Proposal>): Proposal =>
    proposal({ id: 9, openedMs: 20, configs: [config('one', 'b')], ...changes });
  const follows = (changes: Partial<Proposal>): boolean =>
    successorOf(rejected, [later(changes), rejected]) !== undefined;
  expect([{}, { author: 'cy', reason: 'pool' }, { author: 'cy', configs: [config('one')] }].map(follows)).toEqual([
    true,
    true,
    true,
  ]);
  expect(
    [
      { author: 'cy' },
      { openedMs: 5 },
      { phase: 'withdrawn' as const },
      { configs: [config('three')] },
      { configs: [] },
    ].filter(follows),
  ).toEqual([]);
  expect(waitingFor([later({}), rejected], 'ann', [], 30)).toEqual([]);
});

test('equal names in two groups are two configs, and the configs of an agent are one', () => {
  const config = (groupName: string, subject?: string) => ({
    namespaceId: 'prod',
    groupName,
    dataId: 'a.yaml',
    subject,
  });
  const configs = [config('one'), config('two'), config('agent', 'helper'), config('agent-version', 'helper')];
  expect(namesOf({ configs } as Proposal)).toEqual(['a.yaml', 'a.yaml', 'helper']);
});

test('a gray step is not proposed again from its stored content', () => {
  const configs = [{ grayName: '' }, { grayName: 'canary' }] as Proposed[];
  expect(isRevisable({ configs, phase: 'open', isOutdated: false })).toBe(true);
  expect(isRevisable({ configs, phase: 'open', isOutdated: true })).toBe(false);
  expect(isRevisable({ configs, phase: 'withdrawn', isOutdated: false })).toBe(false);
  expect(isRevisable({ configs: configs.slice(0, 1), phase: 'withdrawn', isOutdated: false })).toBe(true);
});
