import i18next from 'i18next';
import { inOwnWords } from '../../i18n/server';
import { type About, aboutOf, plainOf } from '../../lib/registry';

/** Maps a server error to a form field and its error message. */
export function understood(said: string): { about: About | ''; words: string } {
  if (!said) return { about: '', words: '' };
  const [about, why] = [aboutOf(said), inOwnWords(plainOf(said))];
  return { about, words: about === 'login' ? i18next.t('The remote registry rejected the login: {{why}}', { why }) : why };
}
