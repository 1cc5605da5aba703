// The side panel of a proposal: available actions and timeline.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { put } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';
import { formText } from '../../lib/common/formValues';
import { formatSchedule, sentence } from '../../lib/common/numberAndTimeFormat';
import { partsOf } from '../../lib/common/dateInput';
import {
  PROPOSALS,
  type Proposal,
  canApprove,
  isEmergencyPublished,
  closingComment,
} from '../../lib/proposals/proposalStatus';
import { useRefresh, useSession } from '../../session';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Time } from '../../ui/timestamp';
import { NamespaceName } from '../../ui/namespaceLabels';
import { TimeField, atMsOf } from '../../ui/release/scheduleField';
import { ProposalApprovers } from './approvers';
import { Named } from './configChange';
import { useWasPublishedOnSchedule } from './publishedOnSchedule';

const ACTIONS = ['approve', 'publish', 'schedule', 'reject', 'withdraw'] as const;

type Action = (typeof ACTIONS)[number];

interface Reading {
  proposal: Proposal;
  /** The revision that the page was opened with. Each decision is about this one. */
  seen: number;
  /** Whether content has a syntax error. */
  hasSyntaxError: boolean;
  /** Whether a diff is against an earlier scheduled proposal. */
  buildsOnEarlier: boolean;
  /** Opens the newest revision. */
  onReadAgain: () => Promise<void>;
}

function isPossible(action: Action, proposal: Proposal, user: string | null): boolean {
  const { phase, canPublish, isApproved, isOutdated, needed, author } = proposal;
  const possible: Record<Action, boolean> = {
    approve: canApprove(proposal, user) && needed > 0 && !isOutdated,
    publish: canPublish && isApproved && !isOutdated,
    schedule: canPublish && !isOutdated,
    reject: canPublish && author !== user,
    withdraw: author === user,
  };
  return phase === 'open' && possible[action];
}

/** `isShown`: the contents of that revision are on the page. */
export function SidePanel({ isShown, ...reading }: Reading & { isShown: boolean }) {
  const { t } = useTranslation();
  const { user } = useSession();
  const [openAction, setOpenAction] = useState<Action | null>(null);
  const { proposal } = reading;
  const { given, needed, isApproved, schedule } = proposal;
  const names: Record<Action, string> = {
    approve: t('Approve'),
    publish: schedule ? t('Publish now instead…') : t('Publish…'),
    schedule: schedule ? t('Reschedule…') : t('Schedule…'),
    reject: t('Reject…'),
    withdraw: t('Withdraw…'),
  };
  const isMain = (action: Action): boolean => (action === 'publish' ? !schedule : action === 'approve' && !isApproved);
  const actions = ACTIONS.filter(action => isPossible(action, proposal, user));
  return (
    <div className="aside">
      {proposal.phase === 'open' && (needed > 0 || actions.length > 0) && (
        <section className="stack">
          {needed > 0 && (
            <h2>{isApproved ? t('Approved') : t('{{given}} of {{needed}} approvals', { given, needed })}</h2>
          )}
          {user !== null && proposal.editors.includes(user) && !isApproved && (
            <p className="help">{t('You cannot approve your own changes.')}</p>
          )}
          {needed > 0 && !isApproved && !proposal.isOutdated && !actions.includes('approve') && (
            <ProposalApprovers proposal={proposal} />
          )}
          {actions.map(action => (
            <button
              key={action}
              type="button"
              className={`button wide ${isMain(action) ? 'main' : ''}`}
              disabled={!isShown && action !== 'reject' && action !== 'withdraw'}
              onClick={() => setOpenAction(action)}
            >
              {names[action]}
            </button>
          ))}
        </section>
      )}
      <Events proposal={proposal} />
      {openAction && (
        <ActionDialog
          {...reading}
          action={openAction}
          title={names[openAction].replace('…', '')}
          onClose={() => setOpenAction(null)}
        />
      )}
    </div>
  );
}

function ActionDialog({
  proposal,
  seen,
  hasSyntaxError,
  buildsOnEarlier,
  onReadAgain,
  action,
  title,
  onClose,
}: Reading & { action: Action; title: string; onClose: () => void }) {
  const { t, i18n } = useTranslation();
  const { user } = useSession();
  const refresh = useRefresh();
  const { id, configs, schedule, given, needed } = proposal;
  const [when, setWhen] = useState(() => partsOf(schedule?.atMs));
  const [publishes, setPublishes] = useState(false);
  const [isBusy, setIsBusy] = useState(false);
  const isChanged = proposal.revision !== seen && action !== 'withdraw';
  if (!isBusy && (isChanged || !isPossible(action, proposal, user))) {
    return (
      <FormDialog
        key="over"
        title={title}
        action={isChanged ? t('Show new revision') : t('Show proposal')}
        onClose={onClose}
        onDo={onReadAgain}
      >
        <p role="alert">
          {isChanged
            ? t('The proposal was updated after you opened it.')
            : t('The status of the proposal has changed.')}
        </p>
      </FormDialog>
    );
  }
  const decide = async (form: FormData): Promise<void> => {
    const atMs = action === 'schedule' ? atMsOf(when) : undefined;
    setIsBusy(true);
    try {
      await put(PROPOSALS, { id, revision: seen, action, text: formText(form, 'text') || undefined, atMs });
      if (publishes) await put(PROPOSALS, { id, revision: seen, action: 'publish' });
    } catch (error) {
      await refresh();
      setIsBusy(false);
      throw error;
    }
    await (action === 'schedule' ? onReadAgain() : refresh());
  };
  const time = schedule && formatSchedule(schedule.atMs, i18n.language);
  return (
    <FormDialog
      title={title}
      action={publishes ? t('Approve and publish') : title}
      danger={action === 'reject' || (hasSyntaxError && action !== 'withdraw')}
      onClose={onClose}
      onDo={decide}
    >
      {(action === 'publish' || action === 'approve') && <Concerned proposal={proposal} />}
      {(action === 'publish' || action === 'approve') &&
        proposal.warnings?.map(warning => (
          <p key={warning} className="warn">
            {sentence(localizeMessage(warning))}
          </p>
        ))}
      {buildsOnEarlier && action === 'publish' && (
        <p className="bad">
          {t('This also publishes the changes of the earlier scheduled proposal that it builds on.')}
        </p>
      )}
      {hasSyntaxError && action !== 'reject' && action !== 'withdraw' && (
        <p className="bad">
          {t('The content has a syntax error.')} {t('Applications may fail to parse it.')}
        </p>
      )}
      {action === 'approve' && (
        <>
          <p className="second">
            {t('Your approval applies to this revision only. Any edit resets it.')}{' '}
            {time && t('Scheduled for {{time}}.', { time })}
          </p>
          {!schedule && given + 1 >= needed && (
            <label className="pick">
              <input type="checkbox" checked={publishes} onChange={event => setPublishes(event.target.checked)} />
              {t('Also publish now')}
            </label>
          )}
        </>
      )}
      {action === 'withdraw' && (
        <p className="second">{t('Nothing will be published. The proposal stays in the list.')}</p>
      )}
      {action === 'publish' && (
        <p className="second">
          {configs.length > 1
            ? t('All {{count}} changes will be published atomically.', { count: configs.length })
            : t('The change is published immediately, and its listeners are notified.')}
        </p>
      )}
      {action === 'publish' && time && (
        <p className="warn">{t('It will be published now instead of on {{time}}.', { time })}</p>
      )}
      {action === 'reject' && (
        <Field name={t('Reason')}>
          <textarea name="text" rows={3} maxLength={1_000} required autoFocus />
        </Field>
      )}
      {action === 'schedule' && (
        <>
          <TimeField when={when} onChange={setWhen} />
          {proposal.approvals.length > 0 && (
            <p className="warn">{t('Existing approvals are reset, because the schedule also needs approval.')}</p>
          )}
        </>
      )}
    </FormDialog>
  );
}

/** Lists the configs or rules of a proposal, because the dialog covers the page that names them. */
function Concerned({ proposal: { configs, rules } }: { proposal: Proposal }) {
  const { t } = useTranslation();
  return (
    <ul className="proposal-concerned">
      {rules ? (
        <li>
          <strong>{t('Approval rules')}</strong>{' '}
          <span className="second">
            <NamespaceName id={rules.namespaceId} />
          </span>
        </li>
      ) : (
        configs.map((one, at) => (
          <li key={at}>
            <Named name={one} />
          </li>
        ))
      )}
    </ul>
  );
}

interface TimelineEntry {
  title: string;
  /** The server keeps no time for an approval. */
  atMs?: number;
  comment?: string;
}

function Events({ proposal }: { proposal: Proposal }) {
  const { t } = useTranslation();
  const [isCommenting, setIsCommenting] = useState(false);
  const refresh = useRefresh();
  const { id, revision, author, openedMs, revisedMs, comments, approvals, phase, endedBy, endedMs } = proposal;
  const by = (user: string) => ({ user: user || t('another user') });
  const isEmergency = isEmergencyPublished(proposal);
  const reason = phase === 'rejected' || (isEmergency && phase === 'withdrawn') ? closingComment(proposal) : undefined;
  const published = useWasPublishedOnSchedule(proposal)
    ? t('Published automatically on schedule')
    : t('{{user}} published it', by(endedBy));
  const ends = {
    published,
    rejected: t('{{user}} rejected it', by(endedBy)),
    withdrawn: endedBy ? t('{{user}} withdrew it', by(endedBy)) : t('Closed automatically'),
  };
  const timed = [
    ...comments
      .filter(one => one !== reason)
      .map(one => ({ title: t('{{user}} commented', by(one.user)), atMs: one.atMs, comment: one.text })),
    ...(revision !== id && revisedMs ? [{ title: t('Content or schedule updated'), atMs: revisedMs }] : []),
  ].sort((one, other) => one.atMs - other.atMs);
  const isAfterEnd = (one: { atMs: number }): boolean => phase !== 'open' && one.atMs > endedMs;
  const all: TimelineEntry[] = [
    { title: t('{{user}} proposed it', by(author)), atMs: openedMs },
    ...timed.filter(one => !isAfterEnd(one)),
    ...approvals.map(user => ({
      title: t('{{user}} approved it', by(user)),
      comment: proposal.lapsedApprovals?.includes(user)
        ? t(
            'This approval no longer counts, because the account is locked or deleted, or has lost its write permission or its approver role.',
          )
        : undefined,
    })),
    ...(phase === 'open'
      ? []
      : [
          isEmergency
            ? { title: t('{{user}} published it in an emergency', by(endedBy)), atMs: endedMs }
            : { title: ends[phase], atMs: endedMs, comment: reason?.text },
        ]),
    ...timed.filter(isAfterEnd),
  ];
  return (
    <section className="stack">
      <h2>{t('Timeline')}</h2>
      <ol className="proposal-events">
        {all.map(({ title, atMs, comment }, at) => (
          <li key={at}>
            <strong>{title}</strong> <span className="second">{atMs && <Time ms={atMs} />}</span>
            {comment && <p className="lines">{comment}</p>}
          </li>
        ))}
      </ol>
      <button type="button" className="button wide" onClick={() => setIsCommenting(true)}>
        {t('Add comment…')}
      </button>
      {isCommenting && (
        <FormDialog
          title={t('Comment')}
          action={t('Send')}
          onClose={() => setIsCommenting(false)}
          onDo={form => put(PROPOSALS, { id, action: 'comment', text: formText(form, 'text') }).then(refresh)}
        >
          <Field name={t('Comment')}>
            <textarea name="text" rows={4} maxLength={1_000} required autoFocus />
          </Field>
        </FormDialog>
      )}
    </section>
  );
}
