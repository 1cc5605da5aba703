// Property tests: rewritten content keeps the text and order of its scalars.
// The texts are printed from trees, so that the expected result needs no parser.

import { expect, test } from 'vitest';
import { formatted } from './syntaxCheck';
import { merge } from '../text/threeWayMerge';

type Tree = string | Tree[] | Map<string, Tree>;
type Random = (below: number) => number;

const SEEDS = 400;
const TIMEOUT_MS = 120_000;
const NUMBERS = ['1745623987654321153', '1.0', '1.00', '1', '"1"', '1234e56', '-0', '"\\u0041 ,:{"', 'null'];
const SCALARS = {
  json: NUMBERS,
  yaml: [...NUMBERS, '0089', '089', '0x1F', 'yes', '~', "'a''b'", '2020-01-01', '|\n a\n  b', '>-\n a\n b'],
  properties: ['0089', '89', 'a\\:b', '密'],
};
type Type = keyof typeof SCALARS;

const seeded =
  (seed: number): Random =>
  below =>
    Math.floor(((seed = (Math.imul(seed ^ (seed >>> 15), 0x2c1b3c6d) + 0x9e3779b9) >>> 0) / 2 ** 32) * below);
const shuffled = <T>(random: Random, all: T[]): T[] =>
  all
    .map(one => [random(1_000), one] as const)
    .sort(([a], [b]) => a - b)
    .map(([, one]) => one);

function tree(random: Random, type: Type, depth: number): Tree {
  const [kind, keys] = [random(depth > 0 ? 3 : 1), shuffled(random, ['10', '2', 'a', 'b']).slice(random(4))];
  if (kind === 0) return SCALARS[type][random(SCALARS[type].length)]!;
  return kind === 1
    ? keys.map(() => tree(random, type, depth - 1))
    : new Map(keys.map(key => [key, tree(random, type, depth - 1)]));
}

function print(type: Type, node: Tree, width: number, name = ''): string {
  if (typeof node === 'string') return type === 'properties' ? `${name}=${node}` : node;
  const [isList, gap] = [Array.isArray(node), ' '.repeat(width - 1)];
  const nested = (text: string): string => text.replaceAll('\n', `\n ${gap}`);
  const lines = [...node.entries()].map(([key, child]) => {
    const text = print(type, child, width, isList ? `${name}[${key}]` : name ? `${name}.${key}` : String(key));
    if (type !== 'yaml') return isList || type === 'properties' ? text : `"${key}":${gap}${text}`;
    if (typeof child === 'string') return (isList ? '-' : `${key}:`) + gap + text;
    return nested(isList ? `-${gap}${text}` : `${key}:\n${text}`);
  });
  return type === 'json'
    ? `${isList ? '[' : '{'}${nested(`\n${lines.join(',\n')}`)}\n${isList ? ']' : '}'}`
    : lines.join('\n');
}

test.each(['json', 'yaml'] as const)(
  'formatting %s changes only its layout',
  type => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const root = new Map([['root', tree(seeded(seed), type, 4)]]);
      expect(formatted(type, `${print(type, root, 2 + (seed % 4))}\n`), `seed ${seed}`).toBe(
        `${print(type, root, 2)}\n`,
      );
    }
  },
  TIMEOUT_MS,
);

test('merging keeps the text of both changes and of all other lines', () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = seeded(seed);
    const [first, mine, middle, last, theirs] = ['a', 'a', 'm', 'z', 'z'].map(key =>
      print('properties', tree(random, 'properties', 2), 2, key),
    );
    const text = (...ends: unknown[]): string => ends.join(`\n${middle}\n`);
    expect(
      merge(text(mine, last), text(first, last), text(first, theirs), { mine: 'a', theirs: 'b' }).text,
      `seed ${seed}`,
    ).toBe(text(mine, theirs));
  }
});
