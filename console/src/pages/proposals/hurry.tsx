// A proposal that cannot wait for its approvals: its texts are published in an emergency, and it is closed.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { put } from '../../api';
import { plain } from '../../lib/ends';
import { HURRIED, PROPOSALS, type Proposal, type ProposedText } from '../../lib/proposals';
import { nameOf, rightsTo } from '../../lib/published';
import { type Change, revise, sendChanges } from '../../lib/release';
import { changesOf } from '../../lib/renewed';
import { useSession } from '../../session';
import { Release } from '../../ui/release';

interface Props {
  proposal: Proposal;
  /** Of the revision that is shown. */
  texts: ProposedText[];
  onReadAgain: () => Promise<void>;
}

export function Hurry({ proposal: { id, revision, configs, author, reason, needed }, texts, onReadAgain }: Props) {
  const { t } = useTranslation();
  const { user } = useSession();
  const [changes, setChanges] = useState<Change[] | null>(null);
  const name = nameOf(configs[0]!);
  const { data: rights } = useQuery({ queryKey: ['rights', name], queryFn: () => rightsTo(name) });
  const close = async (): Promise<unknown> => {
    if (author !== user) return put(PROPOSALS, { id, action: 'reject', text: HURRIED });
    return put(PROPOSALS, { id, action: 'comment', text: HURRIED }).finally(() => put(PROPOSALS, { id, action: 'withdraw' }));
  };
  if (!rights?.emergency) return null;
  return (
    <>
      <button type="button" className="button danger" onClick={() => setChanges(changesOf(configs, texts, texts.map(one => plain(one.content ?? ''))))}>
        {t('Publish in an emergency…')}
      </button>
      {changes && (
        <Release
          title={t('Publish without an approval?')}
          action={t('Publish now')}
          changes={changes}
          send={route => (route.propose ? revise(id, revision, changes, route) : sendChanges(changes, route))}
          allowed={{ ...rights, approvals: needed }}
          begin={{ choice: 'emergency' }}
          reason={reason}
          done={t('Its texts were published in an emergency.')}
          onDone={({ isProposed }) => (isProposed ? onReadAgain() : close())}
          onConflict={onReadAgain}
          onClose={() => setChanges(null)}
        >
          <p className="second">{t('The proposal will be closed.')}</p>
        </Release>
      )}
    </>
  );
}
