import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { joinList, punct } from '../../lib/common/punctuation';
import { useNamespaces } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { NamespaceOptions, Resource, useNamespaceName } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import { useFilters } from '../../ui/urlFilters';
import { formText } from '../../lib/common/formValues';
import { useAllowed } from './grantDialogs';
import { NameSuggestions } from './nameSuggestions';

type Rule = Schemas['PermissionRule'];

/** A user's effective permissions, and the roles that grant them. */
export function EffectivePermissions() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const namespaces = useNamespaces();
  const params = {
    username: filter('user'),
    type: filter('name') ? filter('kind') || 'config' : undefined,
    namespaceId: filter('namespaceId'),
    groupName: filter('group'),
    name: filter('name'),
  };
  const query = useQuery({
    queryKey: ['effective', params],
    enabled: params.username !== '',
    queryFn: () => get('v3/console/rnacos/access/effective', params),
  });
  const actions = useAllowed();
  const describeDecision = (rule: Rule | null, may: string, mayNot: string): string =>
    rule ? `${may} (${rule.role}${punct(': ')}${rule.resource})` : mayNot;
  return (
    <>
      <form
        key={params.username}
        className="pad row"
        style={{ alignItems: 'end' }}
        onSubmit={event => {
          event.preventDefault();
          const form = new FormData(event.currentTarget);
          setFilters(
            Object.fromEntries(
              ['user', 'kind', 'namespaceId', 'group', 'name'].map(name => [name, formText(form, name)]),
            ),
          );
        }}
      >
        <Field name={t('User')}>
          <input name="user" required defaultValue={params.username} list="known-users" autoComplete="off" />
          <NameSuggestions id="known-users" kind="user" />
        </Field>
        <Field name={t('Resource type')}>
          <select name="kind" defaultValue={filter('kind') || 'config'}>
            <option value="config">{t('Config')}</option>
            <option value="naming">{t('Service')}</option>
            <option value="ai">AI</option>
            <option value="secret">{t('Secret')}</option>
          </select>
        </Field>
        <Field name={t('Namespace')}>
          <select key={String(namespaces.isSuccess)} name="namespaceId" defaultValue={params.namespaceId || 'public'}>
            <NamespaceOptions of={namespaces.data} />
          </select>
        </Field>
        <Field name={t('Group')}>
          <input name="group" defaultValue={params.groupName || 'DEFAULT_GROUP'} />
        </Field>
        <Field name={t('Name')}>
          <input name="name" defaultValue={params.name} />
        </Field>
        <button type="submit" className="button main">
          {t('Check')}
        </button>
      </form>
      {params.username === '' ? (
        <Empty title={t('Select a user')} />
      ) : (
        <Loaded
          query={query}
          empty={found =>
            !found.exists && <Empty title={t('User “{{name}}” does not exist.', { name: found.username })} />
          }
        >
          {found => (
            <>
              {found.decision && (
                <div className="note" role="status">
                  <p>
                    <code>{found.decision.resource}</code>
                    <br />
                    {describeDecision(found.decision.read, t('Can read'), t('Cannot read'))}
                    <br />
                    {describeDecision(found.decision.write, t('Can write'), t('Cannot write'))}
                  </p>
                </div>
              )}
              <div className="section">
                <h2>{t('Permissions of {{name}}', { name: found.username })}</h2>
                <p>{joinList(found.roles)}</p>
              </div>
              {found.isInactive ? (
                <Empty
                  title={t('No access')}
                  about={t('The user is locked, or its LDAP account is deleted or disabled.')}
                />
              ) : found.isAdministrator ? (
                <Empty
                  title={t('Administrator: all permissions')}
                  about={t('Only reading the value of a secret requires an explicit permission.')}
                />
              ) : found.permissions.length === 0 ? (
                <Empty
                  title={t('No permissions yet')}
                  about={t('Assign a role to the user, and add permissions to the role.')}
                />
              ) : (
                <table>
                  <Columns names={[t('Resource'), t('Access level'), t('Granted by role')]} />
                  <tbody>
                    {found.permissions.map(rule => (
                      <tr key={`${rule.role}${rule.resource}${rule.action}`}>
                        <th scope="row" style={{ fontWeight: 400 }}>
                          <Resource text={rule.resource} />
                        </th>
                        <td>{actions[rule.action] ?? rule.action}</td>
                        <td className="second">{rule.role}</td>
                      </tr>
                    ))}
                  </tbody>
                </table>
              )}
              {found.inherited && <Inherited access={found.inherited} />}
            </>
          )}
        </Loaded>
      )}
    </>
  );
}

/** A link needs no permission in the parent, so the permissions above do not show this access. */
function Inherited({ access }: { access: NonNullable<Schemas['EffectivePermissions']['inherited']> }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const names = (ids: string[]): string => joinList(ids.map(placeOf)) || '–';
  return (
    <>
      <div className="section">
        <h2>{t('Access through parent namespaces')}</h2>
        <p>
          {t('Read permission for a name in a child includes what it inherits under that name, except for secrets.')}
        </p>
      </div>
      <table>
        <Columns names={[t('Namespace'), t('Configs from'), t('Services from')]} />
        <tbody>
          {access.map(({ namespaceId, configsFrom, servicesFrom }) => (
            <tr key={namespaceId}>
              <th scope="row">{placeOf(namespaceId)}</th>
              <td>{names(configsFrom)}</td>
              <td>{names(servicesFrom)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
