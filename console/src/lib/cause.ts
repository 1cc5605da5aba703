// Which config change may have caused the failure of a service, and on what evidence.

import { type AuditRow, type ConfigName, type Lost, type Page, type ServiceHit, get } from '../api';
import { targetOf } from './acts';
import type { ServiceName } from './instances';
import { configPath } from './paths';
import { newest } from './published';

export interface Suspect {
  row: AuditRow;
  config: ConfigName;
  /** `listens`: the server saw the service listen to the config. `name`: a guess. */
  evidence: 'listens' | 'name';
}

/** Each guess takes requests, so only the latest configs with a similar name are checked. */
const GUESSES_MAX = 5;
/** Services with a similar name that are compared. */
const SIMILAR_MAX = 200;

/** `payment` matches `payment.yaml` and `payment-prod.yaml`, but not `payments.yaml`. */
export const isNamedAfter = (dataId: string, service: string): boolean => dataId.startsWith(service) && !/[\p{L}\p{N}]/u.test(dataId.charAt(service.length));

/** Whether one of `services` fits a config better than `service`. The application of the config counts more than its Data ID. */
export function belongsToOther(dataId: string, application: string, service: string, services: string[]): boolean {
  if (application === service) return false;
  return services.some(other => other === application || (other.length > service.length && isNamedAfter(dataId, other)));
}

async function servicesNamed(namespaceId: string, name: string): Promise<string[]> {
  const { pageItems, lost = [] } = await get<Page<ServiceHit> & { lost?: Lost[] }>('v3/console/rnacos/services', { namespaceId, name, pageNo: 1, pageSize: SIMILAR_MAX });
  return [...pageItems, ...lost].filter(one => one.namespaceId === namespaceId).map(one => one.name);
}

/** `changes`: newest first. `listened`: the configs that the service is known to listen to. */
export async function findSuspect({ namespaceId, serviceName }: ServiceName, changes: AuditRow[], listened: ConfigName[]): Promise<Suspect | null> {
  const latest = new Map<string, Omit<Suspect, 'evidence'>>();
  for (const row of changes) {
    const { config } = targetOf(row);
    if (config && !latest.has(configPath(config))) latest.set(configPath(config), { row, config });
  }
  const paths = new Set(listened.map(configPath));
  const known = [...latest].find(([path]) => paths.has(path));
  if (known) return { ...known[1], evidence: 'listens' };

  // The server cannot link every client to its service, but configs are usually named after it.
  const guesses = [...latest.values()].filter(({ config }) => config.namespaceId === namespaceId && isNamedAfter(config.dataId, serviceName)).slice(0, GUESSES_MAX);
  const similar = guesses.length > 0 ? await servicesNamed(namespaceId, serviceName) : [];
  for (const guess of guesses) {
    const published = await newest(guess.config);
    const application = published && 'appName' in published ? published.appName : '';
    const others = application && application !== serviceName ? await servicesNamed(namespaceId, application) : [];
    if (!belongsToOther(guess.config.dataId, application, serviceName, [...similar, ...others])) return { ...guess, evidence: 'name' };
  }
  return null;
}
