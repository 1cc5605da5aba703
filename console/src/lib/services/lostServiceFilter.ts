// Filters lost services by name.

import type { Lost } from '../../api/serviceTypes';
import { matches } from '../access/permissions';

/** Case-insensitive substring match; `*` is a wildcard. */
export const lostNamed = (lost: Lost[] | undefined, text: string): Lost[] =>
  (lost ?? []).filter(one => matches(`*${text.trim().toLowerCase()}*`, one.name.toLowerCase()));
