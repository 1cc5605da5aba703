// The session of a user, as the server describes it.

import type { Schemas } from './schema';

export type Session = Schemas['Session'];
