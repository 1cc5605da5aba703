// Dubbo lists the applications that provide an interface in a config. They add themselves only when they start, so a
// promotion must keep those of the target.

import { partsOf } from '../addresses';

const APPLICATION = /^[\p{L}\p{N}._-]+$/u;
const INTERFACE = /\.\p{Lu}[^.]*$/u;

/** The applications of both versions; `null` if the config is not a Dubbo mapping. */
export function mergedMapping(groupName: string | undefined, dataId: string, contents: string[]): string | null {
  if (groupName !== 'mapping' || !INTERFACE.test(dataId)) return null;
  const names = contents.flatMap(partsOf);
  if (!names.every(name => APPLICATION.test(name))) return null;
  return [...new Set(names)].sort().join(',');
}
