// Requests to the server. The session is a cookie that counts only with the header below (crates/http/src/console/session.rs).

import i18next from 'i18next';
import { loadServerMessages, localizeMessage } from '../i18n/serverMessages';

export type Params = Record<string, string | number | boolean | undefined | null>;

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
    super(
      isForbidden
        ? i18next.t('You do not have permission to do this. An administrator can grant it under Access.')
        : localizeMessage(said),
    );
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
async function send(
  method: string,
  path: string,
  params: Params,
  body?: BodyInit,
  type?: string,
  isRepeated = false,
): Promise<Response> {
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
  if (refused.needsLogin && !isRepeated && !OF_LOGINS.test(path) && (await logInAgain()))
    return send(method, path, params, body, type, true);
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
    throw new ApiError(
      response.status,
      [told.message ?? String(told.code), reason].filter(Boolean).join(': '),
      told.code,
    );
  }
  return told.data;
}

export const get = <T>(path: string, params?: Params): Promise<T> => ask('GET', path, params);
export const post = <T>(path: string, params?: Params): Promise<T> => ask('POST', path, params);
export const put = <T>(path: string, params?: Params): Promise<T> => ask('PUT', path, params);
export const remove = <T>(path: string, params?: Params): Promise<T> => ask('DELETE', path, params);
export const postJson = <T>(path: string, params: Params, value: unknown): Promise<T> =>
  ask('POST', path, params, JSON.stringify(value), 'application/json');
export const upload = <T>(path: string, params: Params, file: File): Promise<T> => {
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

/** All rows of a paged list, from one response. */
export async function getAll<Row>(path: string, params: Params = {}): Promise<Page<Row>> {
  for (let pageSize = 500; ;) {
    const page = await get<Page<Row>>(path, { ...params, pageNo: 1, pageSize });
    if (page.totalCount <= pageSize) return page;
    pageSize = page.totalCount + 500;
  }
}
