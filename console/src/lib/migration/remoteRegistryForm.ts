// Form input and error handling for a remote registry.

import type { ErrorReason } from '../../api/requests';

/** The field that an error is about; `form` if it is about none. */
export type ErrorField = 'address' | 'login' | 'form';

/** Maps a server error to the form field that caused it. */
export function errorFieldOf(reason: ErrorReason | null): ErrorField {
  if (reason === 'remote-unreachable') return 'address';
  return reason === 'remote-login-failed' ? 'login' : 'form';
}

/** Normalizes the entered IDs for the API. */
export const idsOf = (typed: string): string =>
  typed
    .split(/[\s,，、;]+/)
    .filter(Boolean)
    .join(',');
