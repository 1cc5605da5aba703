// The list of users, and the dialogs that add one or set a password.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get, post, put } from '../../api/requests';
import { formText } from '../../lib/common/formValues';
import { useRefresh, useSession } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { useNotify } from '../../ui/actionNotice';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Pager } from '../../ui/pager';
import { SearchField, useFilters } from '../../ui/urlFilters';
import { AccessFields, grantAccess, useGrantNotice } from './accessFields';
import { DeleteUser } from './deleteUser';
import { ADMINISTRATORS } from './grantDialogs';
import { NewPassword, PasswordFields, newPasswordOf, passwordFrom } from './passwordFields';
import { LastLogin, LockButton, Name, OnlyAdministrator, type Person, RolesOf, UnlinkedAccounts } from './loginSources';

const PATH = 'v3/console/rnacos/access/users';
const SIZE = 50;

type UserAction = 'add' | 'password' | 'delete' | 'grant';

export function Users() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const grantNotice = useGrantNotice();
  const session = useSession();
  const [filter] = useFilters();
  const [dialog, setDialog] = useState<{ action: UserAction; user: string } | null>(null);
  const part = filter('username');
  const params = {
    search: 'blur',
    ignoreCase: true,
    username: part && `*${part}*`,
    pageNo: filter('page') || 1,
    pageSize: SIZE,
  };
  const query = useQuery({
    queryKey: [PATH, params],
    queryFn: () => get(PATH, params),
    placeholderData: keepPreviousData,
  });
  const close = (): void => setDialog(null);
  const isExternal = (user: string): boolean =>
    query.data?.pageItems.some(one => one.username === user && one.source) ?? false;
  const grant = async (user: string, form: FormData): Promise<void> => {
    await grantAccess(user, form).finally(refresh);
    notify(await grantNotice(user, form));
  };
  return (
    <>
      <UnlinkedAccounts />
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="username" label={t('Username')} />
        </div>
        {session.isAdministrator && (
          <button type="button" className="button main" onClick={() => setDialog({ action: 'add', user: '' })}>
            {t('New user')}
          </button>
        )}
      </div>
      <Loaded query={query} empty={found => found.totalCount === 0 && <Empty title={t('No matching users')} />}>
        {found => (
          <>
            <table>
              <Columns names={[t('User'), t('Roles'), [t('Action'), 'hidden']]} />
              <tbody>
                {found.pageItems.map(person => (
                  <UserRow
                    key={person.username}
                    person={person}
                    onOpen={action => setDialog({ action, user: person.username })}
                  />
                ))}
              </tbody>
            </table>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} entries', { count: found.totalCount })} />
          </>
        )}
      </Loaded>
      {dialog?.action === 'delete' && (
        <DeleteUser user={dialog.user} isExternal={isExternal(dialog.user)} onClose={close} />
      )}
      {dialog?.action === 'add' && <NewUser onClose={close} />}
      {dialog?.action === 'grant' && (
        <FormDialog
          title={t('Grant access to {{name}}', { name: dialog.user })}
          action={t('Grant access')}
          onClose={close}
          onDo={form => grant(dialog.user, form)}
        >
          <AccessFields scopes={['namespace', 'role']} />
        </FormDialog>
      )}
      {dialog?.action === 'password' && (
        <FormDialog
          title={t('New password for {{name}}', { name: dialog.user })}
          action={t('Change password')}
          onClose={close}
          onDo={async form => {
            await put('v3/auth/user', passwordFrom(dialog.user, form));
            await refresh();
            notify({ text: t('Changed the password of {{name}}.', { name: dialog.user }) });
          }}
        >
          {isExternal(dialog.user) && (
            <p className="bad">
              {t('A local password unlinks this SSO or LDAP account, and removes the roles from its groups.')}
            </p>
          )}
          <PasswordFields isOwn={dialog.user === session.user} />
        </FormDialog>
      )}
    </>
  );
}

function NewUser({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const grantNotice = useGrantNotice();
  /** Set once the user exists: if granting fails, the next try only repeats that. */
  const [created, setCreated] = useState('');
  const create = async (form: FormData): Promise<void> => {
    const username = created || formText(form, 'name');
    if (!created) await post('v3/auth/user', { username, password: newPasswordOf(form) });
    try {
      await grantAccess(username, form);
    } catch (error) {
      setCreated(username);
      throw error;
    } finally {
      await refresh();
    }
    notify(await grantNotice(username, form));
  };
  return (
    <FormDialog
      title={t('New user')}
      action={created ? t('Grant access') : t('Create')}
      onClose={onClose}
      onDo={create}
    >
      {created ? (
        <p role="status">{t('User {{name}} was created, but has no access yet.', { name: created })}</p>
      ) : (
        <>
          <Field name={t('Username')}>
            <input name="name" required autoFocus autoComplete="off" />
          </Field>
          <NewPassword name={t('Password')} />
        </>
      )}
      <AccessFields scopes={['namespace', 'role', 'none']} />
    </FormDialog>
  );
}

function UserRow({ person, onOpen }: { person: Person; onOpen: (action: UserAction) => void }) {
  const { t } = useTranslation();
  return (
    <tr>
      <td>
        <Name person={person} />
        <LastLogin person={person} />
      </td>
      <td>
        <RolesOf person={person} />
        <Link className="under" to={`/access/effective?user=${encodeURIComponent(person.username)}`}>
          {t('Effective permissions')}
        </Link>
      </td>
      <td className="n nowrap">
        {!person.roles.includes(ADMINISTRATORS) && (
          <button type="button" className="button" onClick={() => onOpen('grant')}>
            {t('Grant access…')}
          </button>
        )}{' '}
        <button type="button" className="button" onClick={() => onOpen('password')}>
          {t('Reset password…')}
        </button>{' '}
        {person.isLastAdministrator ? (
          <OnlyAdministrator />
        ) : (
          <>
            <LockButton person={person} />{' '}
            {person.roles.includes(ADMINISTRATORS) ? (
              <Link className="under" to={`/access/roles?role=${ADMINISTRATORS}`}>
                {t('To delete an administrator, revoke its role first')}
              </Link>
            ) : (
              <button type="button" className="button" onClick={() => onOpen('delete')}>
                {t('Delete…')}
              </button>
            )}
          </>
        )}
      </td>
    </tr>
  );
}
