// Parent namespaces: the links, and what is inherited through them.

import { useQuery } from '@tanstack/react-query';
import type { ConfigName } from '../../api/configTypes';
import { get, getAll } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { useNamespaces } from '../../session';
import type { ServiceName } from '../services/instanceOverrides';

export type ParentLink = Schemas['Link'];

export type InheritedConfig = Schemas['InheritedConfig'];

export type Inheritance = Schemas['ConfigInheritance'];

/** Location state of a config page that was opened in order to override the inherited config. */
export const OVERRIDE = 'override';

export const fetchInheritance = ({ namespaceId, groupName, dataId }: ConfigName): Promise<Inheritance> =>
  get('v3/console/rnacos/configs/inheritance', { namespaceId, groupName, dataId });

/** Until the namespaces are loaded, none has a link. */
export function useLinks() {
  const { data = [] } = useNamespaces();
  const linkOf = (id: string): ParentLink | undefined => data.find(one => one.namespace === id)?.link ?? undefined;
  const childrenOf = (id: string): string[] => data.filter(one => one.link?.parent === id).map(one => one.namespace);
  return { linkOf, childrenOf, isLinked: (id: string) => linkOf(id) !== undefined || childrenOf(id).length > 0 };
}

/** The service of an ancestor that applications get for this name, because their namespace has no instance. */
export function useInheritedService({ namespaceId, groupName, serviceName }: ServiceName) {
  const inheritsServices = useLinks().linkOf(namespaceId)?.services ?? false;
  const { data } = useQuery({
    queryKey: ['inherited service', namespaceId, groupName, serviceName],
    queryFn: () => getAll('v3/console/rnacos/services/inherited', { namespaceId, groupName, name: serviceName }),
    enabled: inheritsServices,
    refetchInterval: 5_000,
  });
  return data?.pageItems.find(one => inheritsServices && one.groupName === groupName && one.name === serviceName);
}
