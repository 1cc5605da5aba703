import { useId } from 'react';
import { useTranslation } from 'react-i18next';
import { useRememberSelection } from '../lib/navigation/selectedNamespace';
import { useNamespaces, useReadable, useRights } from '../session';
import { CopyButton } from './copyButton';
import { NamespaceOptions, useNamespaceColour, useNamespaceName } from './namespaceLabels';
import { useFilters } from './urlFilters';

/** Selects the namespace of every list. */
export function NamespaceSelector() {
  const { t } = useTranslation();
  const id = useId();
  const [filter, setFilters] = useFilters();
  const rights = useRights();
  const readable = useReadable();
  const { data: all = [] } = useNamespaces();
  const offered = all.filter(one => readable.includes(one) || rights.listsSecrets(one.namespace));
  const selected = filter('namespaceId');
  const nameOf = useNamespaceName();
  const colour = useNamespaceColour(selected);
  const remember = useRememberSelection();
  const select = (namespaceId: string): void => {
    remember(namespaceId);
    setFilters({ namespaceId });
  };
  return (
    <div className="namespace-selector">
      <label htmlFor={id}>{t('Namespace')}</label>
      <select
        id={id}
        className={colour && `coloured ${colour}`}
        value={selected}
        onChange={event => select(event.target.value)}
      >
        <option value="">{t('All namespaces')}</option>
        <NamespaceOptions of={offered} />
        {/* A link can name a namespace that was deleted or is not readable. */}
        {selected !== '' && !offered.some(one => one.namespace === selected) && (
          <option value={selected}>{nameOf(selected)}</option>
        )}
      </select>
      {selected !== '' && (
        <>
          <code className="no-phone" title={t('The ID that applications use')}>
            {selected}
          </code>
          <CopyButton text={selected} label={t('Copy ID')} />
        </>
      )}
    </div>
  );
}

/** Widens the current list to all namespaces. */
export function SearchAllNamespaces({ isMain = false }: { isMain?: boolean }) {
  const { t } = useTranslation();
  const [, setFilters] = useFilters();
  return (
    <button type="button" className={isMain ? 'button main' : 'button'} onClick={() => setFilters({ namespaceId: '' })}>
      {t('Search all namespaces')}
    </button>
  );
}
