// The members of the cluster, as the server returns them.

import type { Schemas } from './schema';

export type Member = Schemas['MemberState'];

export type NodeOutage = Schemas['MemberOutage'];
