// Namespace settings: colour, approval rules, syntax check and environment-specific keys.

import { useQuery } from '@tanstack/react-query';
import { get, put } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { pathOf } from '../navigation/paths';

export const SETTINGS = 'v3/console/rnacos/namespaces';

export const COLOURS = ['red', 'orange', 'green', 'blue', 'purple'] as const;
export type Colour = (typeof COLOURS)[number];

export type SyntaxMode = Schemas['SyntaxMode'];

export type NamespaceSettings = Schemas['NamespaceSettingsView'];

export const namespacePath = (id: string): string => pathOf('namespaces', 'id', id);

export const readSettings = (): Promise<NamespaceSettings[]> => get(SETTINGS);

/** `isFresh`: for a page that shows the settings themselves. */
export const useSettingsQuery = (isFresh = false) =>
  useQuery({ queryKey: ['namespace settings'], queryFn: readSettings, staleTime: isFresh ? 0 : 30_000 });

export const settingsIn = (all: NamespaceSettings[] | undefined, namespaceId: string): NamespaceSettings =>
  all?.find(one => one.namespaceId === namespaceId) ?? {
    namespaceId,
    colour: null,
    mayDiffer: [],
    syntax: { mode: 'off', patterns: [] },
    rules: [],
  };

/** Until they are loaded, each namespace has nothing set. */
export function useNamespaceSettings(): (namespaceId: string) => NamespaceSettings {
  const { data } = useSettingsQuery();
  return namespaceId => settingsIn(data, namespaceId);
}

/**
 * Marks keys as environment-specific, or unmarks them. Concurrent changes of other keys are kept. Without `force`, the
 * server rejects a mark that matches no key.
 */
export const setEnvironmentKeys = (
  namespaceId: string,
  keys: string[],
  may: boolean,
  force?: boolean,
): Promise<unknown> => put(SETTINGS, { namespaceId, [may ? 'allow' : 'forbid']: JSON.stringify(keys), force });
