import { expect, onTestFinished, test, vi } from 'vitest';
import type { Config, GrayVersion } from '../../api/configTypes';
import { formatSchedule, sentence } from '../common/numberAndTimeFormat';
import { type Listener, portOf, deliveryStatusOf, grayKeyFor } from './publishedVersions';
import { readableSpecification } from '../ai/specificationText';
import { partsOfReason } from '../audit/changeReasons';
import {
  asGray,
  changeOf,
  changedAttributes,
  inBatches,
  inverse,
  isContentSelfContained,
  sendChanges,
  stepOf,
} from './releases';

vi.hoisted(() => Object.assign(globalThis, { location: new URL('http://localhost/nacos/') }));

const name = { namespaceId: 'prod', groupName: 'shop', dataId: 'app.yaml' };
const config: Config = {
  ...name,
  id: '1',
  type: 'yaml',
  md5: 'aa',
  content: 'a: 1',
  appName: 'shop',
  desc: 'about',
  configTags: null,
  encryptedDataKey: '',
  createIp: null,
  schema: null,
  createUser: 'ann',
  createTime: 1,
  modifyTime: 2,
};

const unset = { use: '', effect: '', schema: '', encryptedDataKey: '' };
const baseAttributes = { type: 'yaml', appName: 'shop', configTags: '', desc: 'about', ...unset };

test('a change sends the attributes that it changes, and expects all that it has seen', () => {
  const change = changeOf(config, config, 'a: 2', { desc: undefined, copy: true });
  expect(stepOf(change)).toEqual({
    ...name,
    md5: 'aa',
    content: 'a: 2',
    desc: '',
    baseAttributes,
  });
  expect(changedAttributes(change)).toEqual([{ name: 'desc', live: 'about', proposed: '' }]);
  expect(stepOf(changeOf(name, config, null))).toEqual({ ...name, md5: 'aa', baseAttributes });
});

test('a gray release creates a gray version, and its inverse stops it', () => {
  const beta = grayKeyFor('beta', '10.0.0.1');
  const grayRelease = asGray(changeOf(name, config, 'a: 2'), beta);
  expect(stepOf(grayRelease)).toMatchObject({
    md5: '',
    grayName: 'beta',
    grayType: 'beta',
    grayRuleExp: '10.0.0.1',
    content: 'a: 2',
  });
  expect(inverse([grayRelease])[0]!.after).toBeNull();
  const variant: GrayVersion = { ...config, ...beta };
  expect(stepOf(changeOf(name, variant, null))).toMatchObject({
    grayName: 'beta',
    md5: 'aa',
    content: undefined,
    baseAttributes: { grayRuleExp: '10.0.0.1' },
  });
});

const planned = {
  ...name,
  content: 'a: 2',
  md5: 'aa',
  type: 'yaml',
  appName: 'shop',
  configTags: '',
  encryptedDataKey: '',
  secretVersions: {},
  baseAttributes,
  baseMarks: { namespaceIds: ['test', 'prod'], md5: 'bb' },
};

test('a planned change is sent as the server gave it, but its inverse is not', () => {
  const change = { ...changeOf(name, config, 'a: 2'), planned };
  expect(stepOf(change)).toEqual(planned);
  expect(stepOf(inverse([change])[0]!).content).toBe('a: 1');
});

test('a planned change does not start as a gray release if its marks have changed', async () => {
  const requests: unknown[] = [];
  vi.stubGlobal('fetch', (_: string, { body }: { body: string }) => {
    requests.push(JSON.parse(body));
    return Promise.resolve(Response.json({ code: 20005, data: 'changed' }, { status: 409 }));
  });
  onTestFinished(() => void vi.unstubAllGlobals());

  const grayRelease = asGray({ ...changeOf(name, config, 'a: 2'), planned }, grayKeyFor('beta', '10.0.0.1'));
  await expect(sendChanges([grayRelease], { reason: '' })).rejects.toMatchObject({ status: 409 });
  expect(requests).toEqual([{ reason: '', dryRun: true, changes: [planned] }]);
});

test('a large release is split by config count and content size', () => {
  const sizes = (count: number, content: string): number[] =>
    inBatches(Array.from({ length: count }, () => ({ ...name, content }))).map(part => part.length);
  expect(sizes(2_001, 'a')).toEqual([1_000, 1_000, 1]);
  expect(sizes(3, 'a'.repeat(1_000_000))).toEqual([2, 1]);
  expect(sizes(2, 'a'.repeat(3_000_000))).toEqual([1, 1]);
});

test('a client on a gray version does not count for the stable version', () => {
  const client = (ip: string, variant: string, isCurrent = true): Listener => ({
    ip,
    variant,
    isCurrent,
    id: '',
    md5: '',
    agent: '',
    app: '',
    heardMs: null,
    isStableOnly: false,
    isSuspended: false,
  });
  const found = {
    listening: 3,
    current: 2,
    onVariant: 1,
    clients: [client('c', '', false), client('a', 'beta'), client('b', '')],
    byVariant: {},
    md5: '',
    stableOnly: 0,
    silent: [],
  };
  expect(deliveryStatusOf(found)).toEqual({ have: 1, all: 3, late: ['c'], apart: { count: 1, addresses: ['a'] } });
  expect(deliveryStatusOf(found, 'beta')).toMatchObject({ have: 1, all: 1 });
  expect(deliveryStatusOf({ ...found, listening: 5_000, current: 4_999, onVariant: 10 })).toMatchObject({
    have: 4_989,
    all: 5_000,
  });
});

test('syntax warnings and undos are separated from the reason for a change', () => {
  expect(partsOfReason('more (a lot); no valid YAML, line 1, column 4')).toMatchObject({
    words: 'more (a lot)',
    syntax: { line: '1' },
  });
  expect(partsOfReason('down; undo: release 7')).toMatchObject({ words: 'down', undoes: '7' });
});

test('words about approvers and emergencies stay a part of the reason', () => {
  const words = 'emergency: raise again (approved by olga)';
  expect(partsOfReason(words)).toEqual({ words, undoes: '', syntax: null });
});

test('server messages use sentence case, and names keep their case', () => {
  expect(sentence('no valid YAML: expected `]`, found :')).toBe('No valid YAML: expected “]”, found “:”.');
  expect(sentence('shop/app.yaml: too large')).toBe('shop/app.yaml: too large.');
  expect(sentence('内容过大')).toBe('内容过大。');
});

test('a future time shows its date, time zone and relative time', () => {
  const [now, at] = [new Date(2026, 11, 26, 5, 30), new Date(2027, 0, 9, 5, 30).getTime()];
  expect(formatSchedule(at, 'en', now)).toMatch(/^Sat 9 Jan 2027, 05:30 \(UTC[-+:\d]*\), in 14 days$/);
  expect(formatSchedule(at, 'zh-CN', now)).toMatch(/^2027年1月9日 周六 05:30（UTC[-+:\d]*，14天后）$/);
});

test('stored documents are pretty-printed without data loss', () => {
  expect(readableSpecification('{"a":[9223372036854775807,{}],"b":"x,{\\"y"}')).toBe(
    '{\n  "a": [\n    9223372036854775807,\n    {}\n  ],\n  "b": "x,{\\"y"\n}',
  );
  expect(readableSpecification('{ no JSON')).toBe('{ no JSON');
});

test('clients at one address differ by the port of their connection', () => {
  const ports = ['1798370574641_10.0.0.1_38206', '1798370574641_::1_59114'].map(id => portOf({ id }));
  expect(ports).toEqual(['38206', '59114']);
});

test('content that needs another data key or the secrets of its source cannot start as a gray release', () => {
  expect(isContentSelfContained(changeOf(name, config, 'new'))).toBe(true);
  expect(isContentSelfContained(changeOf(name, config, 'cipher', { encryptedDataKey: 'other' }))).toBe(false);
  expect(isContentSelfContained(changeOf(name, config, '${rnacos.secret.db}', { secretVersions: 'db=1' }))).toBe(false);
});
