// The open proposals of a config, above its page: a change now would make them outdated.

import { useQueryClient } from '@tanstack/react-query';
import { useEffect, useRef } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { formatSchedule } from '../../lib/common/numberAndTimeFormat';
import { useProposals } from '../../lib/proposals/pendingProposals';
import { ProposalState, useTitleOf } from '../../ui/proposalLabels';

/** Proposals that are named. */
const NAMED_MAX = 3;

export function OpenProposals({ name: { namespaceId, groupName, dataId } }: { name: ConfigName }) {
  const { t, i18n } = useTranslation();
  const titleOf = useTitleOf();
  const { data = [] } = useProposals();
  const open = data.filter(
    ({ phase, configs }) =>
      phase === 'open' &&
      configs.some(
        one =>
          one.resourceRevision === undefined &&
          one.namespaceId === namespaceId &&
          one.groupName === groupName &&
          one.dataId === dataId,
      ),
  );
  const client = useQueryClient();
  const wereOpen = useRef<number[]>([]);
  // When a proposal is published its notice disappears, so the new version must be loaded.
  useEffect(() => {
    if (data.some(({ id, phase }) => phase === 'published' && wereOpen.current.includes(id)))
      void client.invalidateQueries({ queryKey: ['config', { namespaceId, groupName, dataId }] });
    wereOpen.current = open.map(one => one.id);
  });
  if (open.length === 0) return null;
  return (
    <div className="note" role="status">
      <div className="stack grow">
        {open.slice(0, NAMED_MAX).map(one => (
          <p key={one.id}>
            {t('{{user}} proposed a change:', { user: one.author || t('another user') })}{' '}
            <Link to={`/proposals/${one.id}`} className="underline">
              {titleOf(one)}
            </Link>{' '}
            <ProposalState proposal={one} />{' '}
            {one.schedule &&
              one.isApproved &&
              !one.isOutdated &&
              t('Scheduled for {{time}}.', { time: formatSchedule(one.schedule.atMs, i18n.language) })}
          </p>
        ))}
        {open.length > NAMED_MAX && (
          <Link to="/proposals?show=open">{t('and {{count}} more', { count: open.length - NAMED_MAX })}</Link>
        )}
      </div>
    </div>
  );
}
