// The dialog that deletes a user. The server first requires a decision about the API tokens that the user has created.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get, remove } from '../../api/requests';
import { joinList } from '../../lib/common/punctuation';
import { useRefresh } from '../../session';
import { FormDialog } from '../../ui/dialogs';
import { Missing } from '../../ui/queryStates';
import { useLossText } from './removalImpact';

const TOKENS = 'v3/console/rnacos/access/tokens';

export function DeleteUser({ user, isExternal, onClose }: { user: string; isExternal: boolean; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const loss = useLossText();
  const query = useQuery({ queryKey: ['tokens'], queryFn: () => get(TOKENS) });
  const tokens = (query.data ?? [])
    .filter(token => token.creator === user && !token.isExpired)
    .map(token => token.name);

  const deleteUser = async (form: FormData): Promise<void> => {
    if (form.get('tokens') === 'revoke') for (const name of tokens) await remove(TOKENS, { name });
    await remove('v3/auth/user', { username: user, keepApiTokens: form.get('tokens') === 'keep' });
  };
  return (
    <FormDialog
      title={t('Delete {{name}}?', { name: user })}
      action={t('Delete {{name}}', { name: user })}
      danger
      onClose={onClose}
      onDo={form => deleteUser(form).finally(refresh)}
    >
      <p className="second">{loss(t('Applications that log in as this user will be rejected.'))}</p>
      {isExternal && (
        <p className="bad">
          {t(
            'If the SSO or LDAP account logs in again, the user is recreated with the roles of its groups. To block the account, lock the user instead.',
          )}
        </p>
      )}
      <Missing query={query}>{t('Could not list the API tokens of this user.')}</Missing>
      {tokens.length > 0 && (
        <fieldset className="row scopes">
          <legend>{t('API tokens that this user has created: {{names}}', { names: joinList(tokens) })}</legend>
          <label className="pick">
            <input type="radio" name="tokens" value="revoke" required />
            {t('Revoke the tokens')}
          </label>
          <label className="pick">
            <input type="radio" name="tokens" value="keep" required />
            {t('Keep the tokens')}
          </label>
        </fieldset>
      )}
    </FormDialog>
  );
}
