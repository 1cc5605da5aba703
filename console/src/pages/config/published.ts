// What all tabs of a config's page share: its text, its variants, and the rights of the user.

import { useQuery } from '@tanstack/react-query';
import { type Config, type ConfigName, get } from '../../api';
import { rightsTo, variantsOf } from '../../lib/published';
import type { Published } from '../config';

export const usePublished = (name: ConfigName, refetchInterval: number | false = false) =>
  useQuery({
    queryKey: ['config', name],
    queryFn: async (): Promise<Published> => {
      const [config, variants, rights] = await Promise.all([get<Config | null>('v3/console/cs/config', { ...name }), variantsOf(name), rightsTo(name)]);
      return { config, variants, canWrite: rights.write, rights };
    },
    refetchInterval,
    // Somebody who writes is not disturbed; that another one has published is told when it matters.
    refetchOnWindowFocus: false,
  });
