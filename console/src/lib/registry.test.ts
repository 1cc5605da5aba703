import { expect, test } from 'vitest';
import { aboutOf, idsOf, plainOf } from './registry';

test('an error stands beside the field that has to be corrected', () => {
  for (const [said, about] of [
    ['htp://x is not a URL such as http://10.0.0.1:8848', 'address'],
    ['no server answers at 10.0.0.1:8848 (connection refused)', 'address'],
    ['the followed registry: no server answers at nacos:8848 (no connection within 3 s)', 'address'],
    ['10.0.0.1:80: no answer within 60 s', 'address'],
    ['the login of nacos failed: unknown user!', 'login'],
    ['the followed registry: user not found!', 'login'],
    ['it gives no backup: the token does not fit', 'login'],
    ['an import is running already: wait for its end, or cancel it', 'form'],
    ['the followed registry: the rnacos cluster 17 follows that registry already; --take-over lets this one follow instead', 'form'],
  ] as const) {
    expect(aboutOf(said), said).toBe(about);
  }
});

test('people read the reason alone', () => {
  expect(plainOf('the followed registry: access denied: Code: 403, Message: user or password were wrong at the login: log in again!.')).toBe('user or password were wrong at the login: log in again!');
  expect(plainOf('no server answers at nacos:8848 (no connection)')).toBe('no server answers at nacos:8848 (no connection)');
});

test('ids are separated by whatever people type', () => {
  expect(idsOf(' prod, test  dev，')).toBe('prod,test,dev');
  expect(idsOf(' ')).toBe('');
});
