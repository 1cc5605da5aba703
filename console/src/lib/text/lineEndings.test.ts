import { expect, test } from 'vitest';
import { normalizeLineEndings, restoreLineEndings } from './lineEndings';

test('an unchanged text stays as it is', () => {
  for (const text of ['', 'a', 'a\nb\n', 'a\r\nb\r\n', 'a\r\nb\nc\rd\r\n', '\r\n\n', 'a\r\na\na\r\na']) {
    expect(restoreLineEndings(text, normalizeLineEndings(text))).toBe(text);
  }
});

test('new lines use the most common line ending', () => {
  expect(restoreLineEndings('a\r\nb', 'a\nnew\nb\n')).toBe('a\r\nnew\r\nb\r\n');
  expect(restoreLineEndings('', 'a\nb')).toBe('a\nb');
  expect(restoreLineEndings('one line', 'a\nb')).toBe('a\nb');
});

test('an edited line keeps its line ending', () => {
  expect(restoreLineEndings('a\nb\r\nc\n', 'a\nB\nc\n')).toBe('a\nB\r\nc\n');
  expect(restoreLineEndings('a\nb\nc\r\nd\n', 'a\njoined\nd\n')).toBe('a\njoined\r\nd\n');
});

test('unchanged lines keep mixed line endings', () => {
  expect(restoreLineEndings('a\r\nb\nc\r\nd\r\ne\n', 'A\nb\nc\nnew\nd\ne\n')).toBe('A\r\nb\nc\r\nnew\r\nd\r\ne\n');
});
