// The search fields and filters of the config list.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { TYPES } from '../../lib/syntax/workerClient';
import { SearchField, useFilters } from '../../ui/urlFilters';

/** A checkbox that includes the backing configs of MCP servers and agents in a list. */
export function AiFilter() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  return (
    <label className="pick second">
      <input
        type="checkbox"
        checked={filter('ai') !== ''}
        onChange={event => setFilters({ ai: event.target.checked ? '1' : '' })}
      />
      {t('Show AI registry configs')}
    </label>
  );
}

/** These are hidden until the user asks for them. */
const RARE_FILTERS = ['tag', 'type', 'ai'];

export function ConfigFilters() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const active = RARE_FILTERS.filter(name => filter(name) !== '').length;
  const [isExpanded, setIsExpanded] = useState(active > 0);
  return (
    <div role="search">
      <div className="bar row">
        <div className="search">
          <SearchField name="name" label={t('Data ID, group or application')} />
        </div>
        <div className="search">
          <SearchField name="content" label={t('Search content')} />
        </div>
        <button type="button" className="button" aria-expanded={isExpanded} onClick={() => setIsExpanded(!isExpanded)}>
          {t('Filters')}
          {active > 0 && <span className="waiting">{active}</span>}
        </button>
      </div>
      {isExpanded && (
        <div className="bar row further">
          <div className="search narrow">
            <SearchField name="tag" label={t('Exact tag')} />
          </div>
          <select
            aria-label={t('Type')}
            value={filter('type')}
            onChange={event => setFilters({ type: event.target.value })}
          >
            <option value="">{t('All types')}</option>
            {TYPES.map(type => (
              <option key={type}>{type}</option>
            ))}
          </select>
          <AiFilter />
        </div>
      )}
      {(filter('group') || filter('tag')) && (
        <div className="found row">
          {(['group', 'tag'] as const)
            .filter(name => filter(name))
            .map(name => (
              <span key={name} className="chip">
                {name === 'group' ? t('Group') : t('Tag')} <b>{filter(name)}</b>
                <button type="button" aria-label={t('Remove this filter')} onClick={() => setFilters({ [name]: '' })}>
                  ×
                </button>
              </span>
            ))}
        </div>
      )}
    </div>
  );
}
