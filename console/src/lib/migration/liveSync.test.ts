import { expect, test } from 'vitest';
import { type Status, byService, movedOf, removalsOf } from './liveSync';

const status: Status = {
  url: 'http://10.0.0.1:8848',
  user: 'nacos',
  phase: 'running',
  decides: 'theirs',
  namespaces: [],
  isReadOnly: false,
  lagMs: 900,
  isStale: false,
  configs: 12,
  copiesHere: 28,
  copiesThere: 212,
  registeredThere: 28,
  registeredHere: 212,
  configRemovals: { waiting: 1, unconfirmed: 0 },
  instanceRemovals: { waiting: 2, unconfirmed: 4 },
  error: '',
  displacedBy: '',
  failures: [],
  lost: [],
  configsMs: 0,
  instancesMs: 0,
  heardMs: 0,
  sinceMs: 0,
  standstillMs: 0,
  node: 1,
  decrypts: false,
  hasBase: true,
  isRestored: false,
  needsOperator: false,
  haltReason: '',
  differenceCount: 0,
  differences: [],
  heldDeletions: [],
  heldMirrors: [],
  instanceConflicts: [],
  leftOut: [],
  undecided: [],
};

test('sync progress is known after both registries are compared', () => {
  expect(movedOf(status)).toEqual({ moved: 212, all: 240 });
  expect(movedOf({ ...status, lagMs: null })).toBeNull();
});

test('removals of configs and instances count together', () => {
  expect(removalsOf(status)).toEqual({ waiting: 3, unconfirmed: 4 });
});

test('remaining clients of the source registry are listed by service', () => {
  const [one, two, other] = ['10.0.0.1:80', '10.0.0.2:80', '10.0.0.3:80'].map((who, at) => ({
    service: at < 2 ? 'shop' : 'cart',
    kind: 'instance',
    who,
  }));
  expect(byService([one!, other!, two!])).toEqual([
    { service: 'shop', users: [one, two] },
    { service: 'cart', users: [other] },
  ]);
});
