// Decides whether the overview shows the help for the first connection.

import { useQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import { useRights, useSession } from '../../session';

/** The listeners of this many of the newest configs are counted: HTTP clients are in no other list. */
const LISTENED_MAX = 3;

async function hasClients(newest: ConfigName[], isAdministrator: boolean): Promise<boolean> {
  const listeners = newest.map(
    async name => (await get('v3/console/rnacos/configs/listeners', { ...name, first: 0 })).listening,
  );
  const connected = isAdministrator
    ? [get('v3/console/rnacos/clients/processes', { pageNo: 1, pageSize: 1 }).then(found => found.totalCount)]
    : [];
  return (await Promise.all([...listeners, ...connected])).some(count => count > 0);
}

/**
 * Whether no application has connected yet, and a function that dismisses the help. The server knows only current connections,
 * so the browser remembers earlier ones. `services` and `configs` are undefined while loading.
 */
export function useIsUnused(services: number | undefined, configs: ConfigName[] | undefined): [boolean, () => void] {
  const { cluster, isAdministrator } = useSession();
  const canWrite = useRights().any('w', 'config');
  const key = `connected:${cluster}`;
  const [isHidden, setIsHidden] = useState(() => localStorage.getItem(key) !== null);
  const newest = configs
    ?.slice(0, LISTENED_MAX)
    .map(({ namespaceId, groupName, dataId }) => ({ namespaceId, groupName, dataId }));
  const isOpen = !isHidden && canWrite && services === 0 && newest !== undefined;
  const { data: isConnected } = useQuery({
    queryKey: ['has clients', newest],
    enabled: isOpen,
    queryFn: () => hasClients(newest!, isAdministrator),
    refetchInterval: ({ state }) => !state.data && 10_000,
    retry: false,
  });
  const isOver = isHidden || !!isConnected || !!services;
  useEffect(() => {
    try {
      if (isOver) localStorage.setItem(key, 'yes');
    } catch {
      // The store is full: the page asks the server again the next time.
    }
  }, [isOver, key]);
  return [isOpen && isConnected === false, () => setIsHidden(true)];
}
