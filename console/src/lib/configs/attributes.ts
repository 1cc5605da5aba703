// The attributes of a config: type, application, tags, description, encrypted data key, and whatever the server adds. A publish must
// send them with the content, or they are lost.

import type { Attributes, Config, HistoryRow, GrayVersion } from '../../api/configTypes';

/** Response fields that identify a version and its author. All others are attributes. */
const OF_THE_VERSION = new Set([
  ...[
    'id',
    'namespaceId',
    'groupName',
    'dataId',
    'content',
    'md5',
    'createTime',
    'modifyTime',
    'createUser',
    'createIp',
  ],
  ...['grayName', 'grayRule'],
]);

/** The attributes of a version, as the server takes them. `copy` accepts old values that are longer than new ones may be. */
export function attributesOf(version: Config | GrayVersion | null | undefined): Attributes {
  if (!version) return {};
  const attributes = Object.entries(version).filter(([name]) => !OF_THE_VERSION.has(name));
  // Tags that are not sent stay as they are.
  return { ...Object.fromEntries<Attributes[string]>(attributes), configTags: version.configTags ?? '', copy: true };
}

/** The attributes of an earlier version. Old rows of the history have some of them; the others stay as they are. */
export function historicalAttributes(row: HistoryRow, current: Config | GrayVersion | null | undefined): Attributes {
  // A row without `secretVersions` used no secrets.
  return { ...attributesOf(current), secretVersions: undefined, ...row.attributes, copy: true };
}
