import { expect, test } from 'vitest';
import { type Connected, labelsOf } from './processes';

const connection = (id: string, labels: [string, string][]): Connected => ({
  node: 1,
  client: {
    id,
    clientIp: '10.0.0.1',
    remote: `10.0.0.1:${id}`,
    version: 'Java:2',
    appName: '',
    namespace: '',
    labels,
    registeredMs: 0,
    heardMs: 0,
  },
});

test('only user-defined labels are listed', () => {
  const connections = [
    connection('1', [
      ['module', 'naming'],
      ['env', 'blue'],
    ]),
    connection('2', [
      ['module', 'config'],
      ['env', 'blue'],
      ['zone', 'a'],
    ]),
  ];
  expect(labelsOf({ ip: '10.0.0.1', application: '', sdk: 'Java:2', count: 1, begunMs: 0, connections })).toEqual([
    'env=blue',
    'zone=a',
  ]);
});
