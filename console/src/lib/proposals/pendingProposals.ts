// The proposals that the pages know of, and which of them wait for the user.

import { useQuery } from '@tanstack/react-query';
import { useSyncExternalStore } from 'react';
import { get } from '../../api/requests';
import { useSession } from '../../session';
import { PROPOSALS, type Proposal, waitingFor } from './proposalStatus';

/** `everyMs`: a page that lists them asks more often than the menu. */
export const useProposals = (everyMs = 30_000) =>
  useQuery({
    queryKey: ['proposals'],
    queryFn: () => get(PROPOSALS),
    refetchInterval: everyMs,
    staleTime: 2_000,
  });

/** Maximum number of read rejections that the browser remembers. */
const READ_MAX = 100;

const listeners = new Set<() => void>();

function listen(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

const keyOf = (user: string | null): string => `read rejections of ${user}`;
const stored = (user: string | null): string => localStorage.getItem(keyOf(user)) ?? '';
const idsIn = (text: string): number[] => text.split(',').filter(Boolean).map(Number);

/** The author has seen that a proposal was rejected, so it waits no longer. */
export function markRead(user: string | null, id: number): void {
  const ids = idsIn(stored(user));
  if (ids.includes(id)) return;
  try {
    localStorage.setItem(keyOf(user), [...ids, id].slice(-READ_MAX).join());
  } catch {
    // Drafts may fill the storage. The rejection then stays in the list until it is old.
  }
  for (const listener of listeners) listener();
}

/** Proposals whose next step is up to this user, newest first. */
export function useWaiting(): Proposal[] {
  const { user } = useSession();
  const { data = [], dataUpdatedAt } = useProposals();
  const read = useSyncExternalStore(listen, () => stored(user));
  return waitingFor(data, user, idsIn(read), dataUpdatedAt);
}
