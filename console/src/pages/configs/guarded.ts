// The preview of an import lists configs that a rule of approval would refuse as if they were written.

import { get } from '../../api';
import type { Rule } from '../../lib/proposals';
import { rightsTo } from '../config/publish';

/** So many configs are asked about at a time. */
const AT_ONCE = 20;

/** Those of the configs that only change after others have approved. */
export async function guardedOf<One extends { group: string; dataId: string }>(namespaceId: string, all: One[]): Promise<One[]> {
  const { rules } = await get<{ rules: Rule[] }>('v3/console/rnacos/approvals', { namespaceId });
  if (rules.every(rule => rule.approvals === 0)) return [];
  const guarded: One[] = [];
  for (let from = 0; from < all.length; from += AT_ONCE) {
    const some = all.slice(from, from + AT_ONCE);
    const rights = await Promise.all(some.map(one => rightsTo({ namespaceId, groupName: one.group, dataId: one.dataId })));
    guarded.push(...some.filter((_, at) => rights[at]!.approvals > 0));
  }
  return guarded;
}
