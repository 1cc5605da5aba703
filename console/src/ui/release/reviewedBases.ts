// Notices when another user changes a config while a release dialog shows its diff.

import { useState } from 'react';
import { type Change, baseAttributesOf } from '../../lib/configs/releases';

const targetOf = ({ namespaceId, groupName, dataId, grayName }: Change): string =>
  JSON.stringify([namespaceId, groupName, dataId, grayName]);

const baseOf = (change: Change): string => JSON.stringify([change.step?.md5 ?? change.md5, baseAttributesOf(change)]);

/** Pages follow what is published, so `changes` can come to replace a version that the user has not reviewed. */
export function useReviewedBases(changes: readonly Change[]) {
  const current = new Map(changes.map(change => [targetOf(change), baseOf(change)]));
  const [reviewed, setReviewed] = useState(current);
  const [isUpdateAnnounced, setIsUpdateAnnounced] = useState(false);
  const differs = [...current].some(([target, base]) => (reviewed.get(target) ?? base) !== base);

  if (differs && isUpdateAnnounced) {
    setReviewed(current);
    setIsUpdateAnnounced(false);
  } else if ([...current.keys()].some(target => !reviewed.has(target))) {
    setReviewed(new Map([...current, ...reviewed]));
  }

  return {
    isOutdated: differs && !isUpdateAnnounced,
    /** The user has been asked to review the diff again, so the next update of the bases needs no warning. */
    announceUpdate: () => setIsUpdateAnnounced(true),
  };
}
