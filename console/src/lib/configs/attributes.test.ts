import { expect, test } from 'vitest';
import type { Config, HistoryRow } from '../../api/configTypes';
import { attributesOf, historicalAttributes } from './attributes';
import { changeOf, changedAttributes, stepOf } from './releases';

const config: Config = {
  createIp: null,
  schema: null,
  id: '7',
  namespaceId: 'public',
  groupName: 'G',
  dataId: 'cipher-aes-db',
  content: 'AAAA',
  md5: 'e1b8',
  createTime: 1,
  modifyTime: 2,
  createUser: 'nacos',
  type: 'yaml',
  appName: 'shop',
  desc: 'about',
  configTags: null,
  encryptedDataKey: 'KEY',
};

test('a copy keeps all attributes, including unknown ones', () => {
  expect(attributesOf({ ...config, later: 'x' } as Config)).toEqual({
    type: 'yaml',
    appName: 'shop',
    desc: 'about',
    configTags: '',
    schema: null,
    encryptedDataKey: 'KEY',
    later: 'x',
    copy: true,
  });
  expect(attributesOf(null)).toEqual({});
});

test('a rollback sends the secrets of the earlier version, but does not list their versions as a change', () => {
  const current = { ...config, secretVersions: { db: 2 } };
  const rollBack = (attributes: HistoryRow['attributes']) =>
    changeOf(config, current, 'earlier', historicalAttributes({ attributes } as HistoryRow, current));
  expect(stepOf(rollBack({ secretVersions: { mail: 1 } }))['secretVersions']).toEqual({ mail: 1 });
  expect(changedAttributes(rollBack({ secretVersions: { db: 1 } }))).toEqual([]);
  expect(stepOf(rollBack({}))['secretVersions']).toBeUndefined();
});

test('attributes missing from an old history entry are unchanged', () => {
  const row = { attributes: { type: 'text', appName: '', encryptedDataKey: 'OLD' } } as unknown as HistoryRow;
  expect(historicalAttributes(row, config)).toEqual({
    type: 'text',
    appName: '',
    encryptedDataKey: 'OLD',
    desc: 'about',
    configTags: '',
    schema: null,
    copy: true,
  });
});
