// Queries for the published versions, listeners and permissions of a config.

import type { Config, ConfigName, Rule, GrayVersion } from '../../api/configTypes';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { partsOf } from '../common/ipAddresses';

/** Extracts the fields that identify a config. */
export const nameOf = ({ namespaceId, groupName, dataId }: ConfigName): ConfigName => ({
  namespaceId,
  groupName,
  dataId,
});

/** The server-side key of a gray version. */
export type GrayKey = Pick<GrayVersion, 'grayName' | 'grayRule'>;

/** Default priorities of gray versions by address, tag and label, as in Nacos. */
const PRIORITIES: Record<string, number> = {
  beta: 2 ** 31 - 1,
  tag: 2 ** 31 - 2,
  label: 2 ** 31 - 3,
  percent: 2 ** 31 - 4,
};

/** Whether this is one of the default priorities. */
export const isUsualPriority = (priority: string): boolean => Object.values(PRIORITIES).includes(Number(priority));

/** The key of the gray version for addresses (`beta`), a `percent`, a `tag` or a `label`. The first two exist only once. */
export const grayKeyFor = (type: string, expr: string): GrayKey => ({
  grayName: type === 'beta' || type === 'percent' ? type : `${type}_${expr}`,
  grayRule: JSON.stringify({ type, expr, priority: PRIORITIES[type] }),
});

export const ruleOf = ({ grayRule }: Pick<GrayVersion, 'grayRule'>): Rule => JSON.parse(grayRule) as Rule;

export const addressesOf = (gray: GrayKey): string[] => partsOf(ruleOf(gray).expr);

export const grayVersionsOf = async (name: ConfigName): Promise<GrayVersion[]> =>
  [await get('v3/console/cs/config/gray', { ...name })].flat();

/** The current stable or gray version; `null`: there is none. */
export async function fetchNewestVersion(name: ConfigName, grayName?: string): Promise<Config | GrayVersion | null> {
  if (!grayName) return get('v3/console/cs/config', { ...name });
  return (await grayVersionsOf(name)).find(one => one.grayName === grayName) ?? null;
}

/** The user's permissions on a config, other than read. */
export type ConfigRights = Schemas['ConfigPermissions'];

export const fetchConfigRights = (name: ConfigName): Promise<ConfigRights> =>
  get('v3/console/rnacos/configs/rights', { ...name });

/** A client that listens to a config. */
export type Listener = Schemas['ListeningClient'];

/** The port that a client connects from. The id of a connection is `time_address_port`, as in Nacos. */
export const portOf = ({ id }: Pick<Listener, 'id'>): string => id.slice(id.lastIndexOf('_') + 1);

export type Listeners = Schemas['ClusterDeliveryStatus'];

export const listenersOf = (name: ConfigName): Promise<Listeners> =>
  get('v3/console/rnacos/configs/listeners', { ...name });

/** How many clients have received one version. */
export interface DeliveryStatus {
  have: number;
  all: number;
  /** Addresses that get it, and do not have it yet. */
  late: string[];
  /** Clients that do not get it, because they see a gray version; and those of their addresses that are listed. */
  apart: { count: number; addresses: string[] };
}

/** For the stable version, or for one gray version. Clients of other versions are counted in `apart`. */
export function deliveryStatusOf(
  { listening, current, onVariant = 0, clients }: Listeners,
  grayName = '',
): DeliveryStatus {
  const addresses = (some: Listener[]): string[] => [...new Set(some.map(one => one.ip))];
  const own = clients.filter(one => one.variant === grayName);
  const late = own.filter(one => !one.isCurrent);
  const isCut = clients.length < listening;
  if (grayName) {
    const all = isCut ? Math.max(onVariant, own.length) : own.length;
    return { have: all - late.length, all, late: addresses(late), apart: { count: 0, addresses: [] } };
  }
  const others = clients.filter(one => one.variant !== '');
  const count = Math.max(onVariant, others.length);
  // Late clients are listed first.
  const have = isCut
    ? Math.max(0, current - count + others.filter(one => !one.isCurrent).length)
    : own.length - late.length;
  return { have, all: listening, late: addresses(late), apart: { count, addresses: addresses(others) } };
}

/** The listeners that are assigned to one version. */
export interface Audience {
  count: number;
  /** Listeners that have not fetched the version yet. */
  outdated: number;
  /** False if `count` is a lower bound: the server lists only some clients, and counts all gray versions together. */
  isExact: boolean;
}

/** `grayName` is empty for the stable version. `grayCount`: how many gray versions the config has. */
export function audienceOf(
  { listening, onVariant = 0, clients }: Listeners,
  grayName: string,
  grayCount: number,
): Audience {
  const own = clients.filter(one => one.variant === grayName);
  const outdated = own.filter(one => !one.isCurrent).length;
  if (clients.length >= listening) return { count: own.length, outdated, isExact: true };
  if (grayName === '') return { count: listening - onVariant, outdated, isExact: true };
  return { count: grayCount === 1 ? onVariant : own.length, outdated, isExact: grayCount === 1 };
}

/** The current listeners that a gray rule would match. */
export const fetchGrayReach = (
  name: ConfigName,
  kind: string,
  expression: string,
): Promise<{ listening: number; reached: number; addresses: string[] }> =>
  get('v3/console/rnacos/configs/reach', { ...name, grayType: kind, grayRuleExp: expression });

/** The rule for a share of the current listeners. Clients at one address count as one. */
export type PercentPlan = Schemas['PercentPlan'];

export const planPercent = (name: ConfigName, percent: number, grayName = 'percent'): Promise<PercentPlan> =>
  get('v3/console/rnacos/gray/plan', { ...name, grayName, percent });

/** A rule expression for display. Of a rule by percent, only the share is of interest. */
export const ruleText = (expression: string): string => expression.replace(/^(\d+);\d+;\d+;.*/, '$1%');
