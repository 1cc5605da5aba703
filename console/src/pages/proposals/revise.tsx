// New content for an open proposal, or a new one from one that has ended. Both begin with what others have published meanwhile.

import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { resolveConflicts, hasConflictMarkers } from '../../lib/text/threeWayMerge';
import { partsOf } from '../../lib/common/dateInput';
import { lazyComponent } from '../../lib/browser/lazyImport';
import {
  type Proposal,
  type ProposedText,
  isEmergencyPublished,
  closingComment,
} from '../../lib/proposals/proposalStatus';
import { type Change, revise } from '../../lib/configs/releases';
import { joinList } from '../../lib/common/punctuation';
import { changesOf, disputedAttributes, rebasedContent } from '../../lib/proposals/rebaseProposal';
import type { Read } from '../../ui/editor';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Release } from '../../ui/release';

const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

/** Maximum number of configs that can be edited in one dialog. */
const EDITED_MAX = 20;

/** Whether a change pins another version of a secret. The API for releases cannot select one. */
const setsSecretValue = ({ changedAttributes }: ProposedText): boolean =>
  changedAttributes.some(
    ({ name, live, proposed }) =>
      name === 'secretVersions' && proposed.split(',').some(pin => pin.includes('=') && !live.split(',').includes(pin)),
  );

const isDeletedSince = ({ isOutdated, live, content }: ProposedText): boolean =>
  isOutdated && live === null && content !== null;

/** `onRevised`: called when the page must reload the proposal. */
export function Revise({
  proposal,
  texts,
  onRevised,
  onClose,
}: {
  proposal: Proposal;
  texts: ProposedText[];
  onRevised: () => Promise<void>;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const [changes, setChanges] = useState<Change[] | null>(null);
  const { id, revision, schedule } = proposal;
  const isOpen = proposal.phase === 'open';
  const isOutdated = texts.some(one => one.isOutdated);
  const title = isOutdated || !isOpen ? t('Propose again') : t('Edit proposal');
  const [drafts, setDrafts] = useState(() =>
    texts.map(one => rebasedContent(one, { mine: t('proposed'), theirs: t('published') })),
  );
  const [first] = useState(drafts);
  const [edition, setEdition] = useState(0);
  /** Pending editor input. */
  const [reads] = useState(() => new Map<number, Read>());
  const now = (): string[] => drafts.map((draft, at) => reads.get(at)?.() ?? draft);
  const isMarked = drafts.some(hasConflictMarkers);
  const shown = drafts
    .map((_, at) => at)
    .filter(at => texts[at]!.content !== null && (!isOutdated || !isOpen || texts[at]!.isOutdated));
  const [keepsPublishedAttributes, setKeepsPublishedAttributes] = useState(false);
  const disputed = [...new Set(texts.flatMap(disputedAttributes).map(one => one.name))];
  const deleted = proposal.configs.filter((_, at) => isDeletedSince(texts[at]!)).map(one => one.dataId);
  const take = (whose: 'mine' | 'theirs'): void => {
    setDrafts(now().map(one => resolveConflicts(one, whose)));
    reads.clear();
    setEdition(before => before + 1);
  };
  if (changes) {
    return (
      <Release
        title={title}
        action={t('Publish now')}
        changes={changes}
        send={isOpen ? route => revise(id, revision, changes, route) : undefined}
        isRevision={isOpen}
        reason={proposal.reason}
        begin={{ choice: 'propose', when: partsOf(isOpen ? schedule?.atMs : undefined) }}
        done={t('Wrote {{count}} configs.', { count: changes.length })}
        onDone={onRevised}
        onConflict={onRevised}
        onClose={() => setChanges(null)}
      >
        {texts.some(setsSecretValue) && (
          <p className="warn">
            {t('The new secret value is not included. To propose it again, set it under Secrets.')}
          </p>
        )}
        {isOpen && proposal.needed > 0 && <p className="second">{t('Existing approvals are reset.')}</p>}
      </Release>
    );
  }
  return (
    <FormDialog
      wide
      title={title}
      action={t('Continue')}
      isEdited={() => now().some((text, at) => text !== first[at])}
      onClose={onClose}
      onDo={async () => {
        const next = now();
        if (next.some(hasConflictMarkers)) throw new Error(t('Resolve all conflicts first.'));
        const all = changesOf(proposal.configs, texts, next, keepsPublishedAttributes);
        if (all.length === 0) throw new Error(t('No changes.'));
        setDrafts(next);
        reads.clear();
        setChanges(all);
        return Promise.resolve(STAY);
      }}
    >
      {proposal.phase === 'rejected' && !isEmergencyPublished(proposal) && (
        <p>
          <strong>{t('Rejected by {{user}}:', { user: proposal.endedBy || t('another user') })}</strong>{' '}
          {closingComment(proposal)?.text}
        </p>
      )}
      {isOutdated && <p className="second">{t('Changes published by others were merged into the content.')}</p>}
      {isMarked && (
        <div className="note warn" role="alert">
          <p>{t('You both changed the same lines. Resolve each conflict.')}</p>
          {(['mine', 'theirs'] as const).map(whose => (
            <button key={whose} type="button" className="button" onClick={() => take(whose)}>
              {whose === 'mine' ? t('Use proposed changes') : t('Use published changes')}
            </button>
          ))}
        </div>
      )}
      {deleted.length > 0 && (
        <p className="warn">
          {t('These configs were deleted in the meantime, and would be created again: {{names}}', {
            names: joinList(deleted),
          })}
        </p>
      )}
      {disputed.length > 0 && (
        <label className="pick">
          <input
            type="checkbox"
            checked={keepsPublishedAttributes}
            onChange={event => setKeepsPublishedAttributes(event.target.checked)}
          />
          {t('Keep the published values of the attributes that differ: {{names}}', { names: joinList(disputed) })}
        </label>
      )}
      {shown.length > EDITED_MAX && (
        <p className="warn">{t('Only the first {{count}} configs can be edited here.', { count: EDITED_MAX })}</p>
      )}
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
