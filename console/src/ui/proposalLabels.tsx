// A proposal wherever it is named: its title, and a label for its state.

import { useTranslation } from 'react-i18next';
import { type Proposal, isEmergencyPublished, namesOf } from '../lib/proposals/proposalStatus';
import { joinList } from '../lib/common/punctuation';
import { reasonInWords } from '../lib/audit/changeReasons';
import '../styles/release.css';

const NAMED_MAX = 3;

/** The title of a proposal: its reason, or else its targets. */
export function useTitleOf(): (one: Proposal) => string {
  const { t } = useTranslation();
  const named = (names: string[]): string =>
    names.length > NAMED_MAX
      ? `${joinList(names.slice(0, NAMED_MAX))} ${t('and {{count}} more', { count: names.length - NAMED_MAX })}`
      : joinList(names);
  return one => reasonInWords(one.reason) || (one.rules ? t('Approval rules') : named(namesOf(one)));
}

export function ProposalState({ proposal }: { proposal: Proposal }) {
  const { t } = useTranslation();
  const { phase, isOutdated, isApproved, error, given, needed, schedule } = proposal;
  const stateOf = (): [text: string, tone: string] => {
    if (isEmergencyPublished(proposal)) return [t('Published without approval'), 'is-good'];
    if (phase === 'published') return [t('Published'), 'is-good'];
    if (phase === 'rejected') return [t('Rejected'), 'is-bad'];
    if (phase === 'withdrawn') return [t('Withdrawn'), ''];
    if (isOutdated) return [t('Outdated'), 'is-bad'];
    if (!isApproved) return [t('{{given}} of {{needed}} approvals', { given, needed }), 'is-waiting'];
    if (schedule) return [t('Scheduled'), 'is-waiting'];
    return error ? [t('Schedule missed'), 'is-bad'] : [t('Ready to publish'), 'is-waiting'];
  };
  const [text, tone] = stateOf();
  return <span className={`tag phase ${tone}`}>{text}</span>;
}
