// The health of the cluster, derived from its members.

import type { Member } from '../../api/clusterTypes';

export const isStale = (member: Member): boolean =>
  member.replicaState === 'lagging' || member.replicaState === 'isolated';

export const isLowOnDisk = (member: Member): boolean => member.isReachable && member.space !== 'ample';

export const hasProblem = (member: Member): boolean => !member.isReachable || isStale(member) || isLowOnDisk(member);

/** An isolated node answers requests, but does not count toward the quorum. */
export const isFailed = (member: Member): boolean => !member.isReachable || member.replicaState === 'isolated';

export const votersOf = (members: Member[]): Member[] => members.filter(one => one.role !== 'learner');

/** How many more of these voters may fail before writes stop. Below 0, they have no quorum. */
export const toleratedFailures = (voters: Member[]): number =>
  Math.floor((voters.length - 1) / 2) - voters.filter(isFailed).length;
