import { expect, test } from 'vitest';
import { Rights, matches } from './permissions';

test('a pattern matches the whole text', () => {
  const cases: [string, string, boolean][] = [
    ['dev:*:*', 'dev:g:config/app.yaml', true],
    ['dev:*:*', 'dev2:g:config/app.yaml', false],
    ['*:*:config/a.b', 'x:g:config/a.b', true],
    ['*:*:config/a.b', 'x:g:config/aXb', false],
    ['*', 'anything\nat all', true],
  ];
  for (const [pattern, text, expected] of cases) expect(matches(pattern, text), `${pattern} ${text}`).toBe(expected);
});

test('a reader may write nothing, and sees its namespaces only', () => {
  const rights = new Rights({ permissions: [{ role: 'team', resource: 'test:*:*', action: 'r' }] });
  expect([
    rights.any('r', 'config', 'test'),
    rights.any('r', 'naming', 'test'),
    rights.any('r', 'config', 'prod'),
  ]).toEqual([true, true, false]);
  expect([rights.any('w', 'config'), rights.any('w', 'naming'), rights.all('w', 'config', 'test')]).toEqual([
    false,
    false,
    false,
  ]);
});

test('write access to one group allows creating configs, but not importing a file', () => {
  const rights = new Rights({ permissions: [{ role: 'team', resource: 'prod:pay:config/*', action: 'rw' }] });
  expect([
    rights.any('w', 'config', 'prod'),
    rights.any('w', 'naming', 'prod'),
    rights.all('w', 'config', 'prod'),
  ]).toEqual([true, false, false]);
  expect([rights.one('w', 'config', 'prod', 'pay', 'a'), rights.one('w', 'config', 'prod', 'orders', 'a')]).toEqual([
    true,
    false,
  ]);
});

test('only a pattern with the type secret applies to secrets', () => {
  for (const resource of ['*', '*:*:*', 'prod:*:*/db', 'prod:*:sec*']) {
    const rights = new Rights({ permissions: [{ role: 'team', resource, action: 'rw' }] });
    expect([rights.listsSecrets(), rights.one('w', 'secret', 'prod', 'DEFAULT_GROUP', 'db')], resource).toEqual([
      false,
      false,
    ]);
  }
  const rights = new Rights({ permissions: [{ role: 'team', resource: 'prod:*:secret/shop-*', action: 'w' }] });
  expect([rights.listsSecrets('prod'), rights.listsSecrets('test'), rights.any('w', 'config')]).toEqual([
    true,
    false,
    false,
  ]);
  expect(['shop-db', 'db'].map(name => rights.one('w', 'secret', 'prod', 'DEFAULT_GROUP', name))).toEqual([
    true,
    false,
  ]);
});

test('a user exempt from permission checks has full access', () => {
  const rights = new Rights({});
  expect([
    rights.any('w', 'config'),
    rights.all('w', 'naming', 'prod'),
    rights.one('w', 'config', 'prod', 'g', 'a'),
  ]).toEqual([true, true, true]);
});
