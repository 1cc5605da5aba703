import { expect, test } from 'vitest';
import { promotedContent } from './promotedContent';

const bring = (dataId: string, source: string, target: string | null, keys = ['db.url']) =>
  promotedContent(
    { dataId, type: 'text', content: source },
    target === null ? null : { dataId, type: 'text', content: target },
    keys,
  );

test.each([
  [
    'the comments of the target stay',
    'a.yaml',
    'db: {url: test}\npool: 32\n',
    '# ours\ndb:\n  url: prod # ours\npool: 10\n',
    '# ours\ndb:\n  url: prod # ours\npool: 32\n',
  ],
  [
    'a new key comes',
    'a.yml',
    '# new\ndb:\n  url: test\nnew: 1\n',
    'db:\n  url: "prod"\nold: 1\n',
    '# new\ndb:\n  url: "prod"\nnew: 1\n',
  ],
  [
    'a key that only the target has stays',
    'a.yaml',
    'new: 1 # one\n',
    'db:\n  url: prod\n',
    'new: 1 # one\ndb:\n  url: prod\n',
  ],
  ['a key that the target lacks stays missing', 'a.yaml', 'db:\n  url: test\nnew: 1\n', 'old: 1\n', 'new: 1\n'],
  ['the key is spelled otherwise', 'a.yaml', 'db.url: test\nnew: 1\n', 'db:\n  url: prod\n', 'db.url: prod\nnew: 1\n'],
  [
    'it stands in a second document',
    'a.yaml',
    'a: 2\nb: 1\n---\ndb.url: test\n',
    'a: 1\n---\ndb.url: prod\n',
    'a: 2\nb: 1\n---\ndb.url: prod\n',
  ],
  [
    'only the last digit of a long number differs',
    'a.json',
    '{"db":{"url":"test"},"n":9007199254740993}',
    '{"db":{"url":"prod"},"n":9007199254740992}',
    '{"db":{"url":"prod"},"n":9007199254740993}',
  ],
  [
    'JSON gets a key',
    'a.json',
    '{\n  "new": 1\n}\n',
    '{"db":{"url":"prod"}}',
    '{\n  "new": 1,\n  "db": {"url":"prod"}\n}\n',
  ],
  [
    'the texts are TOML',
    'a.toml',
    'new = 1\n[db]\nurl = "test" # where\n',
    "[db]\nurl = 'prod'\n",
    "new = 1\n[db]\nurl = 'prod' # where\n",
  ],
  [
    'the texts are properties',
    'a.properties',
    'a = 1\\\n  2\nnew=2\ndb.url=test',
    '# x\r\na : 0\r\nold=1\r\ndb.url=prod\r\n',
    'a = 1\\\n  2\nnew=2\ndb.url=prod',
  ],
])('a key that may differ keeps its value: %s', (_, dataId, source, target, wanted) => {
  const { text, kept, missing = [] } = bring(dataId, source, target);
  expect([text, kept.length + missing.length]).toEqual([wanted, 1]);
});

test('lists of different lengths keep their items', () => {
  const keys = ['hosts[0]', 'hosts[1]', 'hosts[2]'];
  expect(bring('a.yaml', 'hosts:\n  - t\nnew: 1\n', 'hosts: [a, b, c]\n', keys).text).toBe(
    'hosts: [a, b, c]\nnew: 1\n',
  );
  expect(bring('a.yaml', 'hosts:\n  - a\n  - b\n  - c\nnew: 1\n', 'hosts: [p]\n', keys).text).toBe(
    'hosts: [p]\nnew: 1\n',
  );
});

test('content without environment-specific keys is promoted unchanged', () => {
  expect(bring('a.yaml', '# x\na: 2', '# y\na: 1')).toEqual({ text: '# x\na: 2', kept: [], copied: [] });
  expect(bring('a.txt', 'new', 'old').text).toBe('new');
  expect(bring('a.yaml', 'db.url: test', null)).toEqual({ text: 'db.url: test', kept: [], copied: ['db.url'] });
});

test('promotion returns no content if a value cannot be preserved', () => {
  const cases = [
    ['a.yaml', 'db: [', 'db.url: prod'],
    ['a.yaml', 'db: off', 'db:\n  url: prod'],
    ['a.xml', '<db><url>test</url></db>', '<db><url>prod</url></db>'],
  ] as const;
  for (const [dataId, source, target] of cases)
    expect(bring(dataId, source, target), source).toEqual({ text: null, kept: ['db.url'], copied: [] });
});

const routes = (stage: string, ...ids: string[]) =>
  `routes:\n${ids.map(id => `  - id: ${id}\n    uri: ${id}-${id === 'new' ? 'test' : stage}\n`).join('')}`;

test('list items are matched by identity, and a marked position that moves is reported', () => {
  const [source, target] = [routes('test', 'new', 'pay', 'order'), routes('prod', 'order', 'pay')];
  expect(bring('a.yaml', source, target, ['routes[*].uri'])).toMatchObject({
    text: routes('prod', 'new', 'pay', 'order'),
    copied: ['routes[0].uri'],
  });
  expect(bring('a.yaml', source, target, ['routes[0].uri', 'routes[1].uri']).text).toBeNull();
  expect(bring('a.yaml', routes('test', 'order', 'renamed'), target, ['routes[*].uri']).text).toBeNull();
});

test('documents are matched by their profile', () => {
  const text = (stage: string, ...profiles: string[]) =>
    profiles.map(one => `spring.config.activate.on-profile: ${one}\ndb.url: ${one}-${stage}\n`).join('---\n');
  expect(bring('a.yaml', text('test', 'b', 'a'), text('prod', 'a', 'b')).text).toBe(text('prod', 'b', 'a'));
  expect(bring('a.yaml', text('test', 'c', 'a'), text('prod', 'a', 'b')).text).toBeNull();
});

test('a value that is shared through an anchor changes no other key', () => {
  expect(bring('a.yaml', 'db:\n  url: &u test\nother: *u\n', 'db:\n  url: &u prod\nother: *u\n').text).toBeNull();
  expect(
    bring('a.yaml', 'base: &b {url: test}\ndb: {<<: *b}\n', 'base: &b {url: prod}\ndb: {<<: *b}\n').text,
  ).toBeNull();
});

test.each([
  ['a block would lose its line break', 'a.yaml', 'x: 2\nk: t', 'k: |\n  prod\nx: 1\n', 'k', /k: \|\n {2}prod\n/],
  ['a block would gain one', 'a.yaml', 'k: |\n  test\nx: 2\n', 'x: 1\nk: |\n  prod', 'k', /prod$/],
  ['a promoted block would lose one', 'a.yaml', 'k: t\nx: |\n  a\n', 'k: p\nx: |\n  a', 'k', /^k: p\nx: \|\n {2}a\n$/],
  ['lines end with a carriage return', 'a.properties', 'x=2\rk=test\r', 'x=1\rk=prod\r', 'k', /k=prod/],
  ['the key has an escape', 'a.properties', 'a\\:b=test\nx=2', 'a\\:b=prod', 'a:b', /b=prod/],
  ['only one side escapes the key', 'a.properties', '中=test\nx=2', '\\u4e2d=prod', '中', /=prod/],
  [
    'two values have the same key',
    'a.json',
    '{"a":{"b":"test"},"a.b":1}',
    '{"a":{"b":"prod"},"a.b":1}',
    'a.b',
    /"prod"/,
  ],
])('promotion keeps the value or declines: %s', (_, dataId, source, target, mark, wanted) => {
  const { text, kept } = bring(dataId, source, target, [mark]);
  expect([text === null || wanted.test(text), kept]).toEqual([true, [mark]]);
});

test.each([
  ['json', '{"db": {\n  // primary\n  "url": "ENV"}}'],
  ['json', '{"db": {/* primary */ "url": "ENV"}, "mq": {"url": "ENV"}}'],
  ['json', '{"db": {url:"ENV"}}'],
  ['yaml', '{"db": {\n  // primary\n  "url": "ENV"}}'],
  ['properties', 'db:\n  url: ENV\n'],
  ['properties', '\uFEFFdb.url=ENV\n'],
])('%s in which a marked key could be missed is skipped: %j', (type, content) => {
  const version = (environment: string) => ({ dataId: 'shop', type, content: content.replaceAll('ENV', environment) });
  expect(promotedContent(version('test'), version('prod'), ['db.url']).text).toBeNull();
  expect(promotedContent(version('test'), null, ['db.url']).copied).toEqual(['db.url']);
});

test('a marked key that the target does not have is reported as missing', () => {
  const version = (content: string) => ({ dataId: 'shop.yaml', type: null, content });
  expect(promotedContent(version('sms:\n  on: true\n  host: test\n'), version('a: 1\n'), ['*.host'])).toMatchObject({
    kept: [],
    missing: ['sms.host'],
  });
});
