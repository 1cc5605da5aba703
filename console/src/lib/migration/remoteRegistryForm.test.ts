import { expect, test } from 'vitest';
import { errorFieldOf, idsOf, rootCauseOf } from './remoteRegistryForm';

test('an error is assigned to the invalid field', () => {
  for (const [said, about] of [
    ['htp://x is not a URL such as http://10.0.0.1:8848', 'address'],
    ['no server answers at 10.0.0.1:8848 (connection refused)', 'address'],
    ['remote registry: no server answers at nacos:8848 (connection timed out after 3 s)', 'address'],
    ['10.0.0.1:80: no response within 60 s', 'address'],
    ['failed to log in as nacos: unknown user!', 'login'],
    ['remote registry: user not found!', 'login'],
    ['failed to download a backup from r-nacos: the token does not fit', 'login'],
    ['an import is already running: wait for it to finish, or cancel it', 'form'],
    [
      'remote registry: rnacos cluster 17 is already syncing with that registry; use --take-over to sync from this cluster instead',
      'form',
    ],
  ] as const) {
    expect(errorFieldOf(said), said).toBe(about);
  }
});

test('only the reason of an error is shown', () => {
  expect(
    rootCauseOf(
      'remote registry: access denied: Code: 403, Message: login failed because of an incorrect username or password: log in again!.',
    ),
  ).toBe('login failed because of an incorrect username or password: log in again!');
  expect(rootCauseOf('no server answers at nacos:8848 (no connection)')).toBe(
    'no server answers at nacos:8848 (no connection)',
  );
});

test('ID lists accept common separators', () => {
  expect(idsOf(' prod, test  dev，')).toBe('prod,test,dev');
  expect(idsOf(' ')).toBe('');
});
