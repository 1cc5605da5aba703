// Where a gray release would start: at the address with the fewest clients.

import { useQuery } from '@tanstack/react-query';
import type { ConfigName } from '../../api';
import { nameOf, reach, listenersOf, grayVersionsOf } from '../../lib/published';
import { leastShared } from '../../lib/steps';

export interface FirstStep {
  address: string;
  /** Clients at that address. */
  reached: number;
  all: number;
}

/** `null`: there are fewer than two listeners, or a gray release is already running. */
async function firstStep(name: ConfigName): Promise<FirstStep | null> {
  const found = await listenersOf(name);
  const address = leastShared(found.clients.map(one => one.ip));
  if (found.listening < 2 || !address || (await grayVersionsOf(name)).length > 0) return null;
  // The list may be cut, so the server counts.
  const { reached, listening } = await reach(name, 'beta', address);
  return reached === 0 || listening < 2 ? null : { address, reached, all: listening };
}

export function useFirstStep(config: ConfigName | undefined): FirstStep | null {
  const name = config && nameOf(config);
  return useQuery({ queryKey: ['first step', name], queryFn: () => firstStep(name!), enabled: name !== undefined, staleTime: 10_000, retry: false }).data ?? null;
}
