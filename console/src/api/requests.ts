// Requests to the server. The session is a cookie that counts only with the header below (crates/http/src/console/session.rs).
//
// The response type follows from the path: `get('v3/console/rnacos/members')` returns `Schemas['MemberState'][]` (./schema.ts).
// Run `npm run types` after a change of docs/openapi.json. Handle an error by its `reason`, `code` or `status`, never by its message.

import i18next from 'i18next';
import { loadServerMessages, localizeMessage } from '../i18n/serverMessages';
import type { Method, Page, PagedPath, PathOf, ResponseOf, Routes, RowOf, Schemas } from './schema';

export type { Page } from './schema';

export type Params = Record<string, string | number | boolean | undefined | null>;

/** The stable code of an error (docs/reference/api-extensions.md, "Error reasons"). */
export type ErrorReason = Schemas['ErrorReason'];

interface ErrorDetails {
  /** The HTTP status; 0 without a response. */
  status: number;
  /** In English, if it is from the server. */
  message: string;
  /** The result code of Nacos. */
  code?: number;
  reason?: ErrorReason | null;
}

/** The reasons for a missing or expired session. */
const LOGIN_REASONS: (ErrorReason | null)[] = ['login-required', 'invalid-credentials', 'invalid-token'];

/** An error response, or a request without a response. Its message is localized, and only for display. */
export class ApiError extends Error {
  readonly status: number;
  readonly code: number;
  readonly reason: ErrorReason | null;
  /** The session has ended. */
  readonly needsLogin: boolean;
  readonly isForbidden: boolean;
  readonly at = new Date();

  constructor({ status, message, code = 0, reason = null }: ErrorDetails) {
    const isForbidden = reason === 'permission-denied';
    super(
      isForbidden
        ? i18next.t('You do not have permission to do this. An administrator can grant it under Access.')
        : localizeMessage(message),
    );
    this.status = status;
    this.code = code;
    this.reason = reason;
    this.needsLogin = status === 401 || LOGIN_REASONS.includes(reason);
    this.isForbidden = isForbidden;
  }
}

/** The code of an error; `null` if it has none. */
export const reasonOf = (error: unknown): ErrorReason | null => (error instanceof ApiError ? error.reason : null);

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
  const init: RequestInit = { method, headers, credentials: 'same-origin' };
  if (isForm) init.body = form(params);
  else if (body !== undefined) init.body = body;
  let response: Response;
  try {
    response = await fetch(`${base()}${path}${query}`, init);
  } catch {
    throw new ApiError({ status: 0, message: i18next.t('The server is not responding.') });
  }
  if (response.ok) {
    const warning = response.headers.get('X-Rnacos-Warning');
    if (warning) await loadServerMessages().then(() => warned(decodeURIComponent(warning)));
    return response;
  }
  const refused = await errorOf(response);
  if (refused.needsLogin && !isRepeated && !OF_LOGINS.test(path) && (await logInAgain()))
    return send(method, path, params, body, type, true);
  throw refused;
}

/** Authentication errors from these routes go directly to the caller. */
const OF_LOGINS = /^v3\/(auth\/user\/(login|admin)|console\/rnacos\/session)$/;

async function errorOf(response: Response): Promise<ApiError> {
  const [text] = await Promise.all([response.text(), loadServerMessages()]);
  const { status } = response;
  // A code of a newer server equals none that the console handles.
  const reason = response.headers.get('X-Rnacos-Reason') as ErrorReason | null;
  try {
    const body = JSON.parse(text) as Partial<Schemas['ErrorResponse']>;
    const message = typeof body.data === 'string' && body.data !== '' ? body.data : body.message;
    return new ApiError({ status, message: message ?? text, code: body.code, reason });
  } catch {
    return new ApiError({ status, message: text || `${status}`, reason });
  }
}

async function request<M extends Method, Path extends keyof Routes>(
  method: M,
  path: Path,
  params: Params = {},
  body?: BodyInit,
  type?: string,
): Promise<ResponseOf<M, Path>> {
  const response = await send(method.toUpperCase(), path, params, body, type);
  const envelope = (await response.json()) as { code?: number; message?: string; data: ResponseOf<M, Path> };
  const { code = 0, data } = envelope;
  if (code === 0 || code === 200) return data;

  // Some Nacos errors have HTTP status 200.
  await loadServerMessages();
  const details = (data as { reason?: string } | null)?.reason;
  const message = [envelope.message ?? String(code), details].filter(Boolean).join(': ');
  throw new ApiError({ status: response.status, message, code });
}

export const get = <Path extends PathOf<'get'>>(path: Path, params?: Params) => request('get', path, params);
export const post = <Path extends PathOf<'post'>>(path: Path, params?: Params) => request('post', path, params);
export const put = <Path extends PathOf<'put'>>(path: Path, params?: Params) => request('put', path, params);
export const remove = <Path extends PathOf<'delete'>>(path: Path, params?: Params) => request('delete', path, params);
export const postJson = <Path extends PathOf<'post'>>(path: Path, params: Params, value: unknown) =>
  request('post', path, params, JSON.stringify(value), 'application/json');
export const upload = <Path extends PathOf<'post'>>(path: Path, params: Params, file: File) => {
  const body = new FormData();
  body.append('file', file);
  return request('post', path, params, body);
};

export const getBlob = async (path: PathOf<'get'>, params: Params): Promise<Blob> =>
  (await send('GET', path, params)).blob();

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
export async function download(
  path: PathOf<'get'>,
  params: Params,
  name = '',
  method: 'GET' | 'POST' = 'GET',
): Promise<Blob> {
  const response = await send(method, path, params);
  const given = /filename=([^;]+)/.exec(response.headers.get('Content-Disposition') ?? '')?.[1];
  const blob = await response.blob();
  saveFile(blob, name || (given ?? ''));
  return blob;
}

export function saveFile(blob: Blob, name: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(blob);
  link.download = name;
  link.click();
  // The browser begins to save it a moment later.
  setTimeout(() => URL.revokeObjectURL(link.href), SAVED_MS);
}

/** One page of a list, for code that reads several lists. */
export const getPage = <Path extends PagedPath>(path: Path, params: Params) =>
  // The compiler cannot derive this from the definition of `PagedPath`.
  get(path, params) as Promise<unknown> as Promise<Page<RowOf<Path>>>;

/** All rows of a paged list, from one response. */
export async function getAll<Path extends PagedPath>(path: Path, params: Params = {}): Promise<Page<RowOf<Path>>> {
  for (let pageSize = 500; ;) {
    const page = await getPage(path, { ...params, pageNo: 1, pageSize });
    if (page.totalCount <= pageSize) return page;
    pageSize = page.totalCount + 500;
  }
}
