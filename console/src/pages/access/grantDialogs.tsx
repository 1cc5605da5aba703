// Dialogs that give a role to users, and a permission to a role.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, post } from '../../api/requests';
import { formText } from '../../lib/common/formValues';
import { joinList, punct } from '../../lib/common/punctuation';
import { useNamespaces, useRefresh } from '../../session';
import { NamespaceOptions } from '../../ui/namespaceLabels';
import { useNotify } from '../../ui/actionNotice';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { NameSuggestions, RoleField } from './nameSuggestions';
import { UnenforcedNote } from './unenforcedNote';

/** Labels for the permission actions `r`, `w` and `rw`. */
export function useAllowed(): Record<string, string> {
  const { t } = useTranslation();
  return { r: t('read'), w: t('write'), rw: t('read and write') };
}

export const ADMINISTRATORS = 'ROLE_ADMIN';

/** The route of Nacos rejects the administrator role. */
export const assignRole = (role: string, username: string): Promise<unknown> =>
  post(role === ADMINISTRATORS ? 'v3/console/rnacos/access/administrators' : 'v3/auth/role', { role, username });

/** Sends one request for each user, and reports each result. */
export function AssignRole({ role, onClose }: { role?: string; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const [results, setResults] = useState<{ user: string; error: string }[]>([]);
  const [enteredRole, setEnteredRole] = useState(role);
  const assign = async (form: FormData): Promise<unknown> => {
    const users = formText(form, 'user')
      .split(',')
      .map(user => user.trim())
      .filter(Boolean);
    const done: typeof results = [];
    for (const user of users) {
      const error = await assignRole(formText(form, 'role'), user).then(
        () => '',
        (refused: unknown) => (refused instanceof Error ? refused.message : String(refused)),
      );
      done.push({ user, error });
    }
    setResults(done);
    await refresh();
    if (done.length === 0 || done.some(one => one.error !== '')) return STAY;
    notify({ text: t('Assigned role {{role}} to {{user}}.', { role: formText(form, 'role'), user: joinList(users) }) });
    return undefined;
  };
  return (
    <FormDialog title={t('Assign a role')} action={t('Assign')} onClose={onClose} onDo={assign}>
      <RoleField role={role} autoFocus={!role} onType={setEnteredRole} />
      {enteredRole === ADMINISTRATORS && (
        <p className="warn">
          {t(
            'Administrators have all permissions. While an approval rule exists, this is audited and reported as an emergency.',
          )}
        </p>
      )}
      <Field name={t('User')} help={t('Separate multiple users with commas.')}>
        <input name="user" required autoFocus={!!role} list="known-users" autoComplete="off" />
        <NameSuggestions id="known-users" kind="user" />
      </Field>
      {enteredRole !== ADMINISTRATORS && <UnenforcedNote />}
      {results.length > 0 && (
        <ul role="alert">
          {results.map(one => (
            <li key={one.user} className={one.error ? 'bad' : 'good'}>
              <strong>{one.user}</strong>
              {punct(': ')}
              {one.error || t('assigned')}
            </li>
          ))}
        </ul>
      )}
    </FormDialog>
  );
}

export function AddPermission({ role, onClose }: { role?: string; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const namespaces = useNamespaces();
  const allowed = useAllowed();
  const [kind, setKind] = useState('*');
  const add = async (form: FormData): Promise<void> => {
    const [role, user, name] = [formText(form, 'role'), formText(form, 'user'), formText(form, 'name') || '*'];
    if (user) await post('v3/auth/role', { role, username: user }).then(refresh);
    const resource = `${formText(form, 'namespaceId')}:${formText(form, 'group') || '*'}:${kind === '*' && name === '*' ? '*' : `${kind}/${name}`}`;
    await post('v3/auth/permission', { role, resource, action: formText(form, 'action') });
    await refresh();
    notify({ text: t('Added the permission to role {{role}}.', { role }) });
  };
  return (
    <FormDialog title={t('Add a permission')} action={t('Add permission')} onClose={onClose} onDo={add}>
      <RoleWithUser known={role} />
      <Field name={t('Access level')}>
        <select name="action">
          {Object.entries(allowed).map(([value, name]) => (
            <option key={value} value={value}>
              {name}
            </option>
          ))}
        </select>
      </Field>
      <Field name={t('Namespace')}>
        <select name="namespaceId" required defaultValue="">
          <option value="">{t('Select a namespace')}</option>
          <option value="*">{t('All namespaces')}</option>
          <NamespaceOptions of={namespaces.data} />
        </select>
      </Field>
      <Field
        name={t('Group')}
        help={
          kind === 'ai'
            ? t('AI entries have no groups.')
            : kind === 'secret'
              ? t('Secrets have no groups.')
              : t('Leave empty for all groups. * matches any text.')
        }
      >
        <input name="group" className="mono" disabled={kind === 'ai' || kind === 'secret'} />
      </Field>
      <Field
        name={t('Resource type')}
        help={
          kind === 'secret'
            ? t(
                'Read access lets an application get the values. Write access allows setting values and adding references.',
              )
            : undefined
        }
      >
        <select value={kind} onChange={event => setKind(event.target.value)}>
          <option value="*">{t('Configs, services and AI')}</option>
          <option value="config">{t('Configs')}</option>
          <option value="naming">{t('Services')}</option>
          <option value="ai">{t('AI: MCP servers, agents, prompts and skills')}</option>
          <option value="secret">{t('Secrets')}</option>
        </select>
      </Field>
      <Field name={t('Name')} help={t('Leave empty for all. * matches any text.')}>
        <input name="name" className="mono" />
      </Field>
      {kind !== 'secret' && <UnenforcedNote />}
    </FormDialog>
  );
}

/** A role, for its permissions. It exists through its users, so a new one is given to its first user here. */
function RoleWithUser({ known = '' }: { known?: string }) {
  const { t } = useTranslation();
  const [role, setRole] = useState(known);
  const params = { search: 'accurate', role, pageNo: 1, pageSize: 1 };
  const query = useQuery({
    queryKey: ['v3/auth/role/list', params],
    enabled: role !== '',
    queryFn: () => get('v3/auth/role/list', params),
  });
  return (
    <>
      <RoleField role={known} autoFocus onType={setRole} />
      {role !== '' && query.data?.totalCount === 0 && (
        <Field
          name={t('First member of this role')}
          help={t(
            'Leave empty if the role comes from SSO or LDAP, or belongs to an API token. Otherwise it is created when you assign it to a user.',
          )}
        >
          <input name="user" list="known-users" autoComplete="off" />
          <NameSuggestions id="known-users" kind="user" />
        </Field>
      )}
    </>
  );
}
