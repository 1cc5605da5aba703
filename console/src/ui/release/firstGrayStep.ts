// The clients with which a gray release would start.

import { useQuery } from '@tanstack/react-query';
import type { ConfigName } from '../../api/configTypes';
import {
  type PercentPlan,
  nameOf,
  planPercent,
  grayVersionsOf,
  listenersOf,
} from '../../lib/configs/publishedVersions';

export const FIRST_PERCENT = 10;

/** `null`: there are fewer than two listeners, or a gray release is already running. */
async function firstStep(name: ConfigName): Promise<PercentPlan | null> {
  if ((await listenersOf(name)).listening < 2 || (await grayVersionsOf(name)).length > 0) return null;
  return planPercent(name, FIRST_PERCENT);
}

export function useFirstStep(config: ConfigName | undefined): PercentPlan | null {
  const name = config && nameOf(config);
  return (
    useQuery({
      queryKey: ['first step', name],
      queryFn: () => firstStep(name!),
      enabled: name !== undefined,
      staleTime: 10_000,
      retry: false,
    }).data ?? null
  );
}
