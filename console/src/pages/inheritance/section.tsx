// The frame of a read-only list of what a namespace inherits, below the list of its own configs or services.

import type { UseQueryResult } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import type { Namespace } from '../../api/configTypes';
import { useReadable, useRights } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Missing } from '../../ui/queryStates';

/** Rows that are shown at first, and that each click adds. */
export const ROWS_STEP = 50;

/** Maximum number of sections while no namespace is selected. */
const SECTIONS_MAX = 5;

/** The children to show a section for. A list of all namespaces already has the rows of each parent that the user may read. */
export function useShownChildren(kind: 'config' | 'naming', selectedId: string): string[] {
  const rights = useRights();
  const isShown = ({ namespace, link }: Namespace): boolean => {
    if (!link || (kind === 'naming' && !link.services)) return false;
    return selectedId ? namespace === selectedId : !rights.all('r', kind, link.parent);
  };
  const children = useReadable(kind).filter(isShown);
  return children.slice(0, SECTIONS_MAX).map(one => one.namespace);
}

interface Props<Row> {
  title: string;
  namespaceId: string;
  query: UseQueryResult<{ totalCount: number; pageItems: Row[] }>;
  onMore: () => void;
  children: (rows: Row[]) => ReactNode;
}

export function InheritedSection<Row>({ title, namespaceId, query, onMore, children }: Props<Row>) {
  const { t } = useTranslation();
  const place = useNamespaceName()(namespaceId);
  const { totalCount = 0, pageItems = [] } = query.data ?? {};
  if (totalCount === 0 && !query.error) return null;
  return (
    <section className="inherited" aria-label={title}>
      <div className="section">
        <h2>
          {title} <span className="quiet">{query.data?.totalCount}</span>
        </h2>
        <p>{t('Applications in {{place}} get these from a parent namespace.', { place })}</p>
      </div>
      <Missing query={query}>{t('Failed to load')}</Missing>
      {totalCount > 0 && <table>{children(pageItems)}</table>}
      {totalCount > pageItems.length && (
        <p className="pad">
          <button type="button" className="button" onClick={onMore}>
            {t('Show {{count}} more', { count: Math.min(ROWS_STEP, totalCount - pageItems.length) })}
          </button>
        </p>
      )}
    </section>
  );
}
