// Form input and error handling for a remote registry.

/** The field that an error is about; `form` if it is about none. */
export type ErrorField = 'address' | 'login' | 'form';

/** The address is unreachable or is not a registry. */
const ADDRESS =
  /is not a URL such as|no server answers at|is a blocked address|in the system trust store|no response(:| within)|response was interrupted|response has more than|does not support this operation|the server answered 404|URL is longer|parameter 'url'/;
/** The registry rejected the credentials. */
const LOGIN =
  /failed to log in as|failed to download a backup|user not found|unknown user|password|token|log ?in|authori[sz]|forbidden|denied|permission|answered 40[13]/i;

/** Maps a server error to the form field that caused it. */
export function errorFieldOf(said: string): ErrorField {
  if (ADDRESS.test(said)) return 'address';
  return LOGIN.test(said) ? 'login' : 'form';
}

/** The root cause of an error, without its context prefixes. */
export const rootCauseOf = (said: string): string =>
  said.replace(/^remote registry: /, '').replace(/^.*?Code: \d+, Message: (.*?)[.]?$/s, '$1');

/** Normalizes the entered IDs for the API. */
export const idsOf = (typed: string): string =>
  typed
    .split(/[\s,，、;]+/)
    .filter(Boolean)
    .join(',');
