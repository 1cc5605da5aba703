// Variants by the clients that see them.

import { useTranslation } from 'react-i18next';
import { type WhichVariant, addressesOf, ruleOf } from '../lib/published';
import { inList } from '../lib/punctuation';

/** Who sees a variant: the first addresses, a tag, or labels. */
export function useVariantName(): (variant: WhichVariant) => string {
  const { t } = useTranslation();
  return variant => {
    const { type, expr } = ruleOf(variant);
    if (type === 'tag') return t('Tag {{tag}}', { tag: expr });
    if (type !== 'beta') return expr;
    const all = addressesOf(variant);
    return `${inList(all.slice(0, 2))}${all.length > 2 ? ` +${all.length - 2}` : ''}`;
  };
}
