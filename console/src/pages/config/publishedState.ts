// State shared by the tabs of a config page: content, gray versions and permissions.

import { useQuery, useQueryClient } from '@tanstack/react-query';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { fetchConfigRights, grayVersionsOf } from '../../lib/configs/publishedVersions';
import { fetchInheritance } from '../../lib/namespaces/inheritance';
import type { Published } from '../config';

/** The history of a namespace does not show the changes in its parent, so an inherited config is polled, ms. */
const INHERITED_POLL_MS = 10_000;

const isInherited = (published?: Published): boolean => Boolean(published?.inheritance.inherited && !published.config);

export const usePublished = (name: ConfigName, refetchInterval: number | false = false) =>
  useQuery({
    queryKey: ['config', name],
    queryFn: async (): Promise<Published> => {
      const [config, grayVersions, rights, inheritance] = await Promise.all([
        get('v3/console/cs/config', { ...name }),
        grayVersionsOf(name),
        fetchConfigRights(name),
        fetchInheritance(name),
      ]);
      return { config, grayVersions, canWrite: rights.write, rights, inheritance };
    },
    refetchInterval: ({ state }) => refetchInterval || (isInherited(state.data) && INHERITED_POLL_MS),
    // The content may be large. `useFollowsChanges` reads it again when it has changed.
    refetchOnWindowFocus: false,
  });

/** Reloads the content and history of a config after a change. To notice one, it polls the newest row of the history. */
export function useFollowsChanges(name: ConfigName): void {
  const client = useQueryClient();
  const queryKey = ['newest change', name];
  useQuery({
    queryKey,
    queryFn: async (): Promise<string> => {
      const { pageItems } = await get('v3/console/cs/history/list', {
        ...name,
        pageNo: 1,
        pageSize: 1,
      });
      const [before, now] = [client.getQueryData<string>(queryKey), pageItems[0]?.id ?? ''];
      if (before !== undefined && before !== now) {
        for (const part of ['config', 'history'])
          void client.invalidateQueries({ queryKey: [part, name] }, { cancelRefetch: false });
      }
      return now;
    },
    refetchInterval: 5_000,
    retry: false,
  });
}
