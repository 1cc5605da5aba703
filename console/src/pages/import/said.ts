import i18next from 'i18next';
import { inOwnWords } from '../../i18n/server';
import { type About, aboutOf, plainOf } from '../../lib/registry';

/** The field that has to be corrected after the server has said this, and the text beside it. */
export function understood(said: string): { about: About | ''; words: string } {
  if (!said) return { about: '', words: '' };
  const [about, why] = [aboutOf(said), inOwnWords(plainOf(said))];
  return { about, words: about === 'login' ? i18next.t('The remote registry rejected the login: {{why}}', { why }) : why };
}
