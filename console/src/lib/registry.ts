// Another registry, as a form names it, and what the server says about it.

/** The field that an error is about; `form` if it is about none. */
export type About = 'address' | 'login' | 'form';

/** Nothing was reached, or no registry answers there. */
const ADDRESS = /is not a URL such as|no server answers at|is a blocked address|in the system trust store|no response(:| within)|response was interrupted|response has more than|does not support this operation|the server answered 404|URL is longer|parameter 'url'/;
/** The registry has answered, and wants another login. */
const LOGIN = /failed to log in as|failed to download a backup|user not found|unknown user|password|token|log ?in|authori[sz]|forbidden|denied|permission|answered 40[13]/i;

/** Which field of the form has to be corrected after the server has said this. */
export function aboutOf(said: string): About {
  if (ADDRESS.test(said)) return 'address';
  return LOGIN.test(said) ? 'login' : 'form';
}

/** The reason alone, without what comes before it on the way from the other registry. */
export const plainOf = (said: string): string => said.replace(/^remote registry: /, '').replace(/^.*?Code: \d+, Message: (.*?)[.]?$/s, '$1');

/** Ids that the user has typed, as the server wants them. */
export const idsOf = (typed: string): string =>
  typed
    .split(/[\s,，、;]+/)
    .filter(Boolean)
    .join(',');
