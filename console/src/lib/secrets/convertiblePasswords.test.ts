import { expect, test } from 'vitest';
import { normalizeLineEndings, restoreLineEndings } from '../text/lineEndings';
import { referenceTo } from './references';
import { masked, withMasks } from './passwordMasking';
import { passwordsIn, suggestName } from './convertiblePasswords';

const REFERENCE = referenceTo('db-password');

const CASES: [type: string, content: string, value: string][] = [
  ['yaml', 'password: hush # note', 'hush'],
  ['yaml', 'password: "hu\\"sh\\n"', 'hu\\"sh\\n'],
  ['yaml', "password: 'hu''sh'", "hu''sh"],
  ['yaml', 'db: {password: hush, pool: 1}', 'hush'],
  ['yaml', 'password: ${DB_PASSWORD:hush}', 'hush'],
  ['yaml', 'url: mysql://ann:hu%40sh@db/shop', 'hu%40sh'],
  ['yaml', 'private-key: |\r\n  hush\r\n  more\r\npool: 1\r\n', 'hush\r\n  more'],
  ['yaml', 'a: 1\npassword: hush\r\nb: 2\n', 'hush'],
  ['json', '{"password": "hu\\u0073h$&", "pool": 1}', 'hu\\u0073h$&'],
  ['json', '{"password": 123456}', '123456'],
  ['properties', 'password = hu\\:\\\n  sh\npool=1', 'hu\\:\\\n  sh'],
  ['toml', "password = '''hush'''", 'hush'],
  ['xml', '<password>hu&amp;sh</password>', 'hu&amp;sh'],
  ['text', '-----BEGIN PRIVATE KEY-----\nhush\n-----END PRIVATE KEY-----\n', 'hush'],
];

test.each(CASES)('a password is found, and a reference in its place is not masked: %s %j', (type, content, value) => {
  const passwords = passwordsIn(content, type);
  expect(passwords.map(one => one.value)).toEqual([value]);
  const published = restoreLineEndings(
    content,
    normalizeLineEndings(withMasks(content, passwords[0]!.spans, REFERENCE)),
  );
  expect(published.replace(REFERENCE, () => value)).toBe(content);
  expect(masked(published, type)).toBe(published);
});

test('a reference is never a part of a password', () => {
  expect(passwordsIn(`password: hush${REFERENCE}`, 'yaml').map(one => one.value)).toEqual(['hush']);
  expect(passwordsIn(`token: ${REFERENCE}:${REFERENCE}`, 'yaml')).toEqual([]);
});

test('equal passwords are converted together, and no key reveals a password', () => {
  const passwords = passwordsIn('password: one\ntokens: [first, second]\nmail:\n  secret: one', 'yaml');
  expect(passwords.map(({ key, lines }) => [key, lines])).toEqual([
    ['password', [1, 4]],
    ['tokens', [2]],
    ['password', [2]],
  ]);
});

test('the suggested name is valid and unused', () => {
  expect(suggestName('shop:a.yaml', 'db.password', [])).toBe('shop-a-db.password');
  expect(suggestName('shop.yaml', 'token', ['shop-token', 'shop-token-2'])).toBe('shop-token-3');
});
