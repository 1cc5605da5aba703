import { expect, test } from 'vitest';
import { promotedContent } from './promoted';

const bring = (dataId: string, source: string, target: string | null, keys = ['db.url']) =>
  promotedContent({ dataId, type: 'text', content: source }, target === null ? null : { dataId, type: 'text', content: target }, keys);

test.each([
  ['the comments of the target stay', 'a.yaml', 'db: {url: test}\npool: 32\n', '# ours\ndb:\n  url: prod # ours\npool: 10\n', '# ours\ndb:\n  url: prod # ours\npool: 32\n'],
  ['a new key comes', 'a.yml', '# new\ndb:\n  url: test\nnew: 1\n', 'db:\n  url: "prod"\nold: 1\n', '# new\ndb:\n  url: "prod"\nnew: 1\n'],
  ['a key that only the target has stays', 'a.yaml', 'new: 1 # one\n', 'db:\n  url: prod\n', 'new: 1 # one\ndb:\n  url: prod\n'],
  ['a key that the target lacks stays missing', 'a.yaml', 'db:\n  url: test\nnew: 1\n', 'old: 1\n', 'new: 1\n'],
  ['the key is spelled otherwise', 'a.yaml', 'db.url: test\nnew: 1\n', 'db:\n  url: prod\n', 'db.url: prod\nnew: 1\n'],
  ['it stands in a second document', 'a.yaml', 'a: 2\nb: 1\n---\ndb.url: test\n', 'a: 1\n---\ndb.url: prod\n', 'a: 2\nb: 1\n---\ndb.url: prod\n'],
  ['only the last digit of a long number differs', 'a.json', '{"db":{"url":"test"},"n":9007199254740993}', '{"db":{"url":"prod"},"n":9007199254740992}', '{"db":{"url":"prod"},"n":9007199254740993}'],
  ['JSON gets a key', 'a.json', '{\n  "new": 1\n}\n', '{"db":{"url":"prod"}}', '{\n  "new": 1,\n  "db": {\n    "url": "prod"\n  }\n}\n'],
  ['the texts are TOML', 'a.toml', 'new = 1\n[db]\nurl = "test" # where\n', "[db]\nurl = 'prod'\n", "new = 1\n[db]\nurl = 'prod' # where\n"],
  ['the texts are properties', 'a.properties', 'a = 1\\\n  2\nnew=2\ndb.url=test', '# x\r\na : 0\r\nold=1\r\ndb.url=prod\r\n', '# x\r\na : 1\\\n  2\r\ndb.url=prod\r\nnew=2\r\n'],
])('a key that may differ keeps its value: %s', (_, dataId, source, target, wanted) => {
  const { text, kept } = bring(dataId, source, target);
  expect([text, kept.length]).toEqual([wanted, 1]);
});

test('lists of different lengths keep their items', () => {
  const keys = ['hosts[0]', 'hosts[1]', 'hosts[2]'];
  expect(bring('a.yaml', 'hosts:\n  - t\nnew: 1\n', 'hosts: [a, b, c]\n', keys).text).toBe('hosts:\n  - a\n  - b\n  - c\nnew: 1\n');
  expect(bring('a.yaml', 'hosts:\n  - a\n  - b\n  - c\nnew: 1\n', 'hosts: [p]\n', keys).text).toBe('hosts:\n  - p\nnew: 1\n');
});

test('content without environment-specific keys is promoted unchanged', () => {
  expect(bring('a.yaml', '# x\na: 2', '# y\na: 1')).toEqual({ text: '# x\na: 2', kept: [], copied: [] });
  expect(bring('a.txt', 'new', 'old').text).toBe('new');
  expect(bring('a.yaml', 'db.url: test', null)).toEqual({ text: 'db.url: test', kept: [], copied: ['db.url'] });
});

test('promotion returns no content if a value cannot be preserved', () => {
  const cases = [['a.yaml', 'db: [', 'db.url: prod'], ['a.yaml', 'db: off', 'db:\n  url: prod'], ['a.xml', '<db><url>test</url></db>', '<db><url>prod</url></db>']] as const;
  for (const [dataId, source, target] of cases) expect(bring(dataId, source, target), source).toEqual({ text: null, kept: ['db.url'], copied: [] });
});
