// Parts of a row of the audit log: when, the name of its target with the line below it, and who.

import { Fragment, type ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { AuditRow } from '../api/auditTypes';
import { type Target, isByServer, notesOf, targetOf } from '../lib/audit/rowFormat';
import { formatTime } from '../lib/common/numberAndTimeFormat';
import { punct } from '../lib/common/punctuation';
import { NamespaceName } from './namespaceLabels';
import { BreakableText } from './breakableText';
import { Time } from './timestamp';

export const WhenCell = ({ ms }: { ms: number }) => (
  <td className="moment">
    <Time ms={ms} />
  </td>
);

/** The author of a change. Empty for an unauthenticated client. */
export function useWho(row: AuditRow): string {
  const { t } = useTranslation();
  if (!isByServer(row)) return row.user;
  return row.action === 'proposal.publish' ? t('Server (scheduled)') : t('Server');
}

/** Hidden on phones, which show the user below the target. */
export const WhoCell = ({ who, address }: { who: string; address: string }) => (
  <td className="no-phone second">
    {who || '–'}
    <span className="under mono">{address}</span>
  </td>
);

/** The name of a target, with a link to its page. */
export function TargetName({ target: { name, path, isNamespace, isText } }: { target: Target }) {
  const { t } = useTranslation();
  const shown = isNamespace ? (
    <NamespaceName id={name} />
  ) : isText ? (
    t(name)
  ) : (
    <BreakableText text={name || '–'} dots />
  );
  return path ? <Link to={path}>{shown}</Link> : shown;
}

/** The target, and below its name its location and the other details of the row. */
export function useTargetDetails(row: AuditRow): { target: Target; about: ReactNode[] } {
  const { t, i18n } = useTranslation();
  const target = targetOf(row);
  const notes = notesOf(row, ms => formatTime(ms, i18n.language)).map(([text, values]) =>
    values ? t(text, values) : text,
  );
  const place = target.namespaceId !== undefined && <NamespaceName id={target.namespaceId} />;
  return { target, about: [place, target.groupName, ...notes].filter(Boolean) };
}

/** Parts of a line, with commas. */
export const Listed = ({ parts }: { parts: ReactNode[] }) =>
  parts.map((part, at) => (
    <Fragment key={at}>
      {at > 0 && punct(', ')}
      {part}
    </Fragment>
  ));
