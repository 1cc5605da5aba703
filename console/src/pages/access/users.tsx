import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type Page, get, post, put, remove } from '../../api';
import { useNamespaces, useRefresh, useSession } from '../../session';
import { useAttempt } from '../../ui/attempt';
import { Columns } from '../../ui/columns';
import { Empty, Loaded } from '../../ui/loaded';
import { NamespaceOptions, Resource } from '../../ui/namespace';
import { Field, FormDialog, Pager, STAY, SearchField, useFilters } from '../../ui/parts';
import { useTell } from '../../ui/told';
import { text } from '../../lib/form';
import { useLossText } from './loss';
import { PasswordFields, passwordFrom } from './password';
import { LastLogin, LockButton, Name, OnlyAdministrator, type Person, RolesOf, Strangers, useIsLastAdministrator } from './people';

const SIZE = 50;

interface Column<Row> {
  name: string;
  show: (row: Row) => ReactNode;
}

/** A searchable list with one way to add to it. */
function List<Row extends object>({ path, search, label, columns, action, onAdd, empty }: { path: string; search: string; label: string; columns: Column<Row>[]; action: string; onAdd: () => void; empty: string }) {
  const { t } = useTranslation();
  const [filter] = useFilters();
  const part = filter(search);
  const params = { search: 'blur', ignoreCase: true, [search]: part && `*${part}*`, pageNo: filter('page') || 1, pageSize: SIZE };
  const query = useQuery({ queryKey: [path, params], queryFn: () => get<Page<Row>>(path, params), placeholderData: keepPreviousData });
  return (
    <>
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name={search} label={label} />
        </div>
        <button type="button" className="button main" onClick={onAdd}>
          {action}
        </button>
      </div>
      <Loaded query={query} empty={found => found.totalCount === 0 && <Empty title={empty} />}>
        {found => (
          <>
            <table>
              <Columns names={columns.map(column => column.name || [t('Action'), 'hidden'])} />
              <tbody>
                {found.pageItems.map(row => (
                  <tr key={JSON.stringify(row)}>
                    {columns.map(column => (
                      <td key={column.name} className={column.name ? '' : 'n nowrap'}>
                        {column.show(row)}
                      </td>
                    ))}
                  </tr>
                ))}
              </tbody>
            </table>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} entries', { count: found.totalCount })} />
          </>
        )}
      </Loaded>
    </>
  );
}

export function Users() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const session = useSession();
  const loss = useLossText();
  const [asked, setAsked] = useState<{ what: 'add' | 'password' | 'delete' | 'role'; user: string } | null>(null);
  const close = (): void => setAsked(null);
  return (
    <>
      <Strangers />
      <List<Person>
        path="v3/console/rnacos/access/users"
        search="username"
        label={t('Name')}
        action={t('New user')}
        empty={t('No user matches')}
        onAdd={() => setAsked({ what: 'add', user: '' })}
        columns={[
          {
            name: t('User'),
            show: row => (
              <>
                <Name person={row} />
                <LastLogin person={row} />
              </>
            ),
          },
          {
            name: t('Roles'),
            show: row => (
              <>
                <RolesOf person={row} />
                {row.roles.length + row.mappedRoles.length === 0 && (
                  <button type="button" className="button" onClick={() => setAsked({ what: 'role', user: row.username })}>
                    {t('Assign a role…')}
                  </button>
                )}
                <Link className="under" to={`/access/effective?user=${encodeURIComponent(row.username)}`}>
                  {t('Effective permissions')}
                </Link>
              </>
            ),
          },
          {
            name: '',
            show: row => (
              <>
                <button type="button" className="button" onClick={() => setAsked({ what: 'password', user: row.username })}>
                  {t('New password…')}
                </button>{' '}
                {row.isLastAdministrator ? (
                  <OnlyAdministrator />
                ) : (
                  <>
                    <LockButton person={row} />{' '}
                    <button type="button" className="button" onClick={() => setAsked({ what: 'delete', user: row.username })}>
                      {t('Delete…')}
                    </button>
                  </>
                )}
              </>
            ),
          },
        ]}
      />
      {asked?.what === 'delete' && (
        <FormDialog
          title={t('Delete {{name}}?', { name: asked.user })}
          action={t('Delete {{name}}', { name: asked.user })}
          danger
          onClose={close}
          onDo={() => remove('v3/auth/user', { username: asked.user }).then(refresh)}
        >
          <p className="second">{loss(t('Applications that log in as this user are rejected from now on.'))}</p>
        </FormDialog>
      )}
      {asked?.what === 'role' && <AssignRole user={asked.user} onClose={close} />}
      {(asked?.what === 'add' || asked?.what === 'password') && (
        <FormDialog
          title={asked.what === 'add' ? t('New user') : t('New password for {{name}}', { name: asked.user })}
          action={asked.what === 'add' ? t('Create') : t('Change password')}
          onClose={close}
          onDo={async form => {
            if (asked.what === 'add') await post('v3/auth/user', { username: text(form, 'name'), password: form.get('password') as string });
            else await put('v3/auth/user', passwordFrom(asked.user, form));
            await refresh();
          }}
        >
          {asked.what === 'add' && (
            <Field name={t('Name')}>
              <input name="name" required autoFocus autoComplete="off" />
            </Field>
          )}
          {asked.what === 'password' ? (
            <PasswordFields isOwn={asked.user === session.user} />
          ) : (
            <Field name={t('Password')} help={t('At least 8 characters.')}>
              <input name="password" type="password" required minLength={8} autoComplete="new-password" />
            </Field>
          )}
        </FormDialog>
      )}
    </>
  );
}

/** Names that the server knows already, offered while somebody types. */
function useKnown(path: string, field: string): string[] {
  const query = useQuery({ queryKey: [path, 'known'], queryFn: () => get<Page<Record<string, string>>>(path, { pageNo: 1, pageSize: 500 }), staleTime: 30_000 });
  return [...new Set((query.data?.pageItems ?? []).map(one => one[field] ?? ''))].filter(Boolean).sort();
}

export function Offered({ id, path, field }: { id: string; path: string; field: string }) {
  const known = useKnown(path, field);
  return (
    <datalist id={id}>
      {known.map(one => (
        <option key={one} value={one} />
      ))}
    </datalist>
  );
}

export function RoleField({ autoFocus, help, onType }: { autoFocus?: boolean; help?: string; onType?: (role: string) => void }) {
  const { t } = useTranslation();
  return (
    <Field name={t('Role')} help={help ?? t('Type a new name to create a role.')}>
      <input name="role" required autoFocus={autoFocus} onChange={event => onType?.(event.target.value.trim())} list="known-roles" autoComplete="off" />
      <Offered id="known-roles" path="v3/auth/role/list" field="role" />
    </Field>
  );
}

/** A role, for its permissions. It exists through its users, so a new one is given to its first user here. */
function RoleWithUser() {
  const { t } = useTranslation();
  const [role, setRole] = useState('');
  const params = { search: 'accurate', role, pageNo: 1, pageSize: 1 };
  const query = useQuery({ queryKey: ['v3/auth/role/list', params], enabled: role !== '', queryFn: () => get<Page<object>>('v3/auth/role/list', params) });
  return (
    <>
      <RoleField autoFocus onType={setRole} />
      {role !== '' && query.data?.totalCount === 0 && (
        <Field name={t('First user with this role')} help={t('Nobody has this role yet. It is created when a user gets it.')}>
          <input name="user" list="known-users" autoComplete="off" />
          <Offered id="known-users" path="v3/auth/user/list" field="username" />
        </Field>
      )}
    </>
  );
}

export function Roles() {
  const { t } = useTranslation();
  const [adding, setAdding] = useState(false);
  const [revoked, setRevoked] = useState<{ role: string; username: string } | null>(null);
  return (
    <>
      <List<{ role: string; username: string }>
        path="v3/auth/role/list"
        search="role"
        label={t('Role')}
        action={t('Assign a role')}
        empty={t('No role matches')}
        onAdd={() => setAdding(true)}
        columns={[
          { name: t('Role'), show: row => <strong>{row.role}</strong> },
          { name: t('User'), show: row => row.username },
          {
            name: '',
            // Administrators who give up their own role could not undo that.
            show: row =>
              row.role === 'ROLE_ADMIN' ? (
                <button type="button" className="button" onClick={() => setRevoked(row)}>
                  {t('Revoke…')}
                </button>
              ) : (
                <RevokeAtOnce {...row} />
              ),
          },
        ]}
      />
      {revoked && <RevokeRole {...revoked} onClose={() => setRevoked(null)} />}
      {adding && <AssignRole onClose={() => setAdding(false)} />}
    </>
  );
}

/** Without a question, but with an undo. A role keeps its permissions when its last user loses it. */
function RevokeAtOnce({ role, username }: { role: string; username: string }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useAttempt();
  const tell = useTell();
  const revoke = async (): Promise<void> => {
    await remove('v3/auth/role', { role, username });
    tell({ text: t('The role {{role}} was revoked from {{user}}.', { role, user: username }), undo: () => post('v3/auth/role', { role, username }) });
    await refresh();
  };
  // The second half of a double click may hit the row that has moved up.
  return (
    <button type="button" className="button" onClick={event => event.detail < 2 && void attempt(revoke)}>
      {t('Revoke')}
    </button>
  );
}

function RevokeRole({ role, username, onClose }: { role: string; username: string; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const loss = useLossText();
  const isLast = useIsLastAdministrator(username, role);
  return (
    <FormDialog
      title={t('Revoke the role {{role}} from {{user}}?', { role, user: username })}
      action={t('Revoke')}
      danger
      isDone={isLast}
      onClose={onClose}
      onDo={() => remove('v3/auth/role', { role, username }).then(refresh)}
    >
      <p className="second">
        {isLast
          ? t('{{name}} is the only administrator, and keeps this role. Give it to another user first.', { name: username })
          : loss(t('From then on, requests that only this role allows are rejected, also those of running applications.'))}
      </p>
    </FormDialog>
  );
}

/** One request for each user: what some have got and others have not is told for each of them. */
function AssignRole({ user, onClose }: { user?: string; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [results, setResults] = useState<{ user: string; error: string }[]>([]);
  const assign = async (form: FormData): Promise<unknown> => {
    const users = text(form, 'user').split(',').map(user => user.trim()).filter(Boolean);
    const done: typeof results = [];
    for (const user of users) {
      const error = await post('v3/auth/role', { role: text(form, 'role'), username: user }).then(
        () => '',
        (refused: unknown) => (refused instanceof Error ? refused.message : String(refused)),
      );
      done.push({ user, error });
    }
    setResults(done);
    await refresh();
    return done.every(one => one.error === '') ? undefined : STAY;
  };
  return (
    <FormDialog title={t('Assign a role')} action={t('Assign')} onClose={onClose} onDo={assign}>
      <RoleField autoFocus />
      <Field name={t('User')} help={t('Separate several users with commas.')}>
        <input name="user" required defaultValue={user} list="known-users" autoComplete="off" />
        <Offered id="known-users" path="v3/auth/user/list" field="username" />
      </Field>
      {results.length > 0 && (
        <ul role="alert">
          {results.map(one => (
            <li key={one.user} className={one.error ? 'bad' : 'good'}>
              <strong>{one.user}</strong>: {one.error || t('assigned')}
            </li>
          ))}
        </ul>
      )}
    </FormDialog>
  );
}

export function Permissions() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const namespaces = useNamespaces();
  const loss = useLossText();
  const [adding, setAdding] = useState(false);
  const [revoked, setRevoked] = useState<{ role: string; resource: string; action: string } | null>(null);
  const actions: Record<string, string> = { r: t('read'), w: t('write'), rw: t('read and write') };
  return (
    <>
      <List<{ role: string; resource: string; action: string }>
        path="v3/auth/permission/list"
        search="role"
        label={t('Role')}
        action={t('Add a permission')}
        empty={t('No permission matches')}
        onAdd={() => setAdding(true)}
        columns={[
          { name: t('Role'), show: row => <strong>{row.role}</strong> },
          { name: t('Allows'), show: row => actions[row.action] ?? row.action },
          { name: t('Resource'), show: row => <Resource text={row.resource} /> },
          {
            name: '',
            show: row => (
              <button type="button" className="button" onClick={() => setRevoked(row)}>
                {t('Revoke…')}
              </button>
            ),
          },
        ]}
      />
      {revoked && (
        <FormDialog
          title={t('Revoke this permission?')}
          action={t('Revoke')}
          danger
          onClose={() => setRevoked(null)}
          onDo={() => remove('v3/auth/permission', { ...revoked }).then(refresh)}
        >
          <p>
            <strong>{revoked.role}</strong>: {actions[revoked.action] ?? revoked.action}, <code>{revoked.resource}</code>
          </p>
          <p className="second">{loss(t('All users with this role lose it at once, also running applications.'))}</p>
        </FormDialog>
      )}
      {adding && (
        <FormDialog
          title={t('Add a permission')}
          action={t('Add permission')}
          onClose={() => setAdding(false)}
          onDo={async form => {
            const [role, user] = [text(form, 'role'), text(form, 'user')];
            if (user) await post('v3/auth/role', { role, username: user }).then(refresh);
            const resource = `${text(form, 'namespaceId')}:${text(form, 'group') || '*'}:${text(form, 'kind')}/${text(form, 'name') || '*'}`;
            await post('v3/auth/permission', { role, resource: resource.replace('*/*', '*'), action: text(form, 'action') });
            await refresh();
          }}
        >
          <RoleWithUser />
          <Field name={t('Allows')}>
            <select name="action">
              {Object.entries(actions).map(([value, name]) => (
                <option key={value} value={value}>
                  {name}
                </option>
              ))}
            </select>
          </Field>
          <Field name={t('Namespace')}>
            <select name="namespaceId">
              <option value="*">{t('All namespaces')}</option>
              <NamespaceOptions of={namespaces.data} />
            </select>
          </Field>
          <Field name={t('Group')} help={t('Leave empty for all groups. * matches any text.')}>
            <input name="group" className="mono" />
          </Field>
          <Field name={t('Kind')}>
            <select name="kind">
              <option value="*">{t('Configs and services')}</option>
              <option value="config">{t('Configs')}</option>
              <option value="naming">{t('Services')}</option>
            </select>
          </Field>
          <Field name={t('Name')} help={t('Leave empty for all. * matches any text.')}>
            <input name="name" className="mono" />
          </Field>
        </FormDialog>
      )}
    </>
  );
}
