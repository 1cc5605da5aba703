import { expect, test } from 'vitest';
import { replaced } from './historyMatch';

/** Rows for these contents, newest first, as the server has them: each with the content from before. */
const rows = (...texts: string[]) =>
  texts.map((text, at) => ({
    id: text + at,
    opType: at === texts.length - 1 ? 'I         ' : 'U         ',
    md5: texts[at + 1] ?? null,
  }));

test('versions between two identical versions count as rolled back', () => {
  const of = (...texts: string[]) => [...replaced(rows(...texts), texts[0])];
  expect(of('a')).toEqual([]);
  expect(of('c', 'b', 'a')).toEqual([]);
  expect(of('a', 'c', 'b', 'a', 'x')).toEqual(['c1', 'b2']);
  // Publishing the same content twice in a row is not a rollback.
  expect(of('a', 'a', 'b')).toEqual([]);
  expect(of('a', 'a', 'a', 'b')).toEqual([]);
});
