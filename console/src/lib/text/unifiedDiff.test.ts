import { expect, test } from 'vitest';
import { contentAfter } from './unifiedDiff';

const HEADER = '--- prod/shop/app.yaml\n+++ prod/shop/app.yaml\n';
const NO_NEWLINE = '\\ No newline at end of file\n';

test('a diff gives the exact content, with its line endings', () => {
  expect(contentAfter('', `${HEADER}@@ -0,0 +1 @@\n+a: 1\n`)).toBe('a: 1\n');
  expect(contentAfter('', `${HEADER}@@ -0,0 +1 @@\n+a: 1\n${NO_NEWLINE}`)).toBe('a: 1');
  expect(contentAfter('a: 1', `${HEADER}@@ -1 +1 @@\n-a: 1\n${NO_NEWLINE}+a: 2\n`)).toBe('a: 2\n');
  expect(contentAfter('a: 1\r\n', `${HEADER}@@ -1 +1 @@\n-a: 1\r\n+a: 1\n`)).toBe('a: 1\n');
});

test('a shortened or outdated diff gives no content', () => {
  const diff = `${HEADER}@@ -1 +1 @@\n-a: 1\n+a: 2\n`;
  expect(contentAfter('a: 1\n', `${diff}\\ The rest of the diff is omitted\n`)).toBeNull();
  expect(contentAfter('a: 3\n', diff)).toBeNull();
});
