// Which config change may have caused the failure of a service.

import type { AuditRow } from '../../api/auditTypes';
import type { ConfigName } from '../../api/configTypes';
import { targetOf } from '../audit/rowFormat';
import { configPath } from '../navigation/paths';

export interface Suspect {
  row: AuditRow;
  config: ConfigName;
}

/** The latest change of a config that the service listens to. `changes`: newest first. */
export function findSuspect(changes: AuditRow[], listened: ConfigName[]): Suspect | null {
  const paths = new Set(listened.map(configPath));
  for (const row of changes) {
    const { config } = targetOf(row);
    if (config && paths.has(configPath(config))) return { row, config };
  }
  return null;
}
