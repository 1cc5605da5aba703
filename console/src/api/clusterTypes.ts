// The members of the cluster, as the server returns them.

export interface Member {
  id: number;
  address: string;
  httpAddress: string;
  isReachable: boolean;
  version: string;
  role: string;
  term: number;
  committed: number;
  applied: number;
  featureLevel: number;
  freeBytes: number;
  space: string;
  /** Null if the node is unreachable. */
  replicaState: 'starting' | 'current' | 'lagging' | 'isolated' | null;
  storedBytes: number;
  memoryBytes: number;
  clients: number;
  load: number;
  uptimeS: number;
  notices: string[];
  /** Usage of each capacity limit. Empty if the node is unreachable. */
  shares: { of: string; used: number; max: number }[];
  /** Periods in which the serving node could not reach this member, oldest first. */
  silences: NodeOutage[];
}

export interface NodeOutage {
  fromMs: number;
  /** `null` while it lasts. */
  toMs: number | null;
  /** The outage began before the serving node's first check. */
  mayBeOlder: boolean;
}
