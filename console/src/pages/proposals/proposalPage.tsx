// The proposal page: diffs, affected clients, comments and actions.

import { useQuery, useQueryClient } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import { get } from '../../api/requests';
import { aiPath } from '../../lib/ai/entries';
import { configPath } from '../../lib/navigation/paths';
import {
  PROPOSALS,
  type Proposal,
  type Proposed,
  type ProposedText,
  isEmergencyPublished,
  successorOf,
} from '../../lib/proposals/proposalStatus';
import { isRevisable } from '../../lib/proposals/rebaseProposal';
import { markRead, useProposals } from '../../lib/proposals/pendingProposals';
import { useRefresh, useSession } from '../../session';
import { Empty, Loaded } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { PageHeader } from '../../ui/pageHeader';
import { ProposalState, useTitleOf } from '../../ui/proposalLabels';
import { SHOWN_MAX } from '../../ui/release/preview';
import { Change, Named, Title, entryOf } from './configChange';
import { EmergencyPublish } from './emergencyPublish';
import { Notes } from './notices';
import { Revise } from './revise';
import { Rules } from './approvalRulesChange';
import { SidePanel } from './sidePanel';
import { ListLink } from '../../ui/listLink';

const find = async (id: string): Promise<Proposal | null> =>
  (/^\d+$/.test(id) && (await get(PROPOSALS, { id })).find(one => String(one.id) === id)) || null;

export function ProposalPage() {
  const { t } = useTranslation();
  const { id = '' } = useParams();
  const refresh = useRefresh();
  // Do not cache: a stale copy would immediately be reported as updated.
  const query = useQuery({ queryKey: ['proposals', id], queryFn: () => find(id), refetchInterval: 10_000, gcTime: 0 });
  const [readings, setReadings] = useState(0);
  const readAgain = (): Promise<void> => refresh().then(() => setReadings(before => before + 1));
  if (query.data) return <One key={`${id}/${readings}`} proposal={query.data} onReadAgain={readAgain} />;
  return (
    <>
      <PageHeader
        title={t('Proposal {{number}}', { number: id })}
        path={<ListLink to="/proposals">{t('Proposals')}</ListLink>}
      />
      <Loaded query={query}>
        {() => (
          <Empty
            title={t('Proposal not found')}
            about={t('It was closed long ago, or you do not have access to its configs.')}
          />
        )}
      </Loaded>
    </>
  );
}

/**
 * The contents of one revision; `null` if there is a newer one. The server answers with the newest contents, so the revision is
 * checked afterwards.
 */
function useTexts({ id, phase, isOutdated, configs }: Proposal, revision: number, enabled: boolean) {
  const client = useQueryClient();
  const queryFn = async (): Promise<ProposedText[] | null> => {
    const texts = await get(`${PROPOSALS}/texts`, { id });
    const now = await find(String(id));
    // The server never marks a closed proposal as outdated, but proposing it again also requires a rebase.
    if (now?.revision === revision)
      return phase === 'open'
        ? texts
        : texts.map((one, at) => ({ ...one, isOutdated: one.liveMd5 !== configs[at]!.oldMd5 }));
    client.setQueryData(['proposals', String(id)], now);
    return null;
  };
  return useQuery({ queryKey: ['proposal', id, revision, phase, isOutdated, configs], queryFn, enabled, gcTime: 0 });
}

/** Keeps the revision that it was opened with. `onReadAgain` reopens it. */
function One({ proposal, onReadAgain }: { proposal: Proposal; onReadAgain: () => Promise<void> }) {
  const { t } = useTranslation();
  const { user } = useSession();
  const titleOf = useTitleOf();
  const [revised, setRevised] = useState<{ proposal: Proposal; texts: ProposedText[] } | null>(null);
  const { id, revision, rules, phase, configs, author } = proposal;
  const isOpen = phase === 'open';
  const [seen] = useState(revision);
  const isChanged = isOpen && revision !== seen;
  const query = useTexts(proposal, revision, !rules && !isChanged);
  const texts = (!isChanged && query.data) || undefined;
  const isPublished = phase === 'published' || isEmergencyPublished(proposal);
  const isOwnRejection = phase === 'rejected' && !isPublished && author === user;
  useEffect(() => {
    if (isOwnRejection) markRead(user, id);
  }, [isOwnRejection, user, id]);
  const lacksApprovals = isOpen && proposal.canPublish && !proposal.isApproved && !proposal.isOutdated;
  const all = useProposals();
  const isOfAi = configs.some(entryOf);
  // An open proposal of configs is proposed again under its own number.
  const successor =
    !isPublished && (!isOpen || (isOfAi && proposal.isOutdated)) ? successorOf(proposal, all.data ?? []) : undefined;
  const namespaceName = useNamespaceName();
  const isReplaceable = !isPublished && !successor && !all.isLoading && !proposal.rotation;
  // An AI entry is changed on its own page.
  const canRevise = isReplaceable && texts?.length === configs.length && !isOfAi && isRevisable(proposal);
  return (
    <>
      <PageHeader
        title={titleOf(proposal)}
        path={<ListLink to="/proposals">{t('Proposals')}</ListLink>}
        about={
          <>
            <ProposalState proposal={proposal} />{' '}
            {t('Proposal {{number}} by {{user}}', { number: id, user: author || t('another user') })}
          </>
        }
      >
        {rules && lacksApprovals && !isChanged && <EmergencyPublish proposal={proposal} />}
        {canRevise && lacksApprovals && <EmergencyPublish proposal={proposal} texts={texts} />}
        {canRevise && (
          <button
            type="button"
            className={isOwnRejection || (isOpen && proposal.isOutdated) ? 'button main' : 'button'}
            onClick={() => setRevised({ proposal, texts })}
          >
            {proposal.isOutdated || !isOpen ? t('Propose again…') : t('Edit…')}
          </button>
        )}
        {(proposal.isOutdated || !isOpen) && isReplaceable && !canRevise && !query.isLoading && configs[0] && (
          <Again name={configs[0]} />
        )}
        {successor && (
          <Link className="button" to={`/proposals/${successor.id}`}>
            {t('Superseded by proposal {{number}}', { number: successor.id })}
          </Link>
        )}
      </PageHeader>
      <Notes proposal={proposal} texts={texts} />
      {proposal.rotation && (
        <p className="pad second">
          {t(
            'Releases version {{version}} of the secret {{name}} to all configs in {{place}} that use it. Their content does not change.',
            { ...proposal.rotation, place: namespaceName(proposal.rotation.namespaceId) },
          )}{' '}
          {proposal.isOutdated && t('Withdraw this proposal, and set the secret again if needed.')}
        </p>
      )}
      <div className="split">
        <div className="fill">
          {isChanged ? (
            <div className="note warn" role="alert">
              <p>{t('The proposal was updated after you opened it.')}</p>
              <button type="button" className="button" onClick={() => void onReadAgain()}>
                {t('Show new revision')}
              </button>
            </div>
          ) : rules ? (
            <Rules proposal={proposal} />
          ) : proposal.rotation && proposal.phase !== 'open' ? (
            <ul className="names">
              {configs.map((name, at) => (
                <li key={at}>
                  <Named name={name} isLink />
                </li>
              ))}
            </ul>
          ) : (
            <Loaded
              query={query}
              empty={found => found?.length === 0 && !proposal.rotation && <Forgotten proposal={proposal} />}
            >
              {found =>
                found
                  ?.slice(0, configs.length)
                  .map((one, at) => (
                    <Change key={at} proposal={proposal} name={configs[at]!} text={one} isShown={at < SHOWN_MAX} />
                  ))
              }
            </Loaded>
          )}
        </div>
        <SidePanel
          proposal={proposal}
          seen={seen}
          isShown={!isChanged && (rules !== null || texts !== undefined)}
          buildsOnEarlier={texts?.some(one => one.earlier) ?? false}
          hasSyntaxError={texts?.some(one => one.syntaxError) ?? false}
          onReadAgain={onReadAgain}
        />
      </div>
      {revised && <Revise {...revised} onRevised={onReadAgain} onClose={() => setRevised(null)} />}
    </>
  );
}

/** Links to the page where the change can be proposed again. */
function Again({ name }: { name: Proposed }) {
  const { t } = useTranslation();
  const entry = entryOf(name);
  return (
    <Link className="button" to={entry ? aiPath(entry.kind, entry.namespaceId, entry.name) : configPath(name)}>
      {t('Open {{name}} to propose again', { name: entry?.name ?? name.dataId })}
    </Link>
  );
}

function Forgotten({ proposal }: { proposal: Proposal }) {
  const { t } = useTranslation();
  return (
    <>
      {proposal.configs.map((one, at) => (
        <div key={at} className="section">
          <Title name={one} />
        </div>
      ))}
      <p className="pad second">{t('The content of this proposal is no longer stored.')}</p>
    </>
  );
}
