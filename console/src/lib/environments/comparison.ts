// Which namespaces are environments, in which order, and their configs side by side.

import type { Namespace } from '../../api/configTypes';
import { type Params, get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { Rights } from '../access/permissions';

/** Common names of environments, from development to production. */
const ORDER = [
  /^(dev|develop|development|开发)/i,
  /^(test|testing|qa|sit|uat|测试)/i,
  /^(stag|pre|gray|canary|预发|灰度)/i,
  /^(prod|production|live|生产|线上)/i,
];

const rank = ({ namespace, namespaceShowName }: Namespace): number =>
  ORDER.findIndex(one => one.test(namespace) || one.test(namespaceShowName));

/** More columns would be unreadable. */
const SHOWN = 5;

/** Namespaces that are named like environments; if there are none, all. */
export function guessEnvironments(all: Namespace[]): string[] {
  const named = all.filter(one => rank(one) >= 0).sort((one, other) => rank(one) - rank(other));
  return (named.length > 1 ? named : all).slice(0, SHOWN).map(one => one.namespace);
}

/** The maximum number of namespaces that the server compares. */
export const ENVIRONMENTS_MAX = 12;

export type Cell = Schemas['EnvironmentCell'];

/** A config in each of the namespaces; `null` where it is missing, or the user may not read it. */
export type Row = Pick<Schemas['EnvironmentRow'], 'groupName' | 'dataId' | 'cells' | 'environmentKeys'>;

export type Found = Schemas['EnvironmentComparison'];

export const fetchComparison = (params: Params): Promise<Found> =>
  get('v3/console/rnacos/configs/stages', { ...params, overlapping: true });

export const nameOf = (row: Pick<Row, 'groupName' | 'dataId'>): string => `${row.groupName}/${row.dataId}`;

/** Whether the content in one environment would change the config in another, where the user may read it. */
export function canPromote(
  { cells, groupName, dataId }: Row,
  stages: string[],
  from: string,
  to: string,
  rights: Rights,
): boolean {
  const source = cells[stages.indexOf(from)];
  // A promotion copies only the configs that the source stores itself.
  if (!source || source.inheritedFrom) return false;
  return source.md5 !== cells[stages.indexOf(to)]?.md5 && rights.one('r', 'config', to, groupName, dataId);
}

const key = (cluster: string): string => `differing keys:${cluster}`;

/** Environment-specific keys, as earlier consoles kept them in the browser. */
export function keysOfBrowser(cluster: string): string[] {
  try {
    const kept: unknown = JSON.parse(localStorage.getItem(key(cluster)) ?? '[]');
    return Array.isArray(kept) ? kept.filter((one): one is string => typeof one === 'string') : [];
  } catch {
    return [];
  }
}

export const forgetKeysOfBrowser = (cluster: string): void => localStorage.removeItem(key(cluster));
