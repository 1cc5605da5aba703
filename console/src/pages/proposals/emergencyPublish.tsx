// A proposal that cannot wait for its approvals is published in an emergency.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { put, reasonOf } from '../../api/requests';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { PROPOSALS, type Proposal, type ProposedText, namespacesOf } from '../../lib/proposals/proposalStatus';
import { sendChanges } from '../../lib/configs/releases';
import { changesOf } from '../../lib/proposals/rebaseProposal';
import { APPROVALS } from '../../lib/namespaces/approvalRules';
import { useRefresh, useSession } from '../../session';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { WriteTarget } from '../../ui/namespaceLabels';
import { Preview } from '../../ui/release/preview';
import { canSkipApprovalIn } from '../namespaces/approvalRulesSummary';
import { Rules } from './approvalRulesChange';

interface Props {
  proposal: Proposal;
  /** From the displayed revision. A proposal of approval rules has none. */
  texts?: ProposedText[];
}

const proposedChanges = ({ proposal, texts = [] }: Props) =>
  changesOf(
    proposal.configs,
    texts,
    texts.map(text => normalizeLineEndings(text.content ?? '')),
  );

/** For feature level 9: makes the changes without the proposal, and closes it with a comment that the server knows. */
async function publishSeparately(props: Props, emergencyReason: string, isOwn: boolean): Promise<void> {
  const { id, rules, reason } = props.proposal;
  if (rules)
    await put(APPROVALS, { namespaceId: rules.namespaceId, rules: JSON.stringify(rules.rules), emergencyReason });
  else await sendChanges(proposedChanges(props), { reason, emergencyReason });

  const text = rules ? 'Its rules were set in an emergency.' : 'Its texts were published in an emergency.';
  if (isOwn)
    await put(PROPOSALS, { id, action: 'comment', text }).finally(() => put(PROPOSALS, { id, action: 'withdraw' }));
  else await put(PROPOSALS, { id, action: 'reject', text });
}

export function EmergencyPublish(props: Props) {
  const { proposal } = props;
  const { t } = useTranslation();
  const { user } = useSession();
  const refresh = useRefresh();
  const [isAsked, setIsAsked] = useState(false);
  const [why, setWhy] = useState('');
  const namespaces = namespacesOf(proposal);
  const { data: canSkipApproval } = useQuery({
    queryKey: ['may hurry', namespaces[0]],
    queryFn: () => canSkipApprovalIn(namespaces[0]!),
  });
  const publish = async (): Promise<void> => {
    const { id, revision, author } = proposal;
    const emergencyReason = why.trim();
    try {
      await put(PROPOSALS, { id, revision, action: 'publish', emergencyReason });
    } catch (error) {
      if (reasonOf(error) !== 'feature-level') throw error;
      await publishSeparately(props, emergencyReason, author === user);
    }
    await refresh();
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
          onDo={publish}
          onClose={() => setIsAsked(false)}
        >
          <WriteTarget ids={namespaces} />
          {proposal.rules ? <Rules proposal={proposal} /> : <Preview changes={proposedChanges(props)} />}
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
