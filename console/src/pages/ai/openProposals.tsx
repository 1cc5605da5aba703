// The open proposals of an entry, above its page: a change now would make them outdated.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { AiName } from '../../lib/ai/entries';
import { formatSchedule } from '../../lib/common/numberAndTimeFormat';
import { useProposals } from '../../lib/proposals/pendingProposals';
import { ProposalState, useTitleOf } from '../../ui/proposalLabels';
import { entryOf } from '../proposals/configChange';

export function OpenProposals({ name: { kind, namespaceId, name } }: { name: AiName }) {
  const { t, i18n } = useTranslation();
  const titleOf = useTitleOf();
  const { data = [] } = useProposals();
  const open = data.filter(
    ({ phase, configs }) =>
      phase === 'open' &&
      configs.map(entryOf).some(one => one?.kind === kind && one.namespaceId === namespaceId && one.name === name),
  );
  return open.map(one => (
    <div key={one.id} className="note" role="status">
      <p>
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
    </div>
  ));
}
