import i18next from 'i18next';
import { localizeMessage } from '../../i18n/serverMessages';
import { type ErrorField, errorFieldOf, rootCauseOf } from '../../lib/migration/remoteRegistryForm';

/** Maps a server error to a form field and its error message. */
export function toFieldError(said: string): { about: ErrorField | ''; words: string } {
  if (!said) return { about: '', words: '' };
  const [about, why] = [errorFieldOf(said), localizeMessage(rootCauseOf(said))];
  return {
    about,
    words: about === 'login' ? i18next.t('The remote registry rejected the login: {{why}}', { why }) : why,
  };
}
