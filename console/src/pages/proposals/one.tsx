// One proposal: the differences, who would get them, what others say, and the next step.

import { useQuery, useQueryClient } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import { get, put } from '../../api';
import { text } from '../../lib/form';
import { revealed, withReturnsMarked } from '../../lib/hidden';
import { part } from '../../lib/part';
import { PROPOSALS, type Proposal, type Proposed, type ProposedText, canApprove } from '../../lib/proposals';
import { useRefresh, useSession } from '../../session';
import { Empty, Loaded } from '../../ui/loaded';
import { NamespaceName } from '../../ui/namespace';
import { Field, FormDialog, Head, Time } from '../../ui/parts';
import type { Readers } from '../config/readers';
import { configPath } from '../configs';
import { useProposals, useStateOf, useTitleOf } from '../proposals';
import { Attributes, Rules } from './effects';
import { Revise } from './revise';
import { TimeField, timeOf } from './time';

const Difference = part(() => import('../../ui/editor'), 'Difference');

/** Differences that are shown without a click. */
const SHOWN_MAX = 5;

type Action = 'approve' | 'reject' | 'withdraw' | 'schedule' | 'publish';

export function ProposalPage() {
  const { t } = useTranslation();
  const { id = '' } = useParams();
  const query = useProposals();
  const [readings, setReadings] = useState(0);
  const found = query.data?.find(one => String(one.id) === id);
  if (found) return <One key={`${id}/${readings}`} proposal={found} onReadAgain={() => setReadings(before => before + 1)} />;
  return (
    <>
      <Head title={t('Proposal {{number}}', { number: id })} path={<Link to="/proposals">{t('Proposals')}</Link>} />
      <Loaded query={query}>{() => <Empty title={t('There is no such proposal')} about={t('It has ended long ago, or you may not read its configs.')} />}</Loaded>
    </>
  );
}

/** The texts of one revision. The server answers with the newest ones, so the revision is checked afterwards. */
function useTexts(id: number, revision: number, enabled: boolean) {
  const { t } = useTranslation();
  const client = useQueryClient();
  const queryFn = async (): Promise<ProposedText[]> => {
    const texts = await get<ProposedText[]>(`${PROPOSALS}/texts`, { id });
    const now = await get<Proposal[]>(PROPOSALS, { id });
    if (now.some(one => one.id === id && one.revision === revision)) return texts;
    void client.invalidateQueries({ queryKey: ['proposals'] });
    throw new Error(t('The proposal was changed after you opened it.'));
  };
  return useQuery({ queryKey: ['proposal', id, revision], queryFn, enabled });
}

/** Stays with the revision that it was opened with. `onReadAgain` opens it anew. */
function One({ proposal, onReadAgain }: { proposal: Proposal; onReadAgain: () => void }) {
  const { t } = useTranslation();
  const [stateOf, titleOf] = [useStateOf(), useTitleOf()];
  const [revised, setRevised] = useState<{ proposal: Proposal; texts: ProposedText[] } | null>(null);
  const { id, revision, schedule, rules } = proposal;
  const isOpen = proposal.phase === 'open';
  const [seen] = useState(revision);
  const isChanged = isOpen && revision !== seen;
  const query = useTexts(id, seen, isOpen && !rules && !isChanged);
  return (
    <>
      <Head
        title={titleOf(proposal)}
        path={<Link to="/proposals">{t('Proposals')}</Link>}
        about={
          <>
            {proposal.author || '–'}, <Time ms={proposal.openedMs} />: {stateOf(proposal)}
            {proposal.endedBy && ` (${proposal.endedBy})`}
          </>
        }
      >
        {isOpen && !rules && !isChanged && query.data && (
          <button type="button" className="button" onClick={() => setRevised({ proposal, texts: query.data })}>
            {proposal.isOutdated ? t('Propose again…') : t('Edit…')}
          </button>
        )}
      </Head>
      {isOpen && proposal.isOutdated && (
        <div className="note warn" role="status">
          <p>{t('Somebody has published meanwhile. Propose the change again on the present text.')}</p>
        </div>
      )}
      {proposal.error && (
        <div className="note bad" role="status">
          <p>
            <strong>{t('It was not published at its time:')}</strong> {proposal.error}
          </p>
        </div>
      )}
      {schedule && (
        <div className="note" role="status">
          <p>
            {t('Published by itself at the time that {{user}} has set:', { user: schedule.user || '–' })} <Time ms={schedule.atMs} />
          </p>
        </div>
      )}
      <div className="split">
        <div className="fill">
          {isChanged ? (
            <Changed onReadAgain={onReadAgain} />
          ) : rules ? (
            <Rules proposal={proposal} />
          ) : isOpen ? (
            <Loaded query={query}>
              {texts => texts.map((one, at) => <Change key={at} name={proposal.configs[at]!} text={one} isShown={at < SHOWN_MAX} />)}
            </Loaded>
          ) : (
            proposal.configs.map((one, at) => (
              <div key={at} className="section">
                <ConfigTitle name={one} />
              </div>
            ))
          )}
        </div>
        <Side proposal={proposal} seen={seen} isShown={!isChanged && (rules !== null || query.data !== undefined)} onRevised={onReadAgain} />
      </div>
      {revised && <Revise {...revised} onRevised={onReadAgain} onClose={() => setRevised(null)} />}
    </>
  );
}

function Changed({ onReadAgain }: { onReadAgain: () => void }) {
  const { t } = useTranslation();
  return (
    <div className="note warn" role="alert">
      <p>{t('The proposal was changed after you opened it.')}</p>
      <button type="button" className="button" onClick={onReadAgain}>
        {t('Show the new revision')}
      </button>
    </div>
  );
}

function ConfigTitle({ name }: { name: Proposed }) {
  return (
    <h2>
      <Link to={configPath(name)}>{revealed(name.dataId)}</Link>{' '}
      <span className="second">
        <NamespaceName id={name.namespaceId} />, {revealed([name.groupName, name.grayName].filter(Boolean).join(', '))}
      </span>
    </h2>
  );
}

function Change({ name, text: proposed, isShown }: { name: Proposed; text: ProposedText; isShown: boolean }) {
  const { t } = useTranslation();
  const { content, live, base, type, isOutdated } = proposed;
  const [shows, setShows] = useState(isShown);
  // What others have published since is not a part of the change.
  const before = isOutdated ? (base ?? live) : live;
  return (
    <section>
      <div className="section">
        <ConfigTitle name={name} />
        {shows && <Reached name={name} />}
      </div>
      <Attributes text={proposed} isVariant={name.grayName !== ''} />
      {content === null ? (
        <p className="pad bad">{t('This config would be deleted.')}</p>
      ) : !shows ? (
        <p className="pad">
          <button type="button" className="button" onClick={() => setShows(true)}>
            {t('Show the difference')}
          </button>
        </p>
      ) : (
        <Suspense fallback={<div className="editor" />}>
          <Difference before={withReturnsMarked(before ?? '')} after={withReturnsMarked(content)} type={type ?? 'text'} labels={[isOutdated ? t('Made from') : t('Published'), t('Proposed')]} />
        </Suspense>
      )}
    </section>
  );
}

/** How many clients would get the text at once. */
function Reached({ name: { namespaceId, groupName, dataId } }: { name: Proposed }) {
  const { t } = useTranslation();
  const name = { namespaceId, groupName, dataId };
  const { data } = useQuery({ queryKey: ['readers', name], queryFn: () => get<Readers>('v3/console/rnacos/configs/listeners', name) });
  if (!data) return null;
  return (
    <p>
      <Link to={`${configPath(name)}/readers`}>{t('{{count}} clients listen to it', { count: data.listening })}</Link>
    </p>
  );
}

interface Reading {
  proposal: Proposal;
  /** The revision that the page was opened with. Each decision is about this one. */
  seen: number;
  /** The user has made a new revision. */
  onRevised: () => void;
}

/** Beside the differences: who has approved, what others say, and the buttons. */
function Side({ proposal, seen, isShown, onRevised }: Reading & { isShown: boolean }) {
  const { t } = useTranslation();
  const { user } = useSession();
  const [asked, setAsked] = useState<Action | null>(null);
  const { approvals, given, needed, isApproved, isOutdated, canPublish, author } = proposal;
  const isOpen = proposal.phase === 'open';
  const names: Record<Action, string> = {
    approve: t('Approve'),
    reject: t('Reject…'),
    withdraw: t('Withdraw…'),
    schedule: proposal.schedule ? t('Change the time…') : t('Publish at…'),
    publish: t('Publish…'),
  };
  const isPossible: Record<Action, boolean> = {
    approve: canApprove(proposal, user) && needed > 0,
    publish: canPublish,
    schedule: canPublish,
    reject: canPublish && author !== user,
    withdraw: author === user,
  };
  const isMain = (action: Action): boolean => (action === 'publish' ? isApproved : action === 'approve' && !isApproved);
  const isBarred = (action: Action): boolean => (!isShown && action !== 'reject' && action !== 'withdraw') || (action === 'publish' && (!isApproved || isOutdated));
  const actions = (Object.keys(isPossible) as Action[]).filter(action => isOpen && isPossible[action]);
  return (
    <div className="aside">
      {needed > 0 && (
        <section className="stack">
          <h2>{isOpen ? t('{{given}} of {{needed}} approvals', { given, needed }) : t('Approved by')}</h2>
          {approvals.length > 0 && <p>{approvals.join(', ')}</p>}
          {isOpen && user !== null && proposal.editors.includes(user) && !isApproved && <p className="help">{t('Somebody else must approve what you have written.')}</p>}
        </section>
      )}
      {actions.length > 0 && (
        <section className="stack">
          {actions.map(action => (
            <button key={action} type="button" className={`button wide ${isMain(action) ? 'main' : ''}`} disabled={isBarred(action)} onClick={() => setAsked(action)}>
              {names[action]}
            </button>
          ))}
        </section>
      )}
      <Comments proposal={proposal} />
      {asked && <Ask proposal={proposal} seen={seen} onRevised={onRevised} action={asked} title={names[asked].replace('…', '')} onClose={() => setAsked(null)} />}
    </div>
  );
}

function Comments({ proposal: { id, comments } }: { proposal: Proposal }) {
  const { t } = useTranslation();
  const [asks, setAsks] = useState(false);
  const refresh = useRefresh();
  return (
    <section className="stack">
      <h2>{t('Comments')}</h2>
      {comments.map((comment, at) => (
        <p key={at} className="lines">
          <strong>{comment.user || '–'}</strong>{' '}
          <span className="second">
            <Time ms={comment.atMs} />
          </span>
          {`\n${comment.text}`}
        </p>
      ))}
      <button type="button" className="button wide" onClick={() => setAsks(true)}>
        {t('Comment…')}
      </button>
      {asks && (
        <FormDialog
          title={t('Comment')}
          action={t('Send')}
          onClose={() => setAsks(false)}
          onDo={async form => {
            await put(PROPOSALS, { id, action: 'comment', text: text(form, 'text') });
            await refresh();
          }}
        >
          <Field name={t('Comment')}>
            <textarea name="text" rows={4} maxLength={1_000} required autoFocus />
          </Field>
        </FormDialog>
      )}
    </section>
  );
}

function Ask({ proposal, seen, onRevised, action, title, onClose }: Reading & { action: Action; title: string; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const { id, configs, schedule } = proposal;
  return (
    <FormDialog
      title={title}
      action={title}
      danger={action === 'reject'}
      onClose={onClose}
      onDo={async form => {
        await put(PROPOSALS, { id, revision: seen, action, text: text(form, 'text') || undefined, atMs: timeOf(form) });
        await refresh();
        if (action === 'schedule') onRevised();
      }}
    >
      {action === 'approve' && <p className="second">{t('You approve exactly these texts. Whoever changes them needs new approvals.')}</p>}
      {action === 'withdraw' && <p className="second">{t('Nothing is published. The proposal stays in the list.')}</p>}
      {action === 'publish' && <p className="second">{configs.length > 1 ? t('All {{count}} changes are published together, or none.', { count: configs.length }) : t('The change is published.')}</p>}
      {action === 'reject' && (
        <Field name={t('Reason')}>
          <textarea name="text" rows={3} maxLength={1_000} required autoFocus />
        </Field>
      )}
      {action === 'schedule' && (
        <>
          <TimeField atMs={schedule?.atMs} />
          {proposal.approvals.length > 0 && <p className="warn">{t('The present approvals end: others must approve the time, too.')}</p>}
        </>
      )}
    </FormDialog>
  );
}
