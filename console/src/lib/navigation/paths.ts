// Addresses of pages.

import type { ConfigName } from '../../api/configTypes';

/** The address of a page from its parts, which may have any characters. */
export const pathOf = (...parts: string[]): string => `/${parts.map(encodeURIComponent).join('/')}`;

export const configPath = ({ namespaceId, groupName, dataId }: ConfigName): string =>
  pathOf('config', namespaceId, groupName, dataId);

export const servicePath = (namespaceId: string, groupName: string, name: string): string =>
  pathOf('service', namespaceId, groupName, name);

/** The address of a list in one namespace. An empty ID stands for all namespaces. */
export const inNamespace = (path: string, namespaceId: string): string =>
  namespaceId === '' ? path : `${path}?namespaceId=${encodeURIComponent(namespaceId)}`;

export const secretsPath = (namespaceId: string): string => inNamespace('/secrets', namespaceId);

/** Location state of a page that was opened from a search: the editor gets the focus. */
export const FOUND = 'found';

/** The config or service that a route refers to, if any. */
export interface Place {
  kind: 'config' | 'service';
  namespaceId: string;
  groupName: string;
  name: string;
}

export function placeOf(path: string): Place | null {
  const [, kind, ...names] = path.split('/');
  if ((kind !== 'config' && kind !== 'service') || names.length < 3) return null;
  try {
    const [namespaceId, groupName, name] = names.map(decodeURIComponent) as [string, string, string];
    return { kind, namespaceId, groupName, name };
  } catch {
    return null;
  }
}

export const pathOfPlace = ({ kind, namespaceId, groupName, name }: Place): string =>
  pathOf(kind, namespaceId, groupName, name);
