// Rebases an outdated or closed proposal on the current versions.

import { normalizeLineEndings, restoreLineEndings } from '../text/lineEndings';
import { merge } from '../text/threeWayMerge';
import type { Proposal, Proposed, ProposedText } from './proposalStatus';
import type { AttributeChange, Change } from '../configs/releases';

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

/** Attributes that belong to the content, and are never chosen separately. */
const CONTENT_ATTRIBUTES = ['encryptedDataKey', 'secretVersions'];

/** The attributes in which an outdated proposal differs from the published config. Either side may have changed them. */
export function disputedAttributes({ isOutdated, live, changedAttributes }: ProposedText): AttributeChange[] {
  if (!isOutdated || live === null) return [];
  return changedAttributes.filter(one => !CONTENT_ATTRIBUTES.includes(one.name));
}

/** An unedited text stays exactly as it was proposed. */
function withLineEndings(text: string, proposed: string, live: string | null): string {
  return text === normalizeLineEndings(proposed) ? proposed : restoreLineEndings(live ?? proposed, text);
}

const publishedValues = (changes: readonly AttributeChange[]): Record<string, string> =>
  Object.fromEntries(changes.map(one => [one.name, one.live]));

/** The changes of a proposal with the edited content. Configs that are already deleted are omitted. */
export function changesOf(
  configs: readonly Proposed[],
  before: readonly ProposedText[],
  texts: readonly string[],
  keepsPublishedAttributes = false,
): Change[] {
  const all = configs.map(({ namespaceId, groupName, dataId, grayName }, at): Change => {
    const original = before[at]!;
    const { content, type, live, liveMd5, attributes, changedAttributes } = original;
    const proposed = content === null ? {} : { ...attributes, type };
    const published = { ...proposed, ...publishedValues(changedAttributes) };
    const text = content === null ? null : withLineEndings(texts[at]!, content, live);
    const kept = keepsPublishedAttributes ? disputedAttributes(original) : [];
    // A ciphertext can only be decrypted with its own data key.
    const takesPublishedContent = text === live && text !== content;
    const dataKey = changedAttributes.filter(one => takesPublishedContent && one.name === 'encryptedDataKey');
    return {
      ...{ namespaceId, groupName, dataId, grayName: grayName || undefined, md5: liveMd5 },
      before: live === null ? null : { content: live, attributes: published },
      after:
        text === null
          ? null
          : { content: text, attributes: { ...proposed, ...publishedValues([...kept, ...dataKey]) } },
    };
  });
  return all.filter(one => one.before ?? one.after);
}
