// The access that a user or a token gets: one namespace, or a role. For a namespace, a role is found or created.

import i18next from 'i18next';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, post, remove } from '../../api/requests';
import { Rights } from '../../lib/access/permissions';
import { formText } from '../../lib/common/formValues';
import { joinList } from '../../lib/common/punctuation';
import { useNamespaces } from '../../session';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespaceLabels';
import type { Done } from '../../ui/actionNotice';
import { Field } from '../../ui/formField';
import { ADMINISTRATORS, assignRole } from './grantDialogs';
import { RoleField } from './nameSuggestions';
import { UnenforcedNote } from './unenforcedNote';

type Scope = 'namespace' | 'role' | 'none';

/** The first of `scopes` is preselected. */
export function AccessFields({ scopes, roleHelp }: { scopes: [Scope, ...Scope[]]; roleHelp?: string }) {
  const { t } = useTranslation();
  const namespaces = useNamespaces();
  const [scope, setScope] = useState(scopes[0]);
  const [role, setRole] = useState('');
  const names: Record<Scope, string> = { namespace: t('By namespace'), role: t('By role'), none: t('Later') };
  return (
    <>
      <fieldset className="row scopes">
        <legend>{t('Grant access')}</legend>
        {scopes.map(one => (
          <label key={one} className="pick">
            <input type="radio" name="scope" value={one} checked={scope === one} onChange={() => setScope(one)} />
            {names[one]}
          </label>
        ))}
      </fieldset>
      {scope === 'namespace' && (
        <>
          <Field name={t('Namespace')}>
            <select name="namespaceId" required defaultValue="">
              <option value="">{t('Select a namespace')}</option>
              <NamespaceOptions of={namespaces.data} />
            </select>
          </Field>
          <Field
            name={t('Access level')}
            help={t('Applies to all configs, services and AI entries in the namespace, through a role named after it.')}
          >
            <select name="action">
              <option value="r">{t('read')}</option>
              <option value="rw">{t('read and write')}</option>
            </select>
          </Field>
        </>
      )}
      {scope === 'role' && <RoleField help={roleHelp} onType={setRole} />}
      {scope === 'role' && role === ADMINISTRATORS && (
        <p className="warn">
          {t(
            'Administrators have all permissions. While an approval rule exists, this is audited and reported as an emergency.',
          )}
        </p>
      )}
      {!(scope === 'role' && role === ADMINISTRATORS) && <UnenforcedNote />}
    </>
  );
}

interface Permission {
  role: string;
  resource: string;
  action: string;
}

/** Names that are tried for the role of a namespace. */
const NAMES_MAX = 10;

const rowsOf = <List extends 'role' | 'permission'>(list: List, role: string, more = {}) =>
  get(`v3/auth/${list}/list` as const, { search: 'accurate', role, ...more, pageNo: 1, pageSize: 2 });

/**
 * A role with exactly the permission that the form asks for, or an unused name for one. A role of that name with other
 * permissions would grant too much, and one without any would pass the new permission on to its users and tokens.
 */
async function roleFor(form: FormData): Promise<{ permission: Permission; exists: boolean }> {
  const [namespaceId, action] = [formText(form, 'namespaceId'), formText(form, 'action')];
  const resource = `${namespaceId}:*:*`;
  const name = `${namespaceId}-${action === 'r' ? 'read' : 'write'}`;
  const tokens = await get('v3/console/rnacos/access/tokens');
  for (let number = 1; number <= NAMES_MAX; number += 1) {
    const role = number === 1 ? name : `${name}-${number}`;
    const [{ pageItems: granted }, users] = await Promise.all([rowsOf('permission', role), rowsOf('role', role)]);
    const exists = granted.length === 1 && granted[0]!.resource === resource && granted[0]!.action === action;
    const isUnused = granted.length + users.totalCount === 0 && !tokens.some(token => token.role === role);
    if (exists || isUnused) return { permission: { role, resource, action }, exists };
  }
  throw new Error(i18next.t('The role {{name}} exists with other permissions. Select a role instead.', { name }));
}

/** The server adds permissions only to a role that has a user. If that fails, the unused role does not stay behind. */
async function createRole(permission: Permission, username: string): Promise<void> {
  await assignRole(permission.role, username);
  try {
    await post('v3/auth/permission', { ...permission });
  } catch (error) {
    await remove('v3/auth/role', { role: permission.role, username }).catch(() => undefined);
    throw error;
  }
}

/** Grants a user the access selected in `AccessFields`. */
export async function grantAccess(username: string, form: FormData): Promise<void> {
  if (form.get('scope') === 'role') await assignRole(formText(form, 'role'), username);
  if (form.get('scope') !== 'namespace') return;
  const { permission, exists } = await roleFor(form);
  if (!exists) await createRole(permission, username);
  else if ((await rowsOf('role', permission.role, { username })).totalCount === 0)
    await assignRole(permission.role, username);
}

/** The roles with which a user may change anything in a namespace. */
async function writingRoles(username: string, namespaceId: string): Promise<string[]> {
  const { isAdministrator, permissions } = await get('v3/console/rnacos/access/effective', { username });
  if (isAdministrator) return [ADMINISTRATORS];

  const kinds = ['config', 'naming', 'ai', 'secret'] as const;
  const allowsWriting = (permission: Permission): boolean =>
    kinds.some(kind => new Rights({ permissions: [permission] }).any('w', kind, namespaceId));
  return [...new Set(permissions.filter(allowsWriting).map(permission => permission.role))];
}

/** The notice for a successful `grantAccess`. */
export function useGrantNotice(): (user: string, form: FormData) => Promise<Done> {
  const { t } = useTranslation();
  const namespaceName = useNamespaceName();
  return async (user, form) => {
    if (form.get('scope') === 'none')
      return { text: t('User {{name}} was created, but has no access yet.', { name: user }) };
    if (form.get('scope') === 'role')
      return { text: t('Assigned role {{role}} to {{user}}.', { role: formText(form, 'role'), user }) };

    const namespaceId = formText(form, 'namespaceId');
    const values = { user, place: namespaceName(namespaceId) };
    if (form.get('action') !== 'r') return { text: t('Granted {{user}} read and write access to {{place}}.', values) };

    const roles = await writingRoles(user, namespaceId);
    const warning = t('The user {{user}} can still write there. To prevent that, revoke these roles: {{roles}}', {
      user,
      roles: joinList(roles),
    });
    return {
      text: t('Granted {{user}} read access to {{place}}.', values),
      warnings: roles.length > 0 ? [warning] : [],
    };
  };
}

/** The role for a token. A new role has the administrator as its user until it has its permission. */
export async function roleOfToken(administrator: string | null, form: FormData): Promise<string> {
  if (form.get('scope') === 'role' || administrator === null) return formText(form, 'role');
  const { permission, exists } = await roleFor(form);
  if (!exists) {
    await createRole(permission, administrator);
    await remove('v3/auth/role', { role: permission.role, username: administrator });
  }
  return permission.role;
}
