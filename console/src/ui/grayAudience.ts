// Names gray versions by their clients.

import { useTranslation } from 'react-i18next';
import { type GrayKey, addressesOf, ruleOf } from '../lib/configs/publishedVersions';
import { joinList } from '../lib/common/punctuation';

/** The scope of a gray version: the first addresses, a tag, or labels. */
export function useGrayScope(): (gray: GrayKey) => string {
  const { t } = useTranslation();
  return gray => {
    const { type, expr } = ruleOf(gray);
    if (type === 'tag') return t('Tag {{tag}}', { tag: expr });
    if (type === 'percent') return t('{{percent}}% of clients', { percent: parseInt(expr) });
    if (type !== 'beta') return expr;
    const all = addressesOf(gray);
    return `${joinList(all.slice(0, 2))}${all.length > 2 ? ` +${all.length - 2}` : ''}`;
  };
}
