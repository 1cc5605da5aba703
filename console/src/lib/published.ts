// What is published under the name of a config, who reads it, and who may change it.

import { type Config, type ConfigName, type Rule, type Variant, get } from '../api';
import { partsOf } from './addresses';

/** The name alone, of something that has more fields. */
export const nameOf = ({ namespaceId, groupName, dataId }: ConfigName): ConfigName => ({ namespaceId, groupName, dataId });

/** What tells a variant from the others, as the server has it. */
export type WhichVariant = Pick<Variant, 'grayName' | 'grayRule'>;

/** Of variants by addresses, tags and labels, as Nacos has them. */
const PRIORITIES: Record<string, number> = { beta: 2 ** 31 - 1, tag: 2 ** 31 - 2, label: 2 ** 31 - 3 };

/** Whether a variant has this priority unless somebody gives it another. */
export const isUsualPriority = (priority: string): boolean => Object.values(PRIORITIES).includes(Number(priority));

/** The variant for addresses (`beta`), a `tag` or a `label`. There is one text for addresses, as in Nacos. */
export const variantFor = (type: string, expr: string): WhichVariant => ({
  grayName: type === 'beta' ? type : `${type}_${expr}`,
  grayRule: JSON.stringify({ type, expr, priority: PRIORITIES[type] }),
});

export const ruleOf = ({ grayRule }: Pick<Variant, 'grayRule'>): Rule => JSON.parse(grayRule) as Rule;

export const addressesOf = (variant: WhichVariant): string[] => partsOf(ruleOf(variant).expr);

export const variantsOf = (name: ConfigName): Promise<Variant[]> => get('v3/console/cs/config/gray', { ...name });

/** What is published now, for everyone or as a variant; `null`: nothing. */
export async function newest(name: ConfigName, grayName?: string): Promise<Config | Variant | null> {
  if (!grayName) return get<Config | null>('v3/console/cs/config', { ...name });
  return (await variantsOf(name)).find(one => one.grayName === grayName) ?? null;
}

/** What this user may do with a config beside reading it. */
export interface ConfigRights {
  write: boolean;
  /** How many others must approve a change. */
  approvals: number;
  /** Whether this user can change it without them in an emergency. */
  emergency: boolean;
}

export const rightsTo = (name: ConfigName): Promise<ConfigRights> => get('v3/console/rnacos/configs/rights', { ...name });

/** A client that listens to a config. */
export interface Reader {
  /** Whether it has the newest of the text that it sees, which may be that of a variant. */
  isCurrent: boolean;
  ip: string;
  /** Of its connection; empty for a client that asks again and again. */
  id: string;
  md5: string;
  variant: string;
  agent?: string;
  app?: string;
  /** Last message, ms since 1970. */
  heardMs?: number | null;
}

/** The port that a client connects from. The id of a connection is `time_address_port`, as in Nacos. */
export const portOf = ({ id }: Reader): string => id.slice(id.lastIndexOf('_') + 1);

export interface Readers {
  listening: number;
  current: number;
  /** How many of them see a variant. */
  onVariant?: number;
  /** All of them, unless there are very many. */
  clients: Reader[];
  silent: number[];
}

export const readersOf = (name: ConfigName): Promise<Readers> => get('v3/console/rnacos/configs/listeners', { ...name });

/** How far one text has come. */
export interface Spread {
  have: number;
  all: number;
  /** Addresses that get it, and do not have it yet. */
  late: string[];
  /** Clients that do not get it, because they see a variant; and those of their addresses that are listed. */
  apart: { count: number; addresses: string[] };
}

/** Of the text for everyone, or of that of a variant. A client that is up to date with another text does not have this one. */
export function spreadOf({ listening, current, onVariant = 0, clients }: Readers, grayName = ''): Spread {
  const addresses = (some: Reader[]): string[] => [...new Set(some.map(one => one.ip))];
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
  const have = isCut ? Math.max(0, current - count + others.filter(one => !one.isCurrent).length) : own.length - late.length;
  return { have, all: listening, late: addresses(late), apart: { count, addresses: addresses(others) } };
}

/** The listeners that are assigned to one version. */
export interface Audience {
  count: number;
  /** Those that have not fetched it yet. */
  outdated: number;
  /** False if `count` is a lower bound: the server lists only some clients, and counts all gray versions together. */
  isExact: boolean;
}

/** `grayName` is empty for the stable version. `grayCount`: how many gray versions the config has. */
export function audienceOf({ listening, onVariant = 0, clients }: Readers, grayName: string, grayCount: number): Audience {
  const own = clients.filter(one => one.variant === grayName);
  const outdated = own.filter(one => !one.isCurrent).length;
  if (clients.length >= listening) return { count: own.length, outdated, isExact: true };
  if (grayName === '') return { count: listening - onVariant, outdated, isExact: true };
  return { count: grayCount === 1 ? onVariant : own.length, outdated, isExact: grayCount === 1 };
}

/** Whom a variant would reach, among the clients that listen now. */
export const reach = (name: ConfigName, kind: string, expression: string): Promise<{ listening: number; reached: number; addresses: string[] }> =>
  get('v3/console/rnacos/configs/reach', { ...name, grayType: kind, grayRuleExp: expression });
