// Where users log in, and the roles from their SSO or LDAP groups. `users.tsx` has the list.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, put } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { formText } from '../../lib/common/formValues';
import { joinList, punct } from '../../lib/common/punctuation';
import { useRefresh } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Time } from '../../ui/timestamp';
import { useLossText } from './removalImpact';

export type Person = Schemas['ListedUser'];

/** An SSO or LDAP account that cannot log in, because another user has its name. */
type Stranger = Schemas['UnlinkedAccount'];

/** The display name of an identity provider. */
const placeOf = (source: string): string => (source === 'ldap' ? 'LDAP' : source.replace(/^https?:\/\//, ''));

export function Name({ person }: { person: Person }) {
  const { t } = useTranslation();
  return (
    <>
      <strong>{person.username}</strong> {person.locked && <span className="tag">{t('locked')}</span>}
      {person.source && (
        <span className="under">
          {placeOf(person.source)}
          {person.companyName && `${punct(': ')}${person.companyName}`}
        </span>
      )}
    </>
  );
}

export function RolesOf({ person }: { person: Person }) {
  const { t } = useTranslation();
  return (
    <>
      <span className="roles">{joinList(person.roles)}</span>
      {person.mappedRoles.length > 0 && (
        <span className="under">{t('From groups: {{roles}}', { roles: joinList(person.mappedRoles) })}</span>
      )}
      {person.lacksGroups && (
        <span className="under warn">
          {t('The identity provider did not send the claim “{{claim}}”.', { claim: person.missingClaim ?? '' })}
        </span>
      )}
    </>
  );
}

export function LastLogin({ person }: { person: Person }) {
  const { t } = useTranslation();
  if (person.lastLoginMs === null) return null;
  return (
    <span className="under">
      {t('Last login:')} <Time ms={person.lastLoginMs} />
    </span>
  );
}

const PATH = 'v3/console/rnacos/access/users';

/** Replaces the actions that are not allowed on the last administrator. */
export function OnlyAdministrator() {
  const { t } = useTranslation();
  return <span className="under">{t('The only administrator cannot be locked or deleted.')}</span>;
}

export const useIsLastAdministrator = (username: string, role: string): boolean => {
  const params = { username, search: 'accurate', pageNo: 1, pageSize: 1 };
  const query = useQuery({
    queryKey: [PATH, params],
    queryFn: () => get(PATH, params),
    enabled: role === 'ROLE_ADMIN',
  });
  return query.data?.pageItems[0]?.isLastAdministrator ?? false;
};

/** Unlocking is not destructive, so it needs no confirmation. */
export function LockButton({ person }: { person: Person }) {
  const { t } = useTranslation();
  const loss = useLossText();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const [asks, setAsks] = useState(false);
  const set = (locked: boolean) => put(`${PATH}/lock`, { username: person.username, locked }).then(refresh);
  return (
    <>
      <button
        type="button"
        className="button"
        onClick={() => (person.locked ? void attempt(() => set(false)) : setAsks(true))}
      >
        {person.locked ? t('Unlock') : t('Lock…')}
      </button>
      {asks && (
        <FormDialog
          title={t('Lock {{name}}?', { name: person.username })}
          action={t('Lock')}
          danger
          onClose={() => setAsks(false)}
          onDo={() => set(true)}
        >
          <p className="second">
            {loss(t('All sessions of this user end immediately, including those of running applications.'))}{' '}
            {t('Roles and permissions are kept.')}
          </p>
          <p className="second">
            {t('After an unlock, the open gRPC connections of a local user resume. Other clients must log in again.')}
          </p>
        </FormDialog>
      )}
    </>
  );
}

/** SSO and LDAP accounts that wait for an administrator. */
export function UnlinkedAccounts() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const query = useQuery({ queryKey: ['strangers'], queryFn: () => get(`${PATH}/strangers`) });
  const [linked, setLinked] = useState<Stranger | null>(null);
  const strangers = query.data ?? [];
  if (strangers.length === 0) return null;
  return (
    <div className="note">
      <p>{t('These SSO or LDAP accounts could not log in because their username is already taken.')}</p>
      <ul className="stack">
        {strangers.map(one => (
          <li key={`${one.source} ${one.id}`} className="row">
            <span className="grow">
              <strong>{one.user}</strong>{' '}
              <span className="second">
                {placeOf(one.source)}
                {punct(': ')}
                {one.name}
              </span>{' '}
              <Time ms={one.atMs} />
            </span>
            <button type="button" className="button" onClick={() => setLinked(one)}>
              {t('Link…')}
            </button>
          </li>
        ))}
      </ul>
      {linked && (
        <FormDialog
          title={t('Link {{name}} to a user', { name: linked.name || linked.user })}
          action={t('Link')}
          onClose={() => setLinked(null)}
          onDo={form =>
            put(`${PATH}/link`, {
              username: formText(form, 'user'),
              source: linked.source,
              id: linked.id,
              name: linked.name,
            }).then(refresh)
          }
        >
          <Field name={t('User')}>
            <input name="user" required autoFocus autoComplete="off" defaultValue={linked.user} />
          </Field>
          <p className="second">
            {t(
              'This user will log in with the SSO or LDAP account. The local password is deleted, so applications that use it are rejected.',
            )}
          </p>
        </FormDialog>
      )}
    </div>
  );
}
