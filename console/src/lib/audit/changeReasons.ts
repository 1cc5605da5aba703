// Reasons in the history and the audit log. This file only translates them. Approvers and emergencies are fields.

import i18next from 'i18next';
import type { AuditRow } from '../../api/auditTypes';
import { localizeMessage } from '../../i18n/serverMessages';
import { formatMessage } from '../common/numberAndTimeFormat';

/** Marks a translation key, so that the translation test finds it. */
const say = (text: string): string => text;

/** Reasons that the server, the command line or the console has written. They are stored in English. */
const PRODUCT_REASONS: [RegExp, string][] = [
  [/^administrator created while approval rules exist$/, say('administrator created while approval rules exist')],
  [/^set secret (?<name>\S+)$/, say('set secret {{name}}')],
  [/^roll back to version (?<version>\d+)$/, say('roll back to version {{version}}')],
  [/^roll back to the previous version$/, say('roll back to the previous version')],
  [/^from (?<source>\S+)$/, say('from {{source}}')],
  [/^copied from (?<source>\S+)$/, say('copied from {{source}}')],
  [/^lost against the config here; from (?<source>\S+)$/, say('remote version from {{source}} that lost a conflict')],
  [/^undo: (?<reason>.+)$/s, say('undo: {{reason}}')],
];

/** Translates the parts of a reason that the product has written, and keeps those of the author. */
function localizeProductReasons(text: string): string {
  for (const [pattern, key] of PRODUCT_REASONS) {
    const found = pattern.exec(text);
    if (!found) continue;
    const { reason = '', ...values } = found.groups ?? {};
    return i18next.t(key, { ...values, reason: localizeProductReasons(reason) });
  }
  const parts = text.split('; ');
  return parts.length > 1 ? parts.map(localizeProductReasons).join('; ') : text;
}

/** The fields with which the server describes the approval of a change. */
export type ApprovalFacts = Partial<Pick<AuditRow, 'isEmergency' | 'proposedBy' | 'approvedBy' | 'plainReason'>>;

export interface Reason {
  /** The author's description. For an emergency publish, it begins with the reason for skipping approval. */
  words: string;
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
  const [, format, line = '', column = ''] = cut(/(?:^|; )no valid (\w+), line (\d+), column (\d+)$/);
  const [, undoes = ''] = cut(/(?:^|; )undo: release (\d+)$/);
  return {
    words,
    undoes,
    syntax: format ? { format, line, column } : null,
  };
}

/** The whole reason in the language of the page. */
export function reasonInWords(message?: string | null): string {
  const { words, undoes, syntax } = partsOfReason(message ?? '');
  const parts = [
    localizeProductReasons(words),
    undoes && i18next.t('Reverted release {{number}}', { number: undoes }),
    syntax && i18next.t('syntax error in line {{line}}, column {{column}} ({{format}})', syntax),
  ];
  return parts.filter(Boolean).join(' · ');
}

/** The reason of an audit row. For a proposal that has missed its schedule, it is the server's error. */
export function reasonOfRow(row: Pick<AuditRow, 'action' | 'reason' | 'plainReason'>): string {
  const { action } = row;
  const reason = row.plainReason ?? row.reason ?? '';
  if (action !== 'proposal.fail' && action !== 'proposal.withdraw') return reasonInWords(reason);
  const localized = localizeMessage(reason);
  return localized === formatMessage(reason.trim()) ? reasonInWords(reason) : localized;
}
