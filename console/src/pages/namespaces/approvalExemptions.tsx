// What approval rules leave out: configs that match no rule, and the data that applications write for themselves.

import { useTranslation } from 'react-i18next';
import { punct } from '../../lib/common/punctuation';
import { type RulesPreview, isForAll, strictest } from '../../lib/namespaces/approvalRules';
import type { Rule } from '../../lib/proposals/proposalStatus';

type Exemption = RulesPreview['exemptions'][number];

interface Props {
  rules: readonly Rule[];
  exemptions: Exemption[];
  /** Adds rules for the AI registry; missing if the user cannot edit rules. */
  onCoverAi?: () => void;
}

export function Exemptions({ rules, exemptions, onCoverAi }: Props) {
  const { t } = useTranslation();
  const coversAll = rules.some(isForAll);
  // Prompts and skills are no configs, so only a rule that names their group covers them.
  const uncovered = ['prompt', 'skill'].filter(
    group => !rules.some(rule => rule.groupName === group && rule.dataId === ''),
  );
  if (strictest(rules) === 0 || (coversAll && exemptions.length === 0 && uncovered.length === 0)) return null;

  const labels: Record<Exemption['kind'], string> = {
    'dubbo-mapping': t('Service mappings that Dubbo writes'),
    'dubbo-metadata': t('Metadata that Dubbo writes'),
    'ai-entry': t('MCP servers and agents'),
  };
  const kinds = [...new Set(exemptions.map(one => one.kind))];
  return (
    <div className="left-open">
      <b>{t('No approval required')}</b>
      <ul className="bullets second">
        {!coversAll && <li>{t('Configs that match no rule')}</li>}
        {kinds.map(kind => (
          <li key={kind}>
            {labels[kind]}
            {punct(': ')}
            <code>
              {exemptions
                .filter(one => one.kind === kind)
                .map(one => `${one.groupName}/${one.dataId}`)
                .join(', ')}
            </code>
          </li>
        ))}
        {uncovered.length > 0 && (
          <li>
            {t('Prompts and skills')}
            {punct(': ')}
            <code>{uncovered.map(group => `${group}/*`).join(', ')}</code>
          </li>
        )}
      </ul>
      {onCoverAi && (kinds.includes('ai-entry') || uncovered.length > 0) && (
        <button type="button" className="button" onClick={onCoverAi}>
          {t('Require approval for the AI registry too')}
        </button>
      )}
    </div>
  );
}
