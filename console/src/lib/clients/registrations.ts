// The registrations, subscriptions and config listeners of a client's connections.

import { useQueries, useQuery } from '@tanstack/react-query';
import type { ConfigName } from '../../api/configTypes';
import { ApiError, get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { type Process, moduleOf } from './processes';

export type Registered = Schemas['ClientService'];

/** Connections that only read configs are not known to the registry. */
async function ofClient(what: 'publish' | 'subscribe', clientId: string): Promise<Registered[]> {
  try {
    return await get(`v3/admin/ns/client/${what}/list`, { clientId });
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return [];
    throw error;
  }
}

/** Queries `what` for the first `most` connections of each process; `undefined` while loading. */
export function useRegistered(what: 'publish' | 'subscribe', all: Process[], most = 100): (Registered[] | undefined)[] {
  const ids = all.map(one =>
    one.connections
      .filter(connection => moduleOf(connection) !== 'config')
      .slice(0, most)
      .map(connection => connection.client.id),
  );
  return useQueries({
    queries: ids.map(own => ({
      queryKey: ['registered', what, own],
      queryFn: async () => (await Promise.all(own.map(id => ofClient(what, id)))).flat(),
      staleTime: 20_000,
      retry: false,
    })),
  }).map(query => query.data);
}

/** Keys as `dataId+group` or `dataId+group+namespace`, with `+` and `%` escaped. */
function nameOf(key: string): ConfigName {
  const [dataId = '', groupName = '', namespaceId = ''] = key
    .split('+')
    .map(part => part.replaceAll('%2B', '+').replaceAll('%25', '%'));
  return { dataId, groupName, namespaceId: namespaceId || 'public' };
}

/** Configs of all namespaces that clients at an address listen to. */
export const useListened = (ip: string) =>
  useQuery({
    queryKey: ['listened', ip],
    queryFn: async () => {
      const { listenersStatus } = await get('v3/admin/cs/listener', {
        ip,
        all: true,
      });
      return Object.keys(listenersStatus).sort().map(nameOf);
    },
  });
