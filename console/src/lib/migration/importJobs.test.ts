import { expect, test } from 'vitest';
import { type Job, byKind, failureOf, pathOfItem, percentOf } from './importJobs';

const job: Job = {
  node: 1,
  state: 'done',
  source: 'http://10.0.0.1:8848',
  startedMs: 1,
  endedMs: 2,
  taken: 0,
  configs: 0,
  configsExpected: 0,
  leftOut: 0,
  differing: 0,
  report: {
    dryRun: true,
    counts: { created: 0, changed: 0, equal: 0, kept: 0, refused: 0 },
    brokenOff: 'no server answers at 10.0.0.1:8848',
  },
};

test('an import that fails at the start is a form error, unlike one that fails midway', () => {
  expect(failureOf(job)).toMatch(/^no server/);
  expect(failureOf({ ...job, taken: 3 })).toBe('');
  expect(failureOf({ ...job, report: { ...job.report, brokenOff: null } })).toBe('');
  expect(failureOf({ ...job, state: 'running' })).toBe('');
});

test('progress is known if the source has announced its configs', () => {
  expect(percentOf({ ...job, configs: 5 })).toBeNull();
  expect(percentOf({ ...job, configs: 5, configsExpected: 20 })).toBe(25);
  expect(percentOf({ ...job, configs: 21, configsExpected: 20 })).toBe(100);
});

test('import issues are grouped by kind, without duplicate reasons', () => {
  const rows = [
    { what: 'role a of ann', why: 'no user' },
    { what: 'config p/g/x', why: 'too large' },
    { what: 'role b of bob', why: 'no user' },
    { what: 'the history', why: 'not told' },
  ];
  expect(byKind(rows)).toEqual([
    { kind: 'config', count: 1, reasons: [['too large', ['config p/g/x']]] },
    { kind: 'role', count: 2, reasons: [['no user', ['role a of ann', 'role b of bob']]] },
    { kind: 'other', count: 1, reasons: [['not told', ['the history']]] },
  ]);
});

test('a config of the report has a page', () => {
  expect(pathOfItem('config public/DEFAULT_GROUP/shop.yaml')).toBe('/config/public/DEFAULT_GROUP/shop.yaml');
  expect(pathOfItem('service public/DEFAULT_GROUP/shop')).toBeNull();
});
