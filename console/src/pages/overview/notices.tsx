// Proposals that need this user's attention, running gray releases, and failing webhooks. Users rarely open those pages by themselves.

import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';
import { configPath } from '../../lib/navigation/paths';
import { namesOf } from '../../lib/proposals/proposalStatus';
import { punct } from '../../lib/common/punctuation';
import { useWaiting } from '../../lib/proposals/pendingProposals';
import { Missing } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';
import { Time } from '../../ui/timestamp';
import { ProposalState, useTitleOf } from '../../ui/proposalLabels';
import { type Hook, isFailing } from '../webhooks/queries';

/** Maximum number of proposals that are named. */
const NAMED_MAX = 3;

export function WaitingProposals() {
  const { t } = useTranslation();
  const titleOf = useTitleOf();
  const waiting = useWaiting();
  if (waiting.length === 0) return null;
  return (
    <div className="note" role="status">
      <div className="grow stack">
        <strong>{t('{{count}} proposals need your attention.', { count: waiting.length })}</strong>
        {waiting.slice(0, NAMED_MAX).map(one => (
          <p key={one.id}>
            <Link className="in-text" to={`/proposals/${one.id}`}>
              {titleOf(one)}
            </Link>{' '}
            <span className="second">
              {[
                ...namesOf(one)
                  .slice(0, NAMED_MAX)
                  .filter(name => !titleOf(one).includes(name)),
                one.author,
              ].join(punct(', '))}
            </span>{' '}
            <ProposalState proposal={one} />
          </p>
        ))}
      </div>
      {waiting.length > NAMED_MAX && (
        <Link className="button" to="/proposals">
          {t('Show proposals')}
        </Link>
      )}
    </div>
  );
}

export function FailingWebhooks({ query }: { query: UseQueryResult<Hook[]> }) {
  const { t } = useTranslation();
  if (query.error) return <Missing query={query}>{t('Webhook status is unavailable.')}</Missing>;
  return query.data?.filter(isFailing).map(hook => (
    <div key={hook.number} className="note warn" role="status">
      <p>
        <strong>
          {hook.isStopped
            ? t('Webhook {{name}} has stopped.', { name: hook.name || hook.host })
            : t('Webhook {{name}} is failing.', { name: hook.name || hook.host })}
        </strong>{' '}
        {localizeMessage(hook.error ?? '')}
        {!!hook.failingSinceMs && (
          <span className="under">
            {t('Unhealthy since')} <Time ms={hook.failingSinceMs} />
          </span>
        )}
      </p>
      <Link className="button" to="/webhooks">
        {t('Open webhooks')}
      </Link>
    </div>
  ));
}

export function FailedBackup({ reason }: { reason: string }) {
  const { t } = useTranslation();
  return (
    <div className="note warn" role="status">
      <p>
        <strong>{t('The last scheduled backup failed.')}</strong> {localizeMessage(reason)}
      </p>
      <Link className="button" to="/backups">
        {t('Open backups')}
      </Link>
    </div>
  );
}

export function RunningGrayReleases() {
  const { t } = useTranslation();
  const queryFn = () => get('v3/console/rnacos/gray');
  const { data = [] } = useQuery({ queryKey: ['gray releases'], queryFn, refetchInterval: 60_000, retry: false });
  if (data.length === 0) return null;
  return (
    <div className="note" role="status">
      <details className="grow" open={data.length <= NAMED_MAX}>
        <summary>
          <strong>{t('Running gray releases: {{number}}', { number: data.length })}</strong>
        </summary>
        {data.map(one => (
          <p key={`${configPath(one)} ${one.grayName}`}>
            <Link className="in-text" to={`${configPath(one)}/readers`}>
              {one.dataId}
            </Link>{' '}
            <NamespaceName id={one.namespaceId} />
            {punct(', ')}
            {one.grayName}
            {punct(', ')}
            <Time ms={one.startedMs} />
          </p>
        ))}
      </details>
    </div>
  );
}
