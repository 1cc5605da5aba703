// Reasons in the history and the audit log. The server adds English words to those of the author.

import i18next from 'i18next';

export interface Reason {
  /** The author's description. For an emergency publish, it begins with the reason for skipping approval. */
  words: string;
  isEmergency: boolean;
  proposedBy: string;
  approvedBy: string;
  /** Id of the release that was reverted. */
  undoes: string;
  syntax: { format: string; line: string; column: string } | null;
}

export function partsOfReason(message: string): Reason {
  let words = message;
  /** Cuts a pattern out of the words, and returns its groups. */
  const cut = (pattern: RegExp): (string | undefined)[] => {
    const found = pattern.exec(words);
    words = words.replace(pattern, '');
    return found ?? [];
  };
  const isEmergency = cut(/^emergency: /).length > 0;
  const [, format, line = '', column = ''] = cut(/(?:^|; )no valid (\w+), line (\d+), column (\d+)$/);
  const [, proposer, approver, onlyApprover] = cut(
    / ?\((?:proposed by ([^()]*?)(?:, approved by ([^()]*))?|approved by ([^()]*))\)$/,
  );
  const [, undoes = ''] = cut(/(?:^|; )undo: release (\d+)$/);
  return {
    words,
    isEmergency,
    proposedBy: proposer ?? '',
    approvedBy: approver ?? onlyApprover ?? '',
    undoes,
    syntax: format ? { format, line, column } : null,
  };
}

/** The whole reason in the language of the page. */
export function reasonInWords(message?: string | null): string {
  const { words, isEmergency, proposedBy, approvedBy, undoes, syntax } = partsOfReason(message ?? '');
  const parts = [
    isEmergency ? i18next.t('Emergency: {{reason}}', { reason: words }) : words,
    undoes && i18next.t('Reverted release {{number}}', { number: undoes }),
    proposedBy && i18next.t('proposed by {{names}}', { names: proposedBy }),
    approvedBy && i18next.t('approved by {{names}}', { names: approvedBy }),
    syntax && i18next.t('syntax error in line {{line}}, column {{column}} ({{format}})', syntax),
  ];
  return parts.filter(Boolean).join(' · ');
}
