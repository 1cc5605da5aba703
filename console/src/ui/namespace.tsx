// Namespaces by the names that people have given them. Their ids are for applications.

import type { Namespace } from '../api';
import { useNamespaceSettings } from '../lib/namespaces';
import { useNamespaces } from '../session';
import '../styles/namespaces.css';
import { Colons } from './parts';

export function useNamespaceName(): (id: string) => string {
  const { data } = useNamespaces();
  return id => data?.find(one => one.namespace === id)?.namespaceShowName || id;
}

/** The name, after a dot in the colour of the namespace if it has one. Pointing at it shows the id. */
export function NamespaceName({ id }: { id: string }) {
  const name = useNamespaceName()(id);
  const { colour } = useNamespaceSettings()(id);
  return (
    <span title={name === id ? undefined : id} className={colour ? `coloured ${colour}` : undefined}>
      {name}
    </span>
  );
}

/** Options of a select, one for each namespace. */
export const NamespaceOptions = ({ of }: { of: Pick<Namespace, 'namespace' | 'namespaceShowName'>[] | undefined }) =>
  of?.map(one => (
    <option key={one.namespace} value={one.namespace}>
      {one.namespaceShowName}
    </option>
  ));

/** The resource of a permission, and what its namespace is called. */
export function Resource({ text }: { text: string }) {
  const id = text.split(':')[0]!;
  const name = useNamespaceName()(id);
  return (
    <>
      <code>
        <Colons text={text} />
      </code>
      {name !== id && <span className="under">{name}</span>}
    </>
  );
}
