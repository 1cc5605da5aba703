// Roles, each with its users and its permissions. A role exists as long as it has one of either.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { getPage, post, remove } from '../../api/requests';
import type { PagedPath, RowOf, Schemas } from '../../api/schema';
import { punct } from '../../lib/common/punctuation';
import { useRefresh, useSession } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { Resource } from '../../ui/namespaceLabels';
import { FormDialog } from '../../ui/dialogs';
import { Pager } from '../../ui/pager';
import { SearchField, useFilters } from '../../ui/urlFilters';
import { useNotify } from '../../ui/actionNotice';
import { ADMINISTRATORS, AddPermission, AssignRole, useAllowed } from './grantDialogs';
import { useLossText } from './removalImpact';
import { useIsLastAdministrator } from './loginSources';

const SIZE = 50;
/** Users or permissions of a role that are shown before the list is expanded. */
const FEW = 8;
/** Rows of one request, and the most requests for a list. Beyond that, the page asks for a search. */
const ASKED = 1_000;
const PAGES_MAX = 20;

type Grant = Schemas['RolePermission'];

/** `mapped` is set if the user has the role only through an SSO or LDAP group. */
type Member = Schemas['RoleMember'];

interface Role {
  name: string;
  users: Member[];
  permissions: Grant[];
}

type Asked =
  | { what: 'assign' | 'add'; role?: string }
  | { what: 'dismiss'; role: string; username: string }
  | { what: 'revoke'; grant: Grant };

async function allOf<Path extends PagedPath>(
  path: Path,
  part: string,
): Promise<{ rows: RowOf<Path>[]; isWhole: boolean }> {
  const rows: RowOf<Path>[] = [];
  for (let pageNo = 1; pageNo <= PAGES_MAX; pageNo += 1) {
    const page = await getPage(path, {
      search: 'blur',
      ignoreCase: true,
      role: part && `*${part}*`,
      pageNo,
      pageSize: ASKED,
    });
    rows.push(...page.pageItems);
    if (pageNo >= page.pagesAvailable) return { rows, isWhole: true };
  }
  return { rows, isWhole: false };
}

/** The server has one list of who has which role, and one of permissions. */
async function rolesNamed(part: string): Promise<{ roles: Role[]; isWhole: boolean }> {
  const [given, granted] = await Promise.all([
    allOf('v3/auth/role/list', part),
    allOf('v3/auth/permission/list', part),
  ]);
  const roles = new Map<string, Role>();
  const named = (name: string): Role =>
    roles.get(name) ?? roles.set(name, { name, users: [], permissions: [] }).get(name)!;
  for (const member of given.rows) named(member.role).users.push(member);
  for (const { role, resource, action } of granted.rows) named(role).permissions.push({ role, resource, action });
  return {
    roles: [...roles.values()].sort((one, other) => one.name.localeCompare(other.name)),
    isWhole: given.isWhole && granted.isWhole,
  };
}

export function Roles() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const [filter] = useFilters();
  const [asked, setAsked] = useState<Asked | null>(null);
  const part = filter('role');
  const query = useQuery({
    queryKey: ['roles', part],
    queryFn: () => rolesNamed(part),
    placeholderData: keepPreviousData,
  });
  const close = (): void => setAsked(null);
  const pageOf = (roles: Role[]): Role[] => {
    const page = Math.min(Math.max(1, Number(filter('page')) || 1), Math.ceil(roles.length / SIZE));
    return roles.slice((page - 1) * SIZE, page * SIZE);
  };
  return (
    <>
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="role" label={t('Role')} />
        </div>
        {isAdministrator && (
          <button type="button" className="button" onClick={() => setAsked({ what: 'add' })}>
            {t('Add a permission')}
          </button>
        )}
        {isAdministrator && (
          <button type="button" className="button main" onClick={() => setAsked({ what: 'assign' })}>
            {t('Assign a role')}
          </button>
        )}
      </div>
      <Loaded query={query} empty={found => found.roles.length === 0 && <Empty title={t('No matching roles')} />}>
        {({ roles, isWhole }) => (
          <>
            {!isWhole && (
              <div className="note warn" role="status">
                <p>{t('This list is incomplete. Search for a role to see all its users and permissions.')}</p>
              </div>
            )}
            <table className="role-list">
              <Columns names={[t('Role'), t('Users'), t('Permissions')]} />
              <tbody>
                {pageOf(roles).map(role => (
                  <RoleRow key={role.name} role={role} onAsk={setAsked} />
                ))}
              </tbody>
            </table>
            <Pager total={roles.length} size={SIZE} what={t('{{count}} roles', { count: roles.length })} />
          </>
        )}
      </Loaded>
      {asked?.what === 'assign' && <AssignRole role={asked.role} onClose={close} />}
      {asked?.what === 'add' && <AddPermission role={asked.role} onClose={close} />}
      {asked?.what === 'dismiss' && <RevokeRole role={asked.role} username={asked.username} onClose={close} />}
      {asked?.what === 'revoke' && <RevokePermission grant={asked.grant} onClose={close} />}
    </>
  );
}

function RoleRow({ role: { name: role, users, permissions }, onAsk }: { role: Role; onAsk: (asked: Asked) => void }) {
  const { t } = useTranslation();
  const allowed = useAllowed();
  const asking = (text: string, asked: Asked) => (
    <button type="button" className="button" onClick={() => onAsk(asked)}>
      {text}
    </button>
  );
  const isAdministrators = role === ADMINISTRATORS;
  const revocation = ({ username, mapped }: Member): ReactNode => {
    if (mapped) return <span className="second">{t('From a group')}</span>;
    // Administrators who give up their own role could not undo that.
    if (isAdministrators) return asking(t('Revoke…'), { what: 'dismiss', role, username });
    return <RevokeAtOnce role={role} username={username} />;
  };
  return (
    <tr>
      <th scope="row">{role}</th>
      <td>
        <Some
          all={users.map(member => (
            <li key={member.username}>
              <Link to={`/access/effective?user=${encodeURIComponent(member.username)}`}>{member.username}</Link>
              {revocation(member)}
            </li>
          ))}
        />
        {asking(t('Add a user…'), { what: 'assign', role })}
      </td>
      <td>
        {isAdministrators && <p className="second">{t('Administrator: all permissions')}</p>}
        {role === 'ROLE_EMERGENCY' && <p className="second">{t('Can publish without approval in an emergency')}</p>}
        <Some
          all={permissions.map(grant => (
            <li key={`${grant.resource} ${grant.action}`}>
              <span className="allowed">{allowed[grant.action] ?? grant.action}</span>
              <span className="grow">
                <Resource text={grant.resource} />
              </span>
              {asking(t('Remove…'), { what: 'revoke', grant })}
            </li>
          ))}
        />
        {!isAdministrators && asking(t('Add a permission…'), { what: 'add', role })}
      </td>
    </tr>
  );
}

function Some({ all }: { all: ReactNode[] }) {
  const { t } = useTranslation();
  const [showsAll, setShowsAll] = useState(false);
  if (all.length === 0) return null;
  if (showsAll || all.length <= FEW) return <ul>{all}</ul>;
  return (
    <ul>
      {all.slice(0, FEW)}
      <li>
        <button type="button" className="button" onClick={() => setShowsAll(true)}>
          {t('Show {{count}} more', { count: all.length - FEW })}
        </button>
      </li>
    </ul>
  );
}

/** Offers Undo instead of a confirmation. A role keeps its permissions after its last user is removed. */
function RevokeAtOnce({ role, username }: { role: string; username: string }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const notify = useNotify();
  const revoke = async (): Promise<void> => {
    await remove('v3/auth/role', { role, username });
    notify({
      text: t('Revoked role {{role}} from {{user}}.', { role, user: username }),
      undo: () => post('v3/auth/role', { role, username }),
    });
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
          ? t('{{name}} is the only administrator. Assign this role to another user first.', { name: username })
          : loss(t('Requests that only this role allows will be rejected, including those of running applications.'))}
      </p>
    </FormDialog>
  );
}

function RevokePermission({ grant, onClose }: { grant: Grant; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const loss = useLossText();
  const allowed = useAllowed();
  return (
    <FormDialog
      title={t('Remove this permission?')}
      action={t('Remove')}
      danger
      onClose={onClose}
      onDo={() => remove('v3/auth/permission', grant).then(refresh)}
    >
      <p>
        <strong>{grant.role}</strong>
        {punct(': ')}
        {allowed[grant.action] ?? grant.action}
        {punct(', ')}
        <code>{grant.resource}</code>
      </p>
      <p className="second">
        {loss(t('All users with this role lose it immediately, including running applications.'))}
      </p>
    </FormDialog>
  );
}
