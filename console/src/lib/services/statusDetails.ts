// Status details for the service list.

import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { ServiceHit } from '../../api/serviceTypes';

export type StatusDetails = Schemas['ServiceStats'];

/** In the order of the services; `undefined` until they are known. */
export const useStatusDetails = (services: ServiceHit[]) => {
  const names = JSON.stringify(services.map(one => [one.namespaceId, one.groupName, one.name]));
  return useQuery({
    queryKey: ['notes', names],
    enabled: services.length > 0,
    queryFn: () => get('v3/console/rnacos/services/notes', { services: names }),
    refetchInterval: 15_000,
    retry: false,
  }).data;
};
