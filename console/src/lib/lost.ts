// Filters lost services by name.

import type { Lost } from '../api';
import { matches } from './rights';

/** Those whose name has the text, as in other searches: case is ignored, and `*` represents any text. */
export const lostNamed = (lost: Lost[] | undefined, text: string): Lost[] => (lost ?? []).filter(one => matches(`*${text.trim().toLowerCase()}*`, one.name.toLowerCase()));
