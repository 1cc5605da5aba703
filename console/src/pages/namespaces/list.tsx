// The list of namespaces, with what guards each of them.

import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Namespace } from '../../api/configTypes';
import { namespacePath, settingsIn, useSettingsQuery } from '../../lib/namespaces/settings';
import { punct } from '../../lib/common/punctuation';
import { useNamespaces, useReadable, useRights, useSession } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded, Missing } from '../../ui/queryStates';
import { NamespaceName, useNamespaceName } from '../../ui/namespaceLabels';
import { PageHeader } from '../../ui/pageHeader';
import { type Asked, Dialogs } from './dialogs';
import { NewNamespace } from './createAndRename';
import { useRulesInShort } from './approvalRulesSummary';
import { useSyntaxInShort } from './syntaxCheckSettings';
import { inNamespace } from '../../lib/navigation/paths';

export function List() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const rights = useRights();
  const query = useNamespaces(true);
  const settings = useSettingsQuery(true);
  const readable = useReadable();
  const namespaceName = useNamespaceName();
  const [rulesInShort, syntaxInShort] = [useRulesInShort(), useSyntaxInShort()];
  const [isNew, setIsNew] = useState(false);
  const [asked, ask] = useState<{ namespace: Namespace; what: Asked } | null>(null);
  const [search, setSearch] = useState('');
  const found = readable.filter(one =>
    `${one.namespace} ${one.namespaceShowName}`.toLowerCase().includes(search.trim().toLowerCase()),
  );
  const row = (namespace: Namespace): ReactNode => {
    const id = namespace.namespace;
    const name = namespaceName(id);
    const { rules, syntax } = settingsIn(settings.data, id);
    const [ruled, checked] = settings.data ? [rulesInShort(rules), syntaxInShort(syntax)] : ['', ''];
    const { link } = namespace;
    const parentName = link ? namespaceName(link.parent) : t('No parent');
    const parent = link?.services ? t('{{name}}, with services', { name: parentName }) : parentName;
    const setting = (what: Asked, text: string, label: string) =>
      isAdministrator && text ? (
        <button
          type="button"
          className="edit"
          aria-label={`${label}${punct(': ')}${text}`}
          onClick={() => ask({ namespace, what })}
        >
          {text}
        </button>
      ) : (
        text
      );
    return (
      <tr key={id}>
        <th scope="row">
          <Link to={namespacePath(id)}>
            <NamespaceName id={id} />
          </Link>
          <span className="under mono">{id}</span>
          {syntax.mode !== 'off' && (
            <span className="under only-phone">
              {t('Syntax check')}
              {punct(': ')}
              {checked}
            </span>
          )}
        </th>
        <td className="wide-only second clip">{namespace.namespaceDesc}</td>
        <td className={link ? 'no-phone' : 'no-phone quiet'}>
          {id !== 'public' && setting('parent', parent, t('Parent of {{name}}', { name }))}
        </td>
        <td className={rules.length > 0 ? undefined : 'quiet'}>
          {setting('approvals', ruled, t('Approval rules for {{name}}', { name }))}
        </td>
        <td className={syntax.mode === 'off' ? 'no-phone quiet' : 'no-phone'}>
          {setting('syntax', checked, t('Syntax check for {{name}}', { name }))}
        </td>
        <td className="n">
          {rights.any('r', 'config', id) && (
            <Link
              to={inNamespace('/configs', id)}
              aria-label={t('{{count}} configs', { count: namespace.configCount })}
            >
              {namespace.configCount}
            </Link>
          )}
        </td>
        <td className="n nowrap no-phone">
          {isAdministrator && id !== 'public' && (
            <>
              <button type="button" className="button" onClick={() => ask({ namespace, what: 'names' })}>
                {t('Edit…')}
              </button>{' '}
              <button type="button" className="button" onClick={() => ask({ namespace, what: 'delete' })}>
                {t('Delete…')}
              </button>
            </>
          )}
        </td>
      </tr>
    );
  };
  return (
    <>
      <PageHeader title={t('Namespaces')} about={t('Isolate configs and services by environment or team.')}>
        {readable.filter(one => rights.any('r', 'config', one.namespace)).length > 1 && (
          <Link to="/configs/stages" className="button">
            {t('Compare')}
          </Link>
        )}
        {isAdministrator && (
          <button type="button" className="button main" onClick={() => setIsNew(true)}>
            {t('New namespace')}
          </button>
        )}
      </PageHeader>
      <div className="bar row" role="search">
        <div className="search">
          <input
            type="search"
            value={search}
            aria-label={t('Filter namespaces')}
            placeholder={t('Name or ID')}
            onChange={event => setSearch(event.target.value)}
          />
        </div>
      </div>
      {!query.error && <Missing query={settings}>{t('Could not load the approval rules and syntax checks.')}</Missing>}
      <Loaded query={query} empty={() => found.length === 0 && <Empty title={t('Namespace not found')} />}>
        {() => (
          <table>
            <Columns
              names={[
                t('Name'),
                [t('Description'), 'wide-only'],
                [t('Parent'), 'no-phone'],
                t('Approval rule'),
                [t('Syntax check'), 'no-phone'],
                [t('Configs'), 'n'],
                [isAdministrator ? t('Action') : '', 'n no-phone'],
              ]}
            />
            <tbody>{found.map(row)}</tbody>
          </table>
        )}
      </Loaded>
      {isNew && <NewNamespace onClose={() => setIsNew(false)} />}
      {asked && <Dialogs {...asked} onAsk={what => ask(what && { ...asked, what })} />}
    </>
  );
}
