// A row of the audit log, as the server returns it.

import type { Schemas } from './schema';

export type AuditRow = Schemas['ActivityEntry'];
