import { expect, test } from 'vitest';
import { bestMatches, isLikeAddress, parseQuery } from './paletteQuery';

test('action keywords are removed from the search query', () => {
  expect(parseQuery('roll back gateway.yaml')).toEqual({ verb: 'back', text: 'gateway.yaml' });
  expect(parseQuery('回滚gateway')).toEqual({ verb: 'back', text: 'gateway' });
  expect(parseQuery(' take out 10.20.0.19 ')).toEqual({ verb: 'out', text: '10.20.0.19' });
  expect(parseQuery('rollback.yaml')).toEqual({ verb: null, text: 'rollback.yaml' });
  expect(parseQuery('undo ')).toEqual({ verb: 'back', text: '' });
});

test('exact matches rank before prefix matches', () => {
  const names = ['a-gateway', 'gateway-main.yaml', 'gateway.yaml', 'gateway'];
  expect(bestMatches(names, name => name, 'Gateway')).toEqual([
    'gateway',
    'gateway.yaml',
    'gateway-main.yaml',
    'a-gateway',
  ]);
});

test('addresses are distinguished from names', () => {
  expect(['10.20', '10.20.0.19:80', '10.', 'fe80::1'].every(isLikeAddress)).toBe(true);
  expect(['10', 'shop', '2.8.1-beta', 'a'].some(isLikeAddress)).toBe(false);
});
