// Displays namespaces by name instead of ID.

import { useQuery, useQueryClient } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import type { Namespace } from '../api/configTypes';
import { displayNames } from '../lib/namespaces/displayNames';
import { useNamespaceSettings } from '../lib/namespaces/settings';
import { useNamespaces } from '../session';
import '../styles/namespaces.css';
import { BreakableText } from './breakableText';

/** Nacos accepts configs and instances in a namespace that was never created. Patterns and empty filters are not IDs. */
const isUnknownIn = (all: Namespace[] | undefined, id: string): boolean =>
  all !== undefined && id !== '' && !id.includes('*') && !all.some(one => one.namespace === id);

/** An unknown ID is marked, because it may look like the name of a real namespace. */
export function useNamespaceName(): (id: string) => string {
  const { t } = useTranslation();
  const { data } = useNamespaces();
  return id =>
    isUnknownIn(data, id) ? t('{{id}} (unknown namespace)', { id }) : ((data && displayNames(data).get(id)) ?? id);
}

/** Reloads the cached list once, because the namespace may have just been created. Returns whether that is done. */
function useIsRechecked(id: string): boolean {
  const client = useQueryClient();
  const queryFn = () => client.refetchQueries({ queryKey: ['namespaces'] }, { cancelRefetch: false }).then(() => true);
  return useQuery({ queryKey: ['namespace rechecked', id], queryFn, staleTime: 30_000 }).isSuccess;
}

const PRODUCTION = /^(prod|prd|production)$|^(生产|线上|正式)/i;

/** A namespace that is named like production is purple until it gets a color. Red would look like a fault. */
export function useNamespaceColour(id: string): string | undefined {
  const name = useNamespaces().data?.find(one => one.namespace === id)?.namespaceShowName ?? '';
  return useNamespaceSettings()(id).colour || (PRODUCTION.test(name) || PRODUCTION.test(id) ? 'purple' : undefined);
}

/** The namespaces that a dialog is about to change; by default that of the page. */
export function WriteTarget({ ids = [] }: { ids?: readonly string[] }) {
  const { t } = useTranslation();
  const { namespaceId = '' } = useParams();
  const shown = [...new Set(ids.length > 0 ? ids : [namespaceId])].filter(Boolean);
  if (shown.length === 0) return null;
  return (
    <p className="write-target">
      {t('Namespace')}{' '}
      {shown.map(id => (
        <NamespaceName key={id} id={id} />
      ))}
    </p>
  );
}

/** The name, as a label in the color of the namespace if it has one. The tooltip shows the ID. */
export function NamespaceName({ id }: { id: string }) {
  const name = useNamespaceName()(id);
  const colour = useNamespaceColour(id);
  if (isUnknownIn(useNamespaces().data, id)) return <UnknownName id={id} marked={name} />;
  return (
    <span title={name === id ? undefined : id} className={colour ? `namespace coloured ${colour}` : 'namespace'}>
      {name}
    </span>
  );
}

const UnknownName = ({ id, marked }: { id: string; marked: string }) =>
  useIsRechecked(id) ? <span className="warn">{marked}</span> : id;

/** A warning above the page of a config or a service, if its namespace does not exist. `pathIn` leads to the same page in another namespace. */
export function UnknownNamespace({ id, pathIn }: { id: string; pathIn: (namespaceId: string) => string }) {
  const { data } = useNamespaces();
  if (!isUnknownIn(data, id)) return null;
  const meant = data?.find(one =>
    [one.namespaceShowName, one.namespace].some(name => name.toLowerCase() === id.toLowerCase()),
  );
  return <UnknownNote id={id} meant={meant} pathIn={pathIn} />;
}

function UnknownNote({
  id,
  meant,
  pathIn,
}: {
  id: string;
  meant?: Namespace;
  pathIn: (namespaceId: string) => string;
}) {
  const { t } = useTranslation();
  if (!useIsRechecked(id)) return null;
  return (
    <div className="note warn" role="status">
      <p>
        <strong>{t('No namespace has the ID “{{id}}”.', { id })}</strong>{' '}
        {meant
          ? t('The namespace {{name}} has the ID “{{id}}”, and its clients do not see what is on this page.', {
              name: meant.namespaceShowName,
              id: meant.namespace,
            })
          : t('Only clients that use exactly this ID see what is on this page.')}
      </p>
      {meant && (
        <Link className="button" to={pathIn(meant.namespace)}>
          {t('Open in {{id}}', { id: meant.namespace })}
        </Link>
      )}
    </div>
  );
}

/** Options of a select, one for each namespace. */
export function NamespaceOptions({ of }: { of: Pick<Namespace, 'namespace' | 'namespaceShowName'>[] | undefined }) {
  const { data } = useNamespaces();
  return of?.map(one => (
    <option key={one.namespace} value={one.namespace}>
      {(data && displayNames(data).get(one.namespace)) ?? one.namespaceShowName}
    </option>
  ));
}

/** The resource of a permission, and what its namespace is called. */
export function Resource({ text }: { text: string }) {
  const id = text.split(':')[0]!;
  const name = useNamespaceName()(id);
  return (
    <>
      <code>
        <BreakableText text={text} />
      </code>
      {name !== id && <span className="under">{name}</span>}
    </>
  );
}
