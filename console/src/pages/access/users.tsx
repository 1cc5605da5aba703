// The list of users, and the dialogs that add one, delete one or set a password.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type Page, get, post, put, remove } from '../../api';
import { text } from '../../lib/form';
import { useRefresh, useSession } from '../../session';
import { Columns } from '../../ui/columns';
import { Empty, Loaded } from '../../ui/loaded';
import { Field, FormDialog, Pager, SearchField, useFilters } from '../../ui/parts';
import { AssignRole } from './grant';
import { useLossText } from './loss';
import { NewPassword, PasswordFields, newPasswordOf, passwordFrom } from './password';
import { LastLogin, LockButton, Name, OnlyAdministrator, type Person, RolesOf, Strangers } from './people';

const PATH = 'v3/console/rnacos/access/users';
const SIZE = 50;

type Question = 'add' | 'password' | 'delete' | 'role';

export function Users() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const session = useSession();
  const loss = useLossText();
  const [filter] = useFilters();
  const [asked, setAsked] = useState<{ what: Question; user: string } | null>(null);
  const part = filter('username');
  const params = { search: 'blur', ignoreCase: true, username: part && `*${part}*`, pageNo: filter('page') || 1, pageSize: SIZE };
  const query = useQuery({ queryKey: [PATH, params], queryFn: () => get<Page<Person>>(PATH, params), placeholderData: keepPreviousData });
  const close = (): void => setAsked(null);
  return (
    <>
      <Strangers />
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="username" label={t('Username')} />
        </div>
        {session.isAdministrator && (
          <button type="button" className="button main" onClick={() => setAsked({ what: 'add', user: '' })}>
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
                  <UserRow key={person.username} person={person} onAsk={what => setAsked({ what, user: person.username })} />
                ))}
              </tbody>
            </table>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} entries', { count: found.totalCount })} />
          </>
        )}
      </Loaded>
      {asked?.what === 'delete' && (
        <FormDialog
          title={t('Delete {{name}}?', { name: asked.user })}
          action={t('Delete {{name}}', { name: asked.user })}
          danger
          onClose={close}
          onDo={() => remove('v3/auth/user', { username: asked.user }).then(refresh)}
        >
          <p className="second">{loss(t('Applications that log in as this user will be rejected.'))}</p>
        </FormDialog>
      )}
      {asked?.what === 'role' && <AssignRole user={asked.user} onClose={close} />}
      {(asked?.what === 'add' || asked?.what === 'password') && (
        <FormDialog
          title={asked.what === 'add' ? t('New user') : t('New password for {{name}}', { name: asked.user })}
          action={asked.what === 'add' ? t('Create') : t('Change password')}
          onClose={close}
          onDo={async form => {
            if (asked.what === 'add') await post('v3/auth/user', { username: text(form, 'name'), password: newPasswordOf(form) });
            else await put('v3/auth/user', passwordFrom(asked.user, form));
            await refresh();
          }}
        >
          {asked.what === 'add' && (
            <Field name={t('Username')}>
              <input name="name" required autoFocus autoComplete="off" />
            </Field>
          )}
          {asked.what === 'password' ? <PasswordFields isOwn={asked.user === session.user} /> : <NewPassword name={t('Password')} />}
        </FormDialog>
      )}
    </>
  );
}

function UserRow({ person, onAsk }: { person: Person; onAsk: (what: Question) => void }) {
  const { t } = useTranslation();
  return (
    <tr>
      <td>
        <Name person={person} />
        <LastLogin person={person} />
      </td>
      <td>
        <RolesOf person={person} />
        {person.roles.length + person.mappedRoles.length === 0 && (
          <button type="button" className="button" onClick={() => onAsk('role')}>
            {t('Assign a role…')}
          </button>
        )}
        <Link className="under" to={`/access/effective?user=${encodeURIComponent(person.username)}`}>
          {t('Effective permissions')}
        </Link>
      </td>
      <td className="n nowrap">
        <button type="button" className="button" onClick={() => onAsk('password')}>
          {t('Reset password…')}
        </button>{' '}
        {person.isLastAdministrator ? (
          <OnlyAdministrator />
        ) : (
          <>
            <LockButton person={person} />{' '}
            <button type="button" className="button" onClick={() => onAsk('delete')}>
              {t('Delete…')}
            </button>
          </>
        )}
      </td>
    </tr>
  );
}
