// Notices above a proposal: blockers, schedule and outcome.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { get } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';
import { aiVersionsPath } from '../../lib/ai/entries';
import { formatSchedule, formatTime, sentence } from '../../lib/common/numberAndTimeFormat';
import { namespacePath, readSettings, settingsIn } from '../../lib/namespaces/settings';
import { configPath } from '../../lib/navigation/paths';
import {
  type Proposal,
  type ProposedText,
  isEmergencyPublished,
  closingComment,
} from '../../lib/proposals/proposalStatus';
import { nameOf } from '../../lib/configs/publishedVersions';
import { areSameRules } from '../../lib/namespaces/approvalRules';
import { useRights } from '../../session';
import { DeliveryProgress, UndoButton } from '../../ui/release/deliveryAndUndo';
import { entryOf } from './configChange';
import { useWasPublishedOnSchedule } from './publishedOnSchedule';

/** Rows of the history among which the release is looked for. */
const ROWS_MAX = 100;

const Note = ({ tone = '', children }: { tone?: string; children: React.ReactNode }) => (
  <div className={`note ${tone}`} role="status">
    <p className="lines">{children}</p>
  </div>
);

export function Notes({ proposal, texts }: { proposal: Proposal; texts: ProposedText[] | undefined }) {
  const { t, i18n } = useTranslation();
  const { phase, isOutdated, isApproved, schedule, error, endedBy, warnings = [] } = proposal;
  const why = sentence(localizeMessage(error));
  if (phase === 'published' || isEmergencyPublished(proposal)) return <Published proposal={proposal} texts={texts} />;
  if (phase === 'withdrawn') return why && <Note>{why}</Note>;
  if (phase === 'rejected') {
    return (
      <Note tone="bad">
        <strong>{t('Rejected by {{user}}:', { user: endedBy || t('another user') })}</strong>{' '}
        {closingComment(proposal)?.text}
      </Note>
    );
  }
  const when = schedule && {
    time: formatSchedule(schedule.atMs, i18n.language),
    user: schedule.user || t('another user'),
  };
  return (
    <>
      {isOutdated && proposal.rules && <OtherRules id={proposal.id} {...proposal.rules} />}
      {isOutdated && !proposal.rules && (
        <Note tone="warn">
          {t('A newer version was published in the meantime. Propose the change again based on that version.')}{' '}
          {when && t('It will not be published on schedule unless this is fixed.')}
        </Note>
      )}
      {why && (
        <Note tone="bad">
          <strong>{t('It was not published on schedule:')}</strong> {why}
        </Note>
      )}
      {when && !isOutdated && (
        <Note>
          <strong>
            {isApproved ? t('Scheduled for {{time}}.', when) : t('Scheduled for {{time}}, if approved by then.', when)}
          </strong>{' '}
          {t('Scheduled by {{user}}.', when)}
        </Note>
      )}
      {/* An outdated proposal must be revised before any warning matters. */}
      {!isOutdated &&
        warnings.map(one => (
          <Note key={one} tone="warn">
            {sentence(localizeMessage(one))}
          </Note>
        ))}
    </>
  );
}

/** The rules have changed since they were proposed, perhaps to the proposed ones. */
function OtherRules({ id, namespaceId, rules }: { id: number } & NonNullable<Proposal['rules']>) {
  const { t } = useTranslation();
  const { data, isPending } = useQuery({ queryKey: ['rules since', id], queryFn: readSettings, gcTime: 0 });
  if (isPending) return null;
  const present = settingsIn(data, namespaceId).rules;
  if (data && areSameRules(present, rules))
    return <Note>{t('The rules already match this proposal. You can close it.')}</Note>;
  return (
    <div className="note warn" role="status">
      <p>{t('The rules changed in the meantime. Propose the change again on the namespace page.')}</p>
      <Link className="button" to={namespacePath(namespaceId)}>
        {t('Open namespace')}
      </Link>
    </div>
  );
}

/** The id of the release that a proposal has become, which the history has; `null` if it has none. */
async function releaseOf({ configs: [first], endedMs }: Proposal): Promise<number | null> {
  const { pageItems } = await get('v3/console/cs/history/list', {
    ...nameOf(first!),
    pageNo: 1,
    pageSize: ROWS_MAX,
    withMd5: true,
  });
  return pageItems.find(row => row.modifyTime === endedMs)?.release ?? null;
}

/** As after any release: how many clients are updated, and Undo. */
function Published({ proposal, texts }: { proposal: Proposal; texts: ProposedText[] | undefined }) {
  const { t, i18n } = useTranslation();
  const { id, configs, endedBy, endedMs, canPublish, rotation } = proposal;
  const rights = useRights();
  const [first] = configs;
  const entry = first && entryOf(first);
  // A proposal that ended under version 0.3 has no contents.
  const isLive = (at: number): boolean => texts?.[at]?.liveMd5 === configs[at]!.newMd5;
  const stands = !entry && configs.some((_, at) => isLive(at));
  const targets = configs.filter((one, at) => isLive(at) && one.newMd5 !== '');
  const { data } = useQuery({
    queryKey: ['release of', id],
    queryFn: () => releaseOf(proposal),
    enabled: !rotation && stands && canPublish && proposal.phase === 'published',
  });
  const release = rotation
    ? rights.one('w', 'secret', rotation.namespaceId, 'DEFAULT_GROUP', rotation.name) && rotation.release
    : stands && data;
  const facts = { user: endedBy || t('another user'), time: formatTime(endedMs, i18n.language) };
  const ordinary = useWasPublishedOnSchedule(proposal)
    ? t('Published automatically, {{time}}, as scheduled by {{user}}.', facts)
    : t('Published by {{user}}, {{time}}.', facts);
  return (
    <div className="note good" role="status">
      <p>
        <strong>
          {isEmergencyPublished(proposal) ? t('Published in an emergency by {{user}}, {{time}}.', facts) : ordinary}
        </strong>{' '}
        {stands && <DeliveryProgress targets={targets} />}
        {!entry && !rotation && !stands && Boolean(texts?.length) && t('A newer version has replaced it.')}
      </p>
      {release ? (
        <UndoButton completed={{ release }} needsConfirmation />
      ) : (
        first && (
          <Link
            className="button"
            to={entry ? aiVersionsPath(entry.kind, entry.namespaceId, entry.name) : `${configPath(first)}/history`}
          >
            {entry ? t('Versions') : t('History')}
          </Link>
        )
      )}
    </div>
  );
}
