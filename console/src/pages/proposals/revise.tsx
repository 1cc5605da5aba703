// Other texts for an open proposal. An outdated one begins with what others have published meanwhile.

import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { postJson } from '../../api';
import { text } from '../../lib/form';
import { choose, hasMarks } from '../../lib/merge';
import { part } from '../../lib/part';
import { PROPOSALS, type Proposal, type ProposedText, changesOf, renewed } from '../../lib/proposals';
import { useRefresh } from '../../session';
import type { Read } from '../../ui/editor';
import { Field, FormDialog } from '../../ui/parts';

const Editor = part(() => import('../../ui/editor'), 'Editor');

/** Texts that can be edited at once. */
const EDITED_MAX = 20;

export function Revise({ proposal, texts, onRevised, onClose }: { proposal: Proposal; texts: ProposedText[]; onRevised: () => void; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [drafts, setDrafts] = useState(() => texts.map(one => renewed(one, { mine: t('proposed'), theirs: t('published') })));
  const [edition, setEdition] = useState(0);
  /** What was typed and not read yet. */
  const [reads] = useState(() => new Map<number, Read>());
  const now = (): string[] => drafts.map((draft, at) => reads.get(at)?.() ?? draft);
  const isMarked = drafts.some(hasMarks);
  const shown = drafts.map((_, at) => at).filter(at => texts[at]!.content !== null && (!proposal.isOutdated || texts[at]!.isOutdated));
  const take = (whose: 'mine' | 'theirs'): void => {
    setDrafts(now().map(one => choose(one, whose)));
    reads.clear();
    setEdition(before => before + 1);
  };
  return (
    <FormDialog
      wide
      title={proposal.isOutdated ? t('Propose again') : t('Edit the proposal')}
      action={t('Propose')}
      onClose={onClose}
      onDo={async form => {
        const next = now();
        if (next.some(hasMarks)) throw new Error(t('Choose one of the two texts at each mark first.'));
        const { id, revision } = proposal;
        await postJson(PROPOSALS, {}, { id, revision, reason: text(form, 'reason'), changes: changesOf(proposal.configs, texts, next) });
        await refresh();
        onRevised();
      }}
    >
      <p className="second">
        {proposal.isOutdated && t('What others have published is a part of the texts now.')} {t('The proposal needs new approvals, and its time is taken back.')}
      </p>
      {isMarked && (
        <div className="note warn" role="alert">
          <p>{t('You have both changed the same lines: choose at each mark.')}</p>
          {(['mine', 'theirs'] as const).map(whose => (
            <button key={whose} type="button" className="button" onClick={() => take(whose)}>
              {whose === 'mine' ? t('Take the proposed lines') : t('Take the published lines')}
            </button>
          ))}
        </div>
      )}
      <Field name={t('Why')}>
        <textarea name="reason" rows={2} maxLength={1_000} defaultValue={proposal.reason} />
      </Field>
      {shown.slice(0, EDITED_MAX).map(at => (
        <section key={at} className="stack">
          <h3>{proposal.configs[at]!.dataId}</h3>
          <Suspense fallback={<div className="editor" />}>
            <Editor
              text={drafts[at]!}
              edition={edition}
              type={texts[at]!.type ?? 'text'}
              label={t('Content of {{name}}', { name: proposal.configs[at]!.dataId })}
              onChange={read => void reads.set(at, read)}
            />
          </Suspense>
        </section>
      ))}
    </FormDialog>
  );
}
