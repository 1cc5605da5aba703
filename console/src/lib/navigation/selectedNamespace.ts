// The selected namespace. The URL of a list carries it, and links pass it on to the next list.

import { useEffect } from 'react';
import { useLocation } from 'react-router';
import { useNamespaces, useSession } from '../../session';
import { inNamespace } from './paths';

const NAMESPACED_LISTS = /^\/(configs(\/deleted)?|secrets|services|proposals|activity|ai(\/[^/?]+)?)$/;

/** Whether the page at a path is filtered by the selected namespace. */
export const hasNamespaces = (path: string): boolean => NAMESPACED_LISTS.test(path);

/** Each tab has its own selection. A new tab starts with the latest one. */
function remember(key: string, namespaceId: string): void {
  try {
    sessionStorage.setItem(key, namespaceId);
    localStorage.setItem(key, namespaceId);
  } catch {
    // The storage is full, so links from other pages lead to an earlier selection.
  }
}

function useStorageKey(): string {
  const { cluster, user } = useSession();
  return `namespace:${cluster}:${user ?? ''}`;
}

/** Returns a function that stores a selection immediately, because the user may leave before its list is rendered. */
export function useRememberSelection(): (namespaceId: string) => void {
  const key = useStorageKey();
  return namespaceId => remember(key, namespaceId);
}

function useSelectedNamespace(): string {
  const { pathname, search } = useLocation();
  const { data: namespaces = [] } = useNamespaces();
  const key = useStorageKey();
  const inUrl = hasNamespaces(pathname) ? (new URLSearchParams(search).get('namespaceId') ?? '') : null;
  useEffect(() => {
    if (inUrl !== null) remember(key, inUrl);
  }, [key, inUrl]);
  if (inUrl !== null) return inUrl;

  const remembered = sessionStorage.getItem(key) ?? localStorage.getItem(key) ?? '';
  return namespaces.some(one => one.namespace === remembered) ? remembered : '';
}

/** Returns a function that adds the selected namespace to the path of a list. */
export function useWithSelection(): (path: string) => string {
  const selected = useSelectedNamespace();
  return path => (hasNamespaces(path) ? inNamespace(path, selected) : path);
}
