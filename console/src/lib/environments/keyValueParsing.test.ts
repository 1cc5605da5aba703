import { expect, test } from 'vitest';
import { differingKeys, keysOf } from './keyValueParsing';

test('all config types are parsed into keys and values', () => {
  expect([...keysOf('yaml', 'a:\n  b: 1\n  c: [x, {d: y}]\n')!]).toEqual([
    ['a.b', '1'],
    ['a.c[0]', 'x'],
    ['a.c[1].d', 'y'],
  ]);
  expect([...keysOf('json', '{"a": {"b": null}, "c": []}')!]).toEqual([
    ['a.b', 'null'],
    ['c', '[]'],
  ]);
  expect([...keysOf('toml', 'a = 1\n[b]\nc = "x"')!]).toEqual([
    ['a', '1'],
    ['b.c', 'x'],
  ]);
  expect([...keysOf('properties', '# a=1\nb.c = 2\nd: x=y\n\n')!]).toEqual([
    ['b.c', '2'],
    ['d', 'x=y'],
  ]);
  expect([...keysOf('properties', 'a=1\\\n  2\nb')!]).toEqual([
    ['a', '12'],
    ['b', ''],
  ]);
  expect([...keysOf('yaml', 'a: 1\n---\na: 9007199254740993\n')!]).toEqual([
    ['a', '1'],
    ['a (2)', '9007199254740993'],
  ]);
  for (const [type, text] of [
    ['yaml', 'a: [\n'],
    ['yaml', 'text'],
    ['json', '{'],
    ['text', 'a=1'],
  ] as const)
    expect(keysOf(type, text), text).toBeNull();
});

test('key comparison reports different values and ignores missing configs', () => {
  const texts = ['a: 1\nb: 2\nc: 3', 'a: 1\nb: 3\nc: 3\nd: 4'].map(text => keysOf('yaml', text));
  expect(differingKeys([...texts, null])).toEqual(['b', 'd']);
  expect(differingKeys([null])).toEqual([]);
});
