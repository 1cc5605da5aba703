import { crc32, deflateRawSync } from 'node:zlib';
import i18next from 'i18next';
import { beforeAll, expect, test } from 'vitest';
import { compare, completed, isVersion, nextAfter } from './versionNumbers';
import { parametersOf } from './toolSchema';
import { changesBetween, textsOfContent } from './comparableTexts';
import { declared, variablesOf } from './promptVariables';
import { skillIn, unzip } from './zipReader';

beforeAll(() => i18next.init({ lng: 'en', keySeparator: false, nsSeparator: false }));

test('versions are ordered as Semantic Versioning says, after all other texts', () => {
  const ordered = [
    '',
    'nightly',
    '0.9.0',
    '1.0.0-2',
    '1.0.0-10',
    '1.0.0-alpha',
    '1.0.0-alpha.1',
    '1.0.0-beta',
    '1.0.0',
    'v1.2',
    '1.10.0',
  ];
  expect([...ordered].reverse().sort(compare)).toEqual(ordered);
  expect(['1.0.0', '1.0.0-rc.1', '1.0', '01.0.0', '1.0.0-01'].map(isVersion)).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
  expect(['v2', 'nightly'].map(completed)).toEqual(['2.0.0', '']);
});

test('the next version follows the greatest', () => {
  expect([[], ['1.9.0', '1.10.0'], ['2.0.0-rc.1', '1.0.0']].map(nextAfter)).toEqual(['1.0.0', '1.10.1', '2.0.0']);
});

test('parameters resolve references, nesting and recursive schemas', () => {
  const stop = { type: 'object', required: ['city'], properties: { city: { type: 'string' } } };
  const properties = {
    stops: { type: 'array', items: { $ref: '#/$defs/Stop' } },
    unit: { anyOf: [{ type: 'string', enum: ['C', 'F'] }, { type: 'null' }], default: null },
  };
  expect(parametersOf({ $defs: { Stop: stop }, properties, required: ['stops'] })).toMatchObject([
    { name: 'stops', type: 'object[]', isRequired: true },
    { name: 'stops[].city', type: 'string', isRequired: true },
    { name: 'unit', type: 'string | null', isRequired: false, choices: ['"C"', '"F"'], defaultValue: 'null' },
  ]);
  expect(parametersOf({ properties: { next: { $ref: '#' } } })).toHaveLength(4);
});

test('a variable keeps its published settings until it is removed from the template', () => {
  const [language, text, unused] = ['language', 'text', 'unused'].map(name => ({
    name,
    defaultValue: '',
    description: `the ${name}`,
  }));
  const published = { template: '{{language}} {{text}}', variables: [language!, text!, unused!] };
  const variables = variablesOf('{{text}} {{语气}} {{size}}', published, new Map([['size', { defaultValue: '3' }]]));
  expect(variables.map(one => one.name)).toEqual(['text', 'unused', '语气', 'size']);
  expect(declared(variables, published)).toEqual([
    text,
    unused,
    { name: 'size', defaultValue: '3', description: null },
  ]);
});

interface ZipOptions {
  /** Encodes the paths, which are UTF-8 by default. */
  encodePath?: (path: string) => Buffer;
  /** The uncompressed size that each entry declares instead of its real one. */
  declaredBytes?: number;
}

/** A zip file without sizes in its local headers, as streaming writers produce. */
function zipOf(files: Record<string, string | Buffer>, { encodePath, declaredBytes }: ZipOptions = {}): Blob {
  const [bodies, entries]: [Buffer[], Buffer[]] = [[], []];
  for (const [path, content] of Object.entries(files)) {
    const name = encodePath?.(path) ?? Buffer.from(path);
    const packed = deflateRawSync(content);
    const entry = recordOf(46, {
      0: 0x02014b50,
      10: 8,
      16: crc32(content),
      20: packed.length,
      24: declaredBytes ?? Buffer.byteLength(content),
      28: name.length,
      42: Buffer.concat(bodies).length,
    });
    entries.push(entry, name);
    bodies.push(recordOf(30, { 0: 0x04034b50, 8: 8, 26: name.length }), name, packed);
  }
  const count = Object.keys(files).length;
  const end = recordOf(22, {
    0: 0x06054b50,
    8: count,
    10: count,
    12: Buffer.concat(entries).length,
    16: Buffer.concat(bodies).length,
  });
  return new Blob([new Uint8Array(Buffer.concat([...bodies, ...entries, end]))]);
}

/** A record of a zip file, with numbers at these offsets. */
function recordOf(length: number, fields: Record<number, number>): Buffer {
  const record = Buffer.alloc(length);
  for (const [at, value] of Object.entries(fields)) record.writeUInt32LE(value, Number(at));
  return record;
}

test('paths written by Windows may use GBK and backslashes', async () => {
  const encodePath = () => Buffer.from('a\\\xd6\xd0\xce\xc4.md', 'latin1');
  const files = await unzip(zipOf({ 'a/中文.md': 'text' }, { encodePath }));
  expect([...files].map(([path, file]) => [path, file.text])).toEqual([['a/中文.md', 'text']]);
});

test('two skills differ in their files, not in their folder or their version', async () => {
  const texts = async (zip: Blob) =>
    textsOfContent(i18next.t, { kind: 'skill', zip, files: skillIn(await unzip(zip)) });
  const before = await texts(
    zipOf({
      'a/SKILL.md': '---\nname: a\nversion: 1.0.0\n---\nText',
      'a/logo.png': Buffer.from([255, 1]),
      'a/old.sh': 'ls',
    }),
  );
  const after = await texts(
    zipOf({ 'logo.png': Buffer.from([255, 2]), 'SKILL.md': '---\nname: a\n---\nText', '__MACOSX/._x': 'x' }),
  );
  expect(changesBetween(before, after).map(one => [one.name, one.after?.text])).toEqual([
    ['logo.png', null],
    ['old.sh', undefined],
  ]);
});

test('an invalid skill is rejected with a reason', async () => {
  await expect(unzip(new Blob(['plain text that is long enough for the end of a zip file']))).rejects.toThrow(
    'not a valid zip file',
  );
  await expect(unzip(zipOf({ large: Buffer.alloc(51 << 20) }))).rejects.toThrow('50 MiB');
  await expect(unzip(zipOf({ large: Buffer.alloc(51 << 20) }, { declaredBytes: 1 }))).rejects.toThrow(
    'not a valid zip file',
  );
  await expect(unzip(zipOf({ 'README.md': 'x' })).then(skillIn)).rejects.toThrow('does not contain SKILL.md');
});
