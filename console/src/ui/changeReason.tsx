// The reason for a change, and its facts. A fact is a tag and comes only from a field, so typed text cannot pass for one.

import { useTranslation } from 'react-i18next';
import { type ApprovalFacts, reasonInWords } from '../lib/audit/changeReasons';
import { joinList } from '../lib/common/punctuation';

/** Marks a change that bypassed an approval rule. */
export function EmergencyMark({ change }: { change: ApprovalFacts }) {
  const { t } = useTranslation();
  return change.isEmergency && <span className="tag emergency">{t('Emergency')}</span>;
}

/** Who proposed and who approved a change. */
export function ApprovalMarks({ change: { proposedBy = [], approvedBy = [] } }: { change: ApprovalFacts }) {
  const { t } = useTranslation();
  const marks = [
    proposedBy.length > 0 && t('proposed by {{names}}', { names: joinList(proposedBy) }),
    approvedBy.length > 0 && t('approved by {{names}}', { names: joinList(approvedBy) }),
  ];
  return marks
    .filter(mark => mark !== false)
    .map(mark => (
      <span key={mark} className="tag approval">
        {mark}
      </span>
    ));
}

/** The facts of a change, followed by its reason. `message` is the text of its row. */
export function ChangeReason({ change, message }: { change: ApprovalFacts; message?: string | null }) {
  return (
    <>
      <EmergencyMark change={change} />
      <ApprovalMarks change={change} /> {reasonInWords(change.plainReason ?? message)}
    </>
  );
}
