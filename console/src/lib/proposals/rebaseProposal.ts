// Rebases an outdated or closed proposal on the current versions.

import { normalizeLineEndings, restoreLineEndings } from '../text/lineEndings';
import { merge } from '../text/threeWayMerge';
import type { Proposal, Proposed, ProposedText } from './proposalStatus';
import type { Change } from '../configs/releases';

/** A gray step depends on both the stable and the gray version, so merging its changes one by one would revert one of them. */
export function isRevisable({
  phase,
  isOutdated,
  configs,
}: Pick<Proposal, 'phase' | 'isOutdated' | 'configs'>): boolean {
  const isCurrent = phase === 'open' && !isOutdated;
  return isCurrent || configs.every(one => !one.grayName);
}

/** The content of the next revision: the proposal merged with changes published since. */
export function rebasedContent(
  { content, base, live, isOutdated }: ProposedText,
  names: { mine: string; theirs: string },
): string {
  const proposed = normalizeLineEndings(content ?? '');
  if (!isOutdated || live === null) return proposed;
  return merge(proposed, normalizeLineEndings(base ?? ''), normalizeLineEndings(live), names).text;
}

/** The changes of a proposal with the edited content. Configs that are already deleted are omitted. */
export function changesOf(
  configs: readonly Proposed[],
  before: readonly ProposedText[],
  texts: readonly string[],
): Change[] {
  const all = configs.map(({ namespaceId, groupName, dataId, grayName }, at): Change => {
    const { content, type, live, liveMd5, attributes, changedAttributes = [] } = before[at]!;
    const proposed = content === null ? {} : { ...attributes, type };
    const published = { ...proposed, ...Object.fromEntries(changedAttributes.map(one => [one.name, one.live])) };
    return {
      ...{ namespaceId, groupName, dataId, grayName: grayName || undefined, md5: liveMd5 },
      before: live === null ? null : { content: live, attributes: published },
      after:
        content === null ? null : { content: restoreLineEndings(live ?? content, texts[at]!), attributes: proposed },
    };
  });
  return all.filter(one => one.before ?? one.after);
}
