// Services and instances, as the server returns them.

import type { ConfigName } from './configTypes';

export interface ServiceHit {
  namespaceId: string;
  groupName: string;
  name: string;
  clusters: number;
  instances: number;
  /** Instances that are returned to callers. */
  healthy: number;
  /** Unhealthy instances that are not offline. */
  failing: number;
  /** Instances that were taken offline. */
  out: number;
  isProtected: boolean;
  /** DNS is enabled for the namespace, but no DNS name resolves to this service. */
  lacksDnsName?: boolean;
}

/** A service whose last instance disappeared without deregistering. */
export interface Lost {
  namespaceId: string;
  groupName: string;
  name: string;
  atMs: number;
  /** Clients that still subscribe to it. */
  subscribers: number;
  /** The address of the last instance. */
  lastAddress?: string | null;
  /** Configs that the last instance listened to, filtered by the user's permissions. */
  configs?: ConfigName[];
}

export interface Instance {
  /** False for an offline instance that is gone. Only the list of machines has these. */
  registered?: boolean;
  ip: string;
  port: number;
  weight: number;
  healthy: boolean;
  enabled: boolean;
  ephemeral: boolean;
  clusterName: string;
  /** For a synced instance, the address of the remote registry where it is registered. */
  site?: string | null;
  metadata: Record<string, string>;
  /** Last heartbeat of an instance that sends them, ms since 1970. */
  lastBeatMs?: number | null;
  /** Last health check of a persistent instance: `error` is null when it has passed. */
  check?: { atMs: number; error: string | null; failures: number } | null;
  /** Time of the last health change, ms since 1970. */
  sinceMs?: number | null;
  /** The proxy connection closed; the instance is retained until its client reconnects. */
  isKept?: boolean;
  /** When the instance is automatically brought online, ms since 1970. */
  untilMs?: number | null;
}

export interface MachineInstance extends Instance {
  namespaceId: string;
  groupName: string;
  serviceName: string;
  others: number;
}
