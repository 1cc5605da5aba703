// Requests to the server. The session is a cookie that counts only with the header below (crates/http/src/console/session.rs).

import i18next from 'i18next';
import { loadServerMessages, localizeMessage } from './i18n/serverMessages';
import type { Permission } from './lib/access/permissions';

export type Params = Record<string, string | number | boolean | undefined | null>;

/** The version of each secret that a config uses, by name. */
export type SecretVersions = Record<string, number>;

/** The attributes of a config. */
export type Attributes = Record<string, Params[string] | SecretVersions> & { type?: string | null };

/** Server messages for a missing or expired session. */
const ENDED = /user not found|token (expired|invalid)|unknown user|log in again/i;

/** An error response, or a request without a response. */
export class ApiError extends Error {
  /** The session has ended. */
  readonly needsLogin: boolean;
  readonly isForbidden: boolean;

  constructor(
    readonly status: number,
    /** The original server message. */
    readonly said: string,
    readonly code = 0,
    readonly at = new Date(),
  ) {
    const needsLogin = status === 401 || (status === 403 && ENDED.test(said));
    const isForbidden = status === 403 && /authorization failed/i.test(said);
    super(isForbidden ? i18next.t('You do not have permission to do this. An administrator can grant it under Access.') : localizeMessage(said));
    this.needsLogin = needsLogin;
    this.isForbidden = isForbidden;
  }
}

/** Resolves when the user has logged in again: true for the same user, whose work may continue. */
type Again = () => Promise<boolean>;

let logInAgain: Again = () => Promise.resolve(false);

/** Sets the handler for an expired session. */
export function onSessionExpired(again: Again): void {
  logInAgain = again;
}

let warned: (text: string) => void = () => {};

/** Sets the handler for warnings that the server returns with a successful change. Returns a function that removes it. */
export function onServerWarning(notify: (text: string) => void): () => void {
  warned = notify;
  return () => (warned = () => {});
}

/** Where the API is: the page may be served below any prefix. */
export const base = (): string => new URL('.', location.href).pathname.replace(/\/rnacos\/$/, '/');

const MARK = { 'X-Rnacos-Console': '1' };

function form(params: Params): URLSearchParams {
  const given = Object.entries(params).filter(([, value]) => value !== undefined && value !== null);
  return new URLSearchParams(given.map(([name, value]): [string, string] => [name, String(value)]));
}

/** A request that fails because the session expired is retried after the next login. */
async function send(method: string, path: string, params: Params, body?: BodyInit, type?: string, isRepeated = false): Promise<Response> {
  const isForm = (method === 'POST' || method === 'PUT') && body === undefined;
  const query = isForm ? '' : `?${form(params)}`;
  const headers: HeadersInit = type ? { ...MARK, 'Content-Type': type } : MARK;
  const request: RequestInit = { method, headers, credentials: 'same-origin' };
  if (isForm) request.body = form(params);
  else if (body !== undefined) request.body = body;
  let response: Response;
  try {
    response = await fetch(`${base()}${path}${query}`, request);
  } catch {
    throw new ApiError(0, i18next.t('The server is not responding.'));
  }
  if (response.ok) {
    const warning = response.headers.get('X-Rnacos-Warning');
    if (warning) await loadServerMessages().then(() => warned(decodeURIComponent(warning)));
    return response;
  }
  const refused = await refusal(response);
  if (refused.needsLogin && !isRepeated && !OF_LOGINS.test(path) && (await logInAgain())) return send(method, path, params, body, type, true);
  throw refused;
}

/** Authentication errors from these routes go directly to the caller. */
const OF_LOGINS = /^v3\/(auth\/user\/(login|admin)|console\/rnacos\/session)$/;

async function refusal(response: Response): Promise<ApiError> {
  const [text] = await Promise.all([response.text(), loadServerMessages()]);
  try {
    const told = JSON.parse(text) as { message?: string; data?: unknown; code?: number };
    const reason = typeof told.data === 'string' && told.data !== '' ? told.data : told.message;
    return new ApiError(response.status, reason ?? text, told.code);
  } catch {
    return new ApiError(response.status, text || `${response.status}`);
  }
}

async function ask<T>(method: string, path: string, params: Params = {}, body?: BodyInit, type?: string): Promise<T> {
  const response = await send(method, path, params, body, type);
  const told = (await response.json()) as { code?: number; message?: string; data: T };
  // Some Nacos errors have HTTP status 200.
  if (told.code !== undefined && told.code !== 0 && told.code !== 200) {
    await loadServerMessages();
    const reason = (told.data as { reason?: string } | null)?.reason;
    throw new ApiError(response.status, [told.message ?? String(told.code), reason].filter(Boolean).join(': '), told.code);
  }
  return told.data;
}

export const get = <T,>(path: string, params?: Params): Promise<T> => ask('GET', path, params);
export const post = <T,>(path: string, params?: Params): Promise<T> => ask('POST', path, params);
export const put = <T,>(path: string, params?: Params): Promise<T> => ask('PUT', path, params);
export const remove = <T,>(path: string, params?: Params): Promise<T> => ask('DELETE', path, params);
export const postJson = <T,>(path: string, params: Params, value: unknown): Promise<T> =>
  ask('POST', path, params, JSON.stringify(value), 'application/json');
export const upload = <T,>(path: string, params: Params, file: File): Promise<T> => {
  const body = new FormData();
  body.append('file', file);
  return ask('POST', path, params, body);
};

export const getBlob = async (path: string, params: Params): Promise<Blob> => (await send('GET', path, params)).blob();

/** Logs in; the token stays in a cookie. */
export async function login(username: string, password: string): Promise<void> {
  await send('POST', 'v3/auth/user/login', { username, password });
}

/** How long a file stays in memory so that the browser can save it, ms. */
const SAVED_MS = 60_000;

/**
 * Saves a response as a file, under `name` or the server's file name. A plain link cannot send the header that the session
 * requires. Returns the file.
 */
export async function download(path: string, params: Params, name = '', method: 'GET' | 'POST' = 'GET'): Promise<Blob> {
  const response = await send(method, path, params);
  const given = /filename=([^;]+)/.exec(response.headers.get('Content-Disposition') ?? '')?.[1];
  const blob = await response.blob();
  const link = document.createElement('a');
  link.href = URL.createObjectURL(blob);
  link.download = name || (given ?? '');
  link.click();
  // The browser begins to save it a moment later.
  setTimeout(() => URL.revokeObjectURL(link.href), SAVED_MS);
  return blob;
}

export interface Page<T> {
  totalCount: number;
  pageNumber: number;
  pagesAvailable: number;
  pageItems: T[];
}

export interface Session {
  /** The port for applications. */
  httpPort?: number;
  user: string | null;
  isAdministrator: boolean;
  /** Permissions of the user's roles; absent for unrestricted users. */
  permissions?: Permission[];
  /** Which health checks this node makes of persistent instances. */
  healthChecks?: 'off' | 'tcp' | 'all';
  /** Whether deleting a label of an instance restores the registered value. */
  restoresLabels?: boolean;
  needsLogin: boolean;
  needsSetup: boolean;
  loginsRequired: boolean;
  /** Set for a user without any role. */
  outsider: { administrators: string[]; lacksGroups: boolean; missingClaim: string | null } | null;
  /** The LDAP server is not responding. */
  companyIsSilent: boolean;
  /** Options for the login page. */
  loginOffer: { withForm: boolean; withProvider: boolean; button: string | null };
  version: string;
  node: number;
  cluster: string;
  /** The display name of the cluster, such as `shanghai-prod`, and its colour. */
  clusterName?: string | null;
  clusterColour?: string | null;
}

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

export interface ServiceHit {
  namespaceId: string;
  groupName: string;
  name: string;
  clusters: number;
  instances: number;
  /** Instances that are returned to callers. */
  healthy: number;
  /** Unhealthy instances that are not offline. */
  failing: number;
  /** Instances that were taken offline. */
  out: number;
  isProtected: boolean;
  /** DNS is enabled for the namespace, but no DNS name resolves to this service. */
  lacksDnsName?: boolean;
}

/** A service whose last instance disappeared without deregistering. */
export interface Lost {
  namespaceId: string;
  groupName: string;
  name: string;
  atMs: number;
  /** Clients that still subscribe to it. */
  subscribers: number;
  /** The address of the last instance. */
  lastAddress?: string | null;
  /** Configs that the last instance listened to, filtered by the user's permissions. */
  configs?: ConfigName[];
}

export interface Instance {
  /** False for an offline instance that is gone. Only the list of machines has these. */
  registered?: boolean;
  ip: string;
  port: number;
  weight: number;
  healthy: boolean;
  enabled: boolean;
  ephemeral: boolean;
  clusterName: string;
  /** For a synced instance, the address of the remote registry where it is registered. */
  site?: string | null;
  metadata: Record<string, string>;
  /** Last heartbeat of an instance that sends them, ms since 1970. */
  lastBeatMs?: number | null;
  /** Last health check of a persistent instance: `error` is null when it has passed. */
  check?: { atMs: number; error: string | null; failures: number } | null;
  /** Time of the last health change, ms since 1970. */
  sinceMs?: number | null;
  /** The proxy connection closed; the instance is retained until its client reconnects. */
  isKept?: boolean;
  /** When the instance is automatically brought online, ms since 1970. */
  untilMs?: number | null;
}

export interface MachineInstance extends Instance {
  namespaceId: string;
  groupName: string;
  serviceName: string;
  others: number;
}

export interface Member {
  id: number;
  address: string;
  httpAddress: string;
  isReachable: boolean;
  version: string;
  role: string;
  term: number;
  committed: number;
  applied: number;
  featureLevel: number;
  freeBytes: number;
  space: string;
  /** Null for nodes before version 0.5. */
  replicaState: 'starting' | 'current' | 'lagging' | 'isolated' | null;
  storedBytes: number;
  memoryBytes: number;
  clients: number;
  load: number;
  uptimeS: number;
  notices: string[];
  /** Usage of each capacity limit. Empty if the node is unreachable or runs an older version. */
  shares: { of: string; used: number; max: number }[];
  /** Periods in which the serving node could not reach this member, oldest first. Not reported by version 0.3. */
  silences?: NodeOutage[];
}

export interface NodeOutage {
  fromMs: number;
  /** `null` while it lasts. */
  toMs: number | null;
  /** The outage began before the serving node's first check. */
  mayBeOlder: boolean;
}

export interface AuditRow {
  number: number;
  atMs: number;
  user: string;
  address: string;
  action: string;
  target: string;
  /** The reason that the user gave for a publish. */
  reason?: string;
  /** The server's name for what was changed, such as `config` or `mcpServer`. */
  kind?: string;
  namespaceId?: string | null;
  /** The publish bypassed an approval rule. */
  isEmergency?: boolean;
  /** Set for an MCP server, an agent, a prompt or a skill. */
  name?: string;
  version?: string | null;
}

/** All rows of a paged list, from one response. */
export async function getAll<Row>(path: string, params: Params = {}): Promise<Page<Row>> {
  for (let pageSize = 500; ; ) {
    const page = await get<Page<Row>>(path, { ...params, pageNo: 1, pageSize });
    if (page.totalCount <= pageSize) return page;
    pageSize = page.totalCount + 500;
  }
}
