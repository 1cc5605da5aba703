import { readFileSync, readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { en } from './en';
import { keysIn } from './keyExtraction';
import { zh } from './zh';

const sources = readdirSync('src', { recursive: true, encoding: 'utf8' })
  .filter(name => /\.tsx?$/.test(name) && !name.includes('.test.') && !/^i18n.(zh|en|keyExtraction)/.test(name))
  .map(name => readFileSync(`src/${name}`, 'utf8'));

const texts = new Set(sources.flatMap(keysIn));

test('every string has a translation, and no translation is unused', () => {
  const known = new Set(Object.keys(zh));
  expect([...texts].filter(text => !known.has(text))).toEqual([]);
  expect([...known].filter(text => !texts.has(text))).toEqual([]);
});

test('every singular form has a plural form', () => {
  expect(Object.keys(en).filter(key => !texts.has(key.replace(/_one$/, '')))).toEqual([]);
});

test('translations use the same placeholders', () => {
  const values = (text: string) => [...text.matchAll(/{{(\w+)}}/g)].map(found => found[1]).sort();
  for (const [text, translated] of Object.entries(zh)) expect(values(translated), text).toEqual(values(text));
});
