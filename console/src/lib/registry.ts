// Another registry, as a form names it, and what the server says about it.

/** The field that an error is about; `form` if it is about none. */
export type About = 'address' | 'login' | 'form';

/** Nothing was reached, or no registry answers there. */
const ADDRESS = /is not a URL such as|no server answers at|must not be contacted|trusts no authority|no answer|answer was broken off|answer has more than|that server cannot do this|the server answered 404|URL is longer|parameter 'url'/;
/** The registry has answered, and wants another login. */
const LOGIN = /the login of .* failed|it gives no backup|user not found|unknown user|password|token|log ?in|authori[sz]|forbidden|denied|permission|answered 40[13]/i;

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
