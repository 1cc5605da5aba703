// Response types and helpers for live sync with a remote registry.

import type { Schemas } from '../../api/schema';

type Removing = Schemas['PendingRemovals'];

export type Status = Schemas['SyncStatus'];

/** A write of the first comparison. */
export type PlannedWrite = Schemas['PlannedWrite'];

/** The first comparison of both sides, before it is carried out. */
export type Plan = Schemas['SyncPlan'];

/** An application that still uses the other registry. */
export type User = Schemas['RemainingClient'];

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

export type SyncState = 'finishing' | 'paused' | 'interrupted' | 'initial' | 'outOfSync' | 'replica' | 'inSync';

export function syncStateOf(status: Status): SyncState {
  if (status.phase === 'ending') return 'finishing';
  if (status.phase === 'paused') return 'paused';
  if (status.error || status.standstillMs || status.haltReason || status.isStale) return 'interrupted';
  if (status.lagMs === null) return 'initial';

  const hasHeldItems = !!status.undecided?.length || removalsOf(status).unconfirmed > 0;
  if (status.differenceCount || status.failures.length > 0 || hasHeldItems) return 'outOfSync';
  return status.isReadOnly ? 'replica' : 'inSync';
}

/** A pause counts only if the server has caused it. */
export function needsAttention(status: Status): boolean {
  const state = syncStateOf(status);
  if (state === 'paused') return !!status.isRestored || !!status.displacedBy || removalsOf(status).unconfirmed > 0;
  return state === 'interrupted' || state === 'outOfSync';
}
