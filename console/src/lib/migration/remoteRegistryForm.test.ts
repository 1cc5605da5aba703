import { expect, test } from 'vitest';
import { errorFieldOf, idsOf } from './remoteRegistryForm';

test('an error is assigned to the invalid field', () => {
  expect(errorFieldOf('remote-unreachable')).toBe('address');
  expect(errorFieldOf('remote-login-failed')).toBe('login');
  expect(errorFieldOf('already-syncing')).toBe('form');
  expect(errorFieldOf(null)).toBe('form');
});

test('ID lists accept common separators', () => {
  expect(idsOf(' prod, test  dev，')).toBe('prod,test,dev');
  expect(idsOf(' ')).toBe('');
});
