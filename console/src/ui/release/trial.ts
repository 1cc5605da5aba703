// Where a trial of a new text would begin: at the address with the fewest clients.

import { useQuery } from '@tanstack/react-query';
import type { ConfigName } from '../../api';
import { nameOf, reach, readersOf, variantsOf } from '../../lib/published';
import { leastShared } from '../../lib/steps';

export interface FirstStep {
  address: string;
  /** Clients at that address. */
  reached: number;
  all: number;
}

/** `null`: fewer than two listen, or some have a text of their own already. */
async function firstStep(name: ConfigName): Promise<FirstStep | null> {
  const found = await readersOf(name);
  const address = leastShared(found.clients.map(one => one.ip));
  if (found.listening < 2 || !address || (await variantsOf(name)).length > 0) return null;
  // The list may be cut, so the server counts.
  const { reached, listening } = await reach(name, 'beta', address);
  return reached === 0 || listening < 2 ? null : { address, reached, all: listening };
}

export function useFirstStep(config: ConfigName | undefined): FirstStep | null {
  const name = config && nameOf(config);
  return useQuery({ queryKey: ['first step', name], queryFn: () => firstStep(name!), enabled: name !== undefined, staleTime: 10_000, retry: false }).data ?? null;
}
