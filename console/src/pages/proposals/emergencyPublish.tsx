// A proposal that cannot wait for its approvals: its contents or rules are published in an emergency, and it is closed.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, put } from '../../api/requests';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import {
  EMERGENCY,
  EMERGENCY_RULES,
  PROPOSALS,
  type Proposal,
  type ProposedText,
} from '../../lib/proposals/proposalStatus';
import { nameOf, fetchConfigRights } from '../../lib/configs/publishedVersions';
import { type Change, revise, sendChanges } from '../../lib/configs/releases';
import { changesOf } from '../../lib/proposals/rebaseProposal';
import { ANY_ROLE, APPROVALS, roleOf } from '../../lib/namespaces/approvalRules';
import { useSession } from '../../session';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Release } from '../../ui/release';
import { canSkipApprovalIn } from '../namespaces/approvalRulesSummary';
import { Rules } from './approvalRulesChange';

interface Props {
  proposal: Proposal;
  /** From the displayed revision. */
  texts: ProposedText[];
  onReadAgain: () => Promise<void>;
}

function close(id: number, isOwn: boolean, text: string): Promise<unknown> {
  if (!isOwn) return put(PROPOSALS, { id, action: 'reject', text });
  return put(PROPOSALS, { id, action: 'comment', text }).finally(() => put(PROPOSALS, { id, action: 'withdraw' }));
}

export function EmergencyPublish({
  proposal: { id, revision, configs, author, reason, needed },
  texts,
  onReadAgain,
}: Props) {
  const { t } = useTranslation();
  const { user } = useSession();
  const [changes, setChanges] = useState<Change[] | null>(null);
  const name = nameOf(configs[0]!);
  const { data: rights } = useQuery({ queryKey: ['rights', name], queryFn: () => fetchConfigRights(name) });
  if (!rights?.emergency) return null;
  return (
    <>
      <button
        type="button"
        className="button danger"
        onClick={() =>
          setChanges(
            changesOf(
              configs,
              texts,
              texts.map(one => normalizeLineEndings(one.content ?? '')),
            ),
          )
        }
      >
        {t('Emergency publish…')}
      </button>
      {changes && (
        <Release
          title={t('Publish without approval?')}
          action={t('Publish now')}
          changes={changes}
          send={route => (route.propose ? revise(id, revision, changes, route) : sendChanges(changes, route))}
          allowed={{ ...rights, approvals: needed }}
          begin={{ choice: 'emergency' }}
          reason={reason}
          done={t('Its changes were published in an emergency.')}
          onDone={({ isProposed }) => (isProposed ? onReadAgain() : close(id, author === user, EMERGENCY))}
          onConflict={onReadAgain}
          onClose={() => setChanges(null)}
        >
          <p className="second">{t('The proposal will be closed.')}</p>
        </Release>
      )}
    </>
  );
}

export function EmergencyRules({ proposal, onReadAgain }: Omit<Props, 'texts'>) {
  const { t } = useTranslation();
  const { user } = useSession();
  const [isAsked, setIsAsked] = useState(false);
  const [why, setWhy] = useState('');
  const { id, revision, author } = proposal;
  const { namespaceId, rules } = proposal.rules!;
  const { data: canSkipApproval } = useQuery({
    queryKey: ['may hurry', namespaceId],
    queryFn: () => canSkipApprovalIn(namespaceId),
  });
  const lower = async (): Promise<void> => {
    const now = (await get(PROPOSALS, { id })).find(one => one.id === id);
    // Do not overwrite rules that were changed concurrently. The page reports the conflict.
    if (now?.phase === 'open' && now.revision === revision && !now.isOutdated) {
      const named = rules.map(rule => ({ ...rule, approverRole: roleOf(rule) || ANY_ROLE }));
      await put(APPROVALS, { namespaceId, rules: JSON.stringify(named), emergencyReason: why.trim() });
      await close(id, author === user, EMERGENCY_RULES);
    }
    await onReadAgain();
  };
  if (!canSkipApproval) return null;
  return (
    <>
      <button type="button" className="button danger" onClick={() => setIsAsked(true)}>
        {t('Emergency publish…')}
      </button>
      {isAsked && (
        <FormDialog
          title={t('Publish without approval?')}
          action={t('Publish now')}
          danger
          wide
          onDo={lower}
          onClose={() => setIsAsked(false)}
        >
          <Rules proposal={proposal} />
          <p className="second">{t('The proposal will be closed.')}</p>
          <Field
            name={t('Reason for skipping approval')}
            help={t('Shown in the history and the audit log, and sent to webhooks.')}
          >
            <input
              maxLength={300}
              required
              pattern=".*\S.*"
              autoFocus
              value={why}
              onChange={event => setWhy(event.target.value)}
            />
          </Field>
        </FormDialog>
      )}
    </>
  );
}
