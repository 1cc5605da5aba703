import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, post, remove } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { useRefresh, useSession } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { CopyButton } from '../../ui/copyButton';
import { Dialog, FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Time } from '../../ui/timestamp';
import { AccessFields, roleOfToken } from './accessFields';

type Token = Schemas['ListedApiToken'];

export function Tokens() {
  const { t } = useTranslation();
  const { isAdministrator, user } = useSession();
  const refresh = useRefresh();
  const [adding, setAdding] = useState(false);
  const [ending, setEnding] = useState<Token | null>(null);
  const [made, setMade] = useState('');
  const query = useQuery({ queryKey: ['tokens'], queryFn: () => get('v3/console/rnacos/access/tokens') });
  return (
    <>
      <div className="bar row between">
        <p className="second">{t('Long-lived credentials for Prometheus, CI jobs and scripts.')}</p>
        {isAdministrator && (
          <button type="button" className="button main" onClick={() => setAdding(true)}>
            {t('New token')}
          </button>
        )}
      </div>
      <Loaded query={query} empty={found => found.length === 0 && <Empty title={t('No tokens yet')} />}>
        {found => (
          <table>
            <Columns
              names={[t('Name'), t('Role'), [t('Created by'), 'no-phone'], t('Expires'), [t('Action'), 'hidden']]}
            />
            <tbody>
              {found.map(token => (
                <tr key={token.name}>
                  <th scope="row">{token.name}</th>
                  <td>{token.role}</td>
                  <td className="no-phone second">{token.creator}</td>
                  <td className={token.isExpired ? 'warn' : ''}>
                    {token.isExpired ? t('expired') : new Date(token.expiresMs).toISOString().slice(0, 10)}{' '}
                    <span className="hidden">
                      <Time ms={token.expiresMs} />
                    </span>
                  </td>
                  <td className="n">
                    <button type="button" className="button" onClick={() => setEnding(token)}>
                      {t('Revoke…')}
                    </button>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
      {adding && (
        <FormDialog
          title={t('New token')}
          action={t('Create token')}
          onClose={() => setAdding(false)}
          onDo={async form => {
            const createdToken = await post('v3/console/rnacos/access/tokens', {
              name: form.get('name') as string,
              role: await roleOfToken(user, form),
              days: form.get('days') as string,
            });
            setMade(createdToken.token);
            await refresh();
          }}
        >
          <Field name={t('Name')} help={t('Identifies the token in the audit log.')}>
            <input name="name" required autoFocus />
          </Field>
          <AccessFields
            scopes={user === null ? ['role'] : ['namespace', 'role']}
            roleHelp={t('The token has the permissions of this role.')}
          />
          <Field name={t('Valid for (days)')}>
            <input name="days" type="number" min={1} max={3650} defaultValue={90} required />
          </Field>
        </FormDialog>
      )}
      {/* Only its button closes it: a stray click would lose the token. */}
      <Dialog title={t('Copy the token now')} open={made !== ''} onClose={() => {}}>
        <p className="second">{t('It will not be shown again.')}</p>
        <code style={{ overflowWrap: 'anywhere', userSelect: 'all' }}>{made}</code>
        <div className="row end">
          <CopyButton text={made} />
          <button type="button" className="button main" onClick={() => setMade('')}>
            {t('Done')}
          </button>
        </div>
      </Dialog>
      {ending && (
        <FormDialog
          title={t('Revoke the token {{name}}?', { name: ending.name })}
          action={t('Revoke')}
          danger
          onClose={() => setEnding(null)}
          onDo={() => remove('v3/console/rnacos/access/tokens', { name: ending.name }).then(refresh)}
        >
          <p className="second">{t('Requests with this token will be rejected.')}</p>
        </FormDialog>
      )}
    </>
  );
}
