// Changes alone, without other events: on the overview, and on the page of what they concern.

import type { AuditRow } from '../api/auditTypes';
import { Events } from './eventList';

export const AuditRows = ({ rows, caption }: { rows: AuditRow[]; caption: string }) => (
  <Events all={rows.map(act => ({ atMs: act.atMs, act }))} caption={caption} />
);
