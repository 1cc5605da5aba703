// One card for each node that has a problem.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Member } from '../../api/clusterTypes';
import { formatBytes } from '../../lib/common/numberAndTimeFormat';
import { hasProblem, isFailed, isLowOnDisk, isStale } from '../../lib/cluster/nodeHealth';
import { punct } from '../../lib/common/punctuation';
import { useReplicaState, useTolerance, useUnreachableSince } from '../cluster/healthTexts';
import { Problem } from './problemCard';

export function NodeProblems({ members }: { members: Member[] }) {
  const { t } = useTranslation();
  const tolerance = useTolerance(members);
  const stateOf = useReplicaState();
  const sinceOf = useUnreachableSince();
  const titleOf = (member: Member): string => {
    const { id } = member;
    if (!member.isReachable) return t('Node {{id}} is not responding', { id });
    if (isStale(member))
      return member.replicaState === 'isolated'
        ? t('Node {{id}} is isolated', { id })
        : t('Node {{id}} is lagging', { id });
    return member.space === 'critical'
      ? t('The disk of node {{id}} is full', { id })
      : t('The disk of node {{id}} is almost full', { id });
  };
  return members.filter(hasProblem).map(one => (
    <Problem
      key={one.id}
      title={titleOf(one)}
      isWarning={!isFailed(one) && one.space !== 'critical'}
      facts={[
        one.httpAddress || `${one.address} (gRPC)`,
        !one.isReachable && sinceOf(one),
        isLowOnDisk(one) && `${t('Free disk')}${punct(': ')}${formatBytes(one.freeBytes)}`,
      ]
        .filter(Boolean)
        .join(punct(', '))}
      actions={
        <Link className="button" to="/cluster">
          {t('Open cluster')}
        </Link>
      }
    >
      {(isFailed(one) || isStale(one)) && (
        <p>
          {stateOf(one)} {isFailed(one) && tolerance}
        </p>
      )}
    </Problem>
  ));
}
