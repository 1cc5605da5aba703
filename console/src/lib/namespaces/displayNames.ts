// Names that identify namespaces. Nacos lets several namespaces have the same name.

import type { Namespace } from '../../api/configTypes';

type Named = Pick<Namespace, 'namespace' | 'namespaceShowName'>;

/** Every label on a page needs the names, and there can be thousands of namespaces. */
const cache = new WeakMap<readonly Named[], Map<string, string>>();

const normalized = (name: string): string => name.trim().toLowerCase();

/** The names by ID. A name includes the ID if it is also the name or the ID of another namespace. */
export function displayNames(namespaces: readonly Named[]): Map<string, string> {
  const cached = cache.get(namespaces);
  if (cached) return cached;

  const uses = new Map<string, number>();
  for (const { namespace, namespaceShowName } of namespaces) {
    for (const text of new Set([namespace, namespaceShowName].map(normalized)))
      uses.set(text, (uses.get(text) ?? 0) + 1);
  }

  const names = new Map<string, string>();
  for (const { namespace: id, namespaceShowName: name } of namespaces) {
    const isAmbiguous = uses.get(normalized(name)) !== 1;
    names.set(id, name && isAmbiguous ? `${name} (${id})` : name || id);
  }
  cache.set(namespaces, names);
  return names;
}
