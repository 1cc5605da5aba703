// Operator overrides for instances. They take precedence over the registered values.

import i18next from 'i18next';
import { type Instance, put } from '../api';
import { inList, punct } from './punctuation';

export interface ServiceName {
  namespaceId: string;
  groupName: string;
  serviceName: string;
}

export type Change = Partial<Pick<Instance, 'weight' | 'metadata'>>;

/** Other fields keep their current values, even if another user has just taken the instance offline. */
export async function change(service: ServiceName, { ip, port, clusterName, ephemeral }: Instance, { weight, metadata }: Change): Promise<void> {
  await put('v3/admin/ns/instance/partial', { ...service, ip, port, clusterName, ephemeral, weight, metadata: metadata && JSON.stringify(metadata) });
}

/** An instance and its service, in one. */
export type ServiceInstance = ServiceName & Instance;

/** Brings instances online or takes them offline in one request. `seconds` limits the time offline. */
export async function enable(all: ServiceInstance[], enabled: boolean, seconds = 0): Promise<void> {
  const instances = all.map(({ namespaceId, groupName, serviceName, ip, port, clusterName }) => ({ namespaceId, groupName, serviceName, ip, port, clusterName }));
  const { count } = await put<{ count: number }>('v3/console/rnacos/instances', { enabled, instances: JSON.stringify(instances), seconds: seconds || undefined });
  if (count < all.length) throw new Error(i18next.t('Updated {{some}} of {{all}} instances. The others are no longer registered.', { some: count, all: all.length }));
}

/** An instance ID that is unique across services. */
export const idOf = (service: ServiceName, { ip, port, clusterName }: Instance): string =>
  [service.namespaceId, service.groupName, service.serviceName, clusterName, ip, port].join('/');

/** A truncated list of the distinct addresses. */
export function summarizeAddresses(addresses: string[]): string {
  const all = [...new Set(addresses)].sort();
  const most = 12;
  return inList(all.slice(0, most)) + (all.length > most ? `${punct(', ')}… (${all.length})` : '');
}
