import { expect, test } from 'vitest';
import { findSyntaxIssue, formatted } from './syntaxCheck';

test('content is validated according to its type', () => {
  expect(findSyntaxIssue('json', '{"a": 1}')).toBeNull();
  expect(findSyntaxIssue('json', '{"a": }')).not.toBeNull();
  expect(findSyntaxIssue('yaml', 'a: 1\n---\nb: [1, 2]\n')).toBeNull();
  expect(findSyntaxIssue('yaml', 'a: 1\nb: [1\nc: 2')?.line).toBe(3);
  expect(findSyntaxIssue('toml', 'a = 1')).toBeNull();
  expect(findSyntaxIssue('toml', 'a = 1\nb = ')).toEqual({ message: 'Invalid TOML document: invalid value', line: 2 });
  expect(findSyntaxIssue('properties', 'anything goes')).toBeNull();
});

test('JSON may have comments, and formatting does not drop them', () => {
  const text = '// a "b\n{"url": "http://c/*\\"", /* d */ "e": 1}';
  expect(findSyntaxIssue('json', text)).toBeNull();
  expect(formatted('json', text)).toBeNull();
  expect(formatted('json', '["//"]')).toBe('[\n  "//"\n]\n');
  for (const wrong of ['[1] /*/', '[1/**/2]', '[1,]']) expect(findSyntaxIssue('json', wrong)).not.toBeNull();
});

test('a duplicate key is an error', () => {
  expect(findSyntaxIssue('yaml', 'a:\n  b: 1\n  c: {d: 1}\n  b: 2\n')).toEqual({
    message: 'Map keys must be unique: b',
    line: 4,
  });
  expect(findSyntaxIssue('yaml', 'a: 1\nlist:\n  - b: 1\n  - b: 2\n    b: 3\n')?.line).toBe(5);
  expect(findSyntaxIssue('yaml', 'a: {b: 1}\nc: {b: 1}\n---\na: 1\n')).toBeNull();
});

test('only valid content is formatted', () => {
  expect(formatted('json', '{"a":1}')).toBe('{\n  "a": 1\n}\n');
  expect(formatted('yaml', '# why\na:   1')).toBe('# why\na: 1\n');
  expect(formatted('json', '{')).toBeNull();
  expect(formatted('text', 'a')).toBeNull();
  const long = `url: jdbc:mysql://db/shop?${'useSSL=true and more '.repeat(9)}end\n`;
  expect(formatted('yaml', long)).toBe(long);
});
