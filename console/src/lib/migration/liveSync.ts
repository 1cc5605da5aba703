// Response types and helpers for live sync with a remote registry.

import type { ConfigName } from '../../api/configTypes';

interface Removing {
  /** Deletions that are pending until the next listing. */
  waiting: number;
  /** An operator must confirm them. */
  unconfirmed: number;
}

export interface Status {
  url: string;
  user: string;
  phase: 'running' | 'paused' | 'ending';
  decides: 'theirs' | 'ours';
  namespaces: string[];
  /** The other registry is another site, and this cluster has read-only copies of it. */
  isReadOnly: boolean;
  /** Time since both sides were compared; `null`: not yet. */
  lagMs: number | null;
  isStale: boolean;
  /** Configs that the remote registry can decrypt are stored as plain text. */
  decrypts?: boolean;
  /** Sync is paused because the remote cluster ID changed. */
  isRestored?: boolean;
  /** `error` is permanent. */
  needsOperator?: boolean;
  /** How long sync has been stalled; 0 below five seconds. */
  standstillMs?: number;
  /** Services and configs that differ between the registries. */
  differenceCount?: number;
  /** The first of them, each as `what: why`. */
  differences?: string[];
  configs: number;
  copiesHere: number;
  copiesThere: number;
  registeredThere: number;
  registeredHere: number;
  configRemovals: Removing;
  instanceRemovals: Removing;
  error: string;
  displacedBy: string;
  failures: string[];
  /** Kinds of things that are never copied, each as `what: why`. */
  leftOut?: string[];
  /** Configs that were changed on both sides. */
  lost: (ConfigName & { md5: string })[];
  /** Persistent instances that were changed on both sides. */
  instanceConflicts?: string[];
  /** Items that are not synced until a user chooses a side. */
  undecided?: string[];
  /** Why stored items are not synced until an operator takes over. */
  haltReason?: string;
  heldDeletions?: { item: string; isLocal: boolean }[];
  heldMirrors?: string[];
}

/** A write of the first comparison. */
export interface PlannedWrite {
  item: string;
  action: 'create' | 'update' | 'delete';
  isConflict: boolean;
}

/** The first comparison of both sides, before it is carried out. */
export interface Plan {
  /** Whether an earlier import, export or sync has recorded what both sides had. */
  hasBase: boolean;
  there: PlannedWrite[];
  here: PlannedWrite[];
  warnings: string[];
}

/** An application that still uses the other registry. */
export interface User {
  /** Namespace, group and name; empty for an application that is only connected. */
  service: string;
  /** `instance`, `subscriber` or `connection`. With `difference`, `service` is what differs and `who` is the reason. */
  kind: string;
  who: string;
}

/** Groups the remaining clients of the remote registry by service. */
export function byService(users: User[]): { service: string; users: User[] }[] {
  const services = new Map<string, User[]>();
  for (const user of users) services.set(user.service, [...(services.get(user.service) ?? []), user]);
  return [...services].map(([service, some]) => ({ service, users: some }));
}

/** How many instances use this cluster: `null` before both sides were compared. */
export function movedOf({ lagMs, registeredHere, registeredThere }: Status): { moved: number; all: number } | null {
  return lagMs === null ? null : { moved: registeredHere, all: registeredHere + registeredThere };
}

export const removalsOf = ({ configRemovals, instanceRemovals }: Status): Removing => ({
  waiting: configRemovals.waiting + instanceRemovals.waiting,
  unconfirmed: configRemovals.unconfirmed + instanceRemovals.unconfirmed,
});
