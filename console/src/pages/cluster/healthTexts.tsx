// The health of nodes in words, for the Cluster page and the overview.

import { useTranslation } from 'react-i18next';
import type { Member } from '../../api/clusterTypes';
import { formatTime } from '../../lib/common/numberAndTimeFormat';
import { toleratedFailures, votersOf } from '../../lib/cluster/nodeHealth';

/** How many more node failures the cluster survives. */
export function useTolerance(members: Member[]): string {
  const { t } = useTranslation();
  const voters = votersOf(members);
  const count = toleratedFailures(voters);
  if (count < 0) return t('The cluster has no quorum: writes are rejected.');
  if (voters.length === 1) return t('A single node tolerates no failure.');
  return count === 0
    ? t('One more node failure stops all writes.')
    : t('The cluster tolerates {{count}} more node failures.', { count });
}

/** Empty if the node has current data. */
export function useReplicaState(): (member: Member) => string {
  const { t } = useTranslation();
  const states: Record<string, string> = {
    starting: t('Starting: has not caught up with the leader yet.'),
    lagging: t('Lagging: redirects its clients to other nodes.'),
    isolated: t('Isolated: has no leader, and its data may be stale.'),
  };
  return member => (member.isReachable && states[member.replicaState ?? '']) || '';
}

/** Empty if the answering node does not know since when. */
export function useUnreachableSince(): (member: Member) => string {
  const { t, i18n } = useTranslation();
  return member => {
    const silence = member.silences.find(one => one.toMs === null);
    if (!silence) return '';
    const time = formatTime(silence.fromMs, i18n.language);
    return silence.mayBeOlder
      ? t('unreachable since {{time}} or earlier', { time })
      : t('unreachable since {{time}}', { time });
  };
}
