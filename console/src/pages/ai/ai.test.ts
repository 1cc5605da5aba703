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

/** A zip file without sizes in its local headers, as streaming writers produce. */
function zipOf(files: Record<string, string | Buffer>): Blob {
  const [bodies, entries]: [Buffer[], Buffer[]] = [[], []];
  for (const [path, content] of Object.entries(files)) {
    const [name, packed, entry] = [Buffer.from(path), deflateRawSync(content), Buffer.alloc(46)];
    const fields = {
      0: 0x02014b50,
      10: 8,
      16: crc32(content),
      20: packed.length,
      28: name.length,
      42: Buffer.concat(bodies).length,
    };
    for (const [at, value] of Object.entries(fields)) entry.writeUInt32LE(value, Number(at));
    entries.push(entry, name);
    bodies.push(Buffer.alloc(30), packed);
  }
  const end = Buffer.alloc(22);
  end.writeUInt32LE(0x06054b50, 0);
  end.writeUInt32LE(Buffer.concat(bodies).length, 16);
  return new Blob([new Uint8Array(Buffer.concat([...bodies, ...entries, end]))]);
}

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
  await expect(unzip(zipOf({ 'README.md': 'x' })).then(skillIn)).rejects.toThrow('does not contain SKILL.md');
});
