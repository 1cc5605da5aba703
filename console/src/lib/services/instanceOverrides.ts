// Operator overrides for instances. They take precedence over the registered values.

import i18next from 'i18next';
import { put, remove } from '../../api/requests';
import type { Instance } from '../../api/serviceTypes';
import { withPort } from './addressFormat';
import { joinList, punct } from '../common/punctuation';

export interface ServiceName {
  namespaceId: string;
  groupName: string;
  serviceName: string;
}

export interface Change {
  weight?: number;
  metadata: Instance['metadata'];
}

/** Overrides only the values that differ from those of the instance, so that its application still controls the others. */
export async function overrideInstance(
  service: ServiceName,
  instance: Instance,
  { weight, metadata }: Change,
): Promise<void> {
  const address = { ip: instance.ip, port: instance.port, clusterName: instance.clusterName };
  const edited = Object.entries(metadata).filter(([name, value]) => instance.metadata[name] !== value);
  const deleted = Object.entries(instance.metadata).filter(([name]) => !Object.hasOwn(metadata, name));
  const changeLabels = async (method: 'put' | 'delete', labels: [string, string][]): Promise<void> => {
    const params = {
      ...service,
      instances: JSON.stringify([address]),
      metadata: JSON.stringify(Object.fromEntries(labels)),
    };
    const path = 'v3/admin/ns/instance/metadata/batch';
    const { updated } = await (method === 'put' ? put(path, params) : remove(path, params));
    if (updated.length === 0) throw new Error(i18next.t('The instance is no longer registered.'));
  };

  if (edited.length > 0) await changeLabels('put', edited);
  if (deleted.length > 0) await changeLabels('delete', deleted);
  if (weight !== undefined) await put('v3/admin/ns/instance/partial', { ...service, ...address, weight });
}

/** An instance and its service, in one. */
export type ServiceInstance = ServiceName & Instance;

/**
 * Brings instances online or takes them offline in one request. `seconds` limits the time offline. Returns the addresses
 * that got no limit, because they were already offline without one.
 */
export async function setInstancesEnabled(all: ServiceInstance[], enabled: boolean, seconds = 0): Promise<string[]> {
  const instances = all.map(({ namespaceId, groupName, serviceName, ip, port, clusterName }) => ({
    namespaceId,
    groupName,
    serviceName,
    ip,
    port,
    clusterName,
  }));
  const { count, openEnded } = await put('v3/console/rnacos/instances', {
    enabled,
    instances: JSON.stringify(instances),
    seconds: seconds || undefined,
  });
  if (count < all.length)
    throw new Error(
      i18next.t('Updated {{some}} of {{all}} instances. The others are no longer registered.', {
        some: count,
        all: all.length,
      }),
    );
  return openEnded.map(one => one.address);
}

/** An instance ID that is unique across services. */
export const idOf = (service: ServiceName, { ip, port, clusterName }: Instance): string =>
  [service.namespaceId, service.groupName, service.serviceName, clusterName, ip, port].join('/');

const COMPLETE_ADDRESS = /^(\d{1,3}\.){3}\d{1,3}(:\d+)?$|\]:\d+$/;
const COMPLETE_PAIR = /^[^=]+=./;

/** Ignores case. A complete address or `name=value` must match exactly, and any other text may be a part of either. */
export function matcherFor(typed: string): (one: Instance) => boolean {
  const wanted = typed.trim().toLowerCase();
  const isExact = COMPLETE_ADDRESS.test(wanted) || COMPLETE_PAIR.test(wanted);
  return one => {
    const texts = [one.ip, withPort(one), ...Object.entries(one.metadata).map(pair => pair.join('='))].map(text =>
      text.toLowerCase(),
    );
    return texts.some(text => (isExact ? text === wanted : text.includes(wanted)));
  };
}

/** A truncated list of the distinct addresses. */
export function summarizeAddresses(addresses: string[]): string {
  const all = [...new Set(addresses)].sort();
  const most = 12;
  return joinList(all.slice(0, most)) + (all.length > most ? `${punct(', ')}… (${all.length})` : '');
}
