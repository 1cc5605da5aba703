// Namespaces, configs and their versions, as the server returns them.

import type { Params } from './requests';

/** The version of each secret that a config uses, by name. */
export type SecretVersions = Record<string, number>;

/** The attributes of a config. */
export type Attributes = Record<string, Params[string] | SecretVersions> & { type?: string | null };

export interface Namespace {
  namespace: string;
  namespaceShowName: string;
  namespaceDesc: string | null;
  configCount: number;
  quota: number;
  type: number;
}

/** The API parameters that identify a config. */
export interface ConfigName {
  namespaceId: string;
  groupName: string;
  dataId: string;
}

export interface ConfigHit extends ConfigName {
  /** Number of gray versions. */
  variants: number;
  id: string;
  type: string;
  md5: string;
  bytes: number;
  appName: string;
  tags: string[];
  description: string;
  user: string;
  modifiedMs: number;
  line: { number: number; text: string } | null;
  /** The content that has this line, with `withText`, unless it is too large. */
  content?: string | null;
}

export interface Config extends ConfigName {
  id: string;
  type: string;
  md5: string;
  content: string;
  appName: string;
  desc: string | null;
  configTags: string | null;
  encryptedDataKey: string | null;
  secretVersions?: SecretVersions;
  createUser: string | null;
  createTime: number;
  modifyTime: number;
}

/** A config of one of two namespaces that are compared. */
export interface Side {
  id: string;
  modifiedMs: number;
}

export interface Diff {
  groupName: string;
  dataId: string;
  from: Side | null;
  to: Side | null;
}

export interface Deleted extends ConfigName {
  deletedMs: number;
  user: string;
}

export interface GrayVersion extends ConfigName {
  md5: string;
  content: string;
  type: string | null;
  configTags: string | null;
  encryptedDataKey: string | null;
  secretVersions?: SecretVersions;
  modifyTime: number;
  grayName: string;
  grayRule: string;
}

export interface Rule {
  type: string;
  expr: string;
  priority: number;
}

export interface HistoryRow extends ConfigName {
  release?: number;
  id: string;
  modifyTime: number;
  srcIp: string | null;
  srcUser: string | null;
  opType: string;
  publishType: string;
  changeMessage?: string;
  /** MD5 of the row's content; in lists only with `withMd5`, as the next two. */
  md5?: string | null;
  grayName?: string;
  /** The rule that selected the clients of a gray version. */
  grayRule?: string;
  /** Lists have none of the following. */
  content?: string;
  /** Attributes of the version. */
  attributes?: Attributes;
  /** Only for the version from before the oldest change, which has no row: the row that stores its content. */
  storedIn?: string;
}
