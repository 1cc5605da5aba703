// Per-file diffs between two versions.

import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { AiName } from '../../lib/ai/entries';
import { formatBytes } from '../../lib/common/numberAndTimeFormat';
import { revealed, withReturnsMarked } from '../../lib/text/invisibleChars';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { Loaded } from '../../ui/queryStates';
import { useContent } from './entryLoading';
import { type Changed, type Text, changesBetween, textsOfContent } from './comparableTexts';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');

/** Diffs that are open at first. Each is an editor, and a skill can have 500 files. */
const OPEN_MAX = 5;

/** Two stored versions. An empty one represents nothing. */
export function Compared({ name, before, after }: { name: AiName; before: string; after: string }) {
  const { t } = useTranslation();
  const [first, second] = [useContent(name, before), useContent(name, after)];
  const label = (version: string): string => (version ? t('Version {{version}}', { version }) : t('No version'));
  return (
    <Loaded query={first}>
      {one => (
        <Loaded query={second}>
          {other => (
            <Diffs
              key={`${before} ${after}`}
              changes={changesBetween(textsOfContent(t, one), textsOfContent(t, other))}
              labels={[label(before), label(after)]}
            />
          )}
        </Loaded>
      )}
    </Loaded>
  );
}

export function Diffs({ changes, labels }: { changes: Changed[]; labels: [string, string] }) {
  const { t } = useTranslation();
  if (changes.length === 0) return <p className="entry-part second">{t('The versions are identical.')}</p>;
  return (
    <div className="entry-differences">
      {changes.map((change, at) => (
        <One key={change.name} change={change} labels={labels} isFirst={at < OPEN_MAX} />
      ))}
    </div>
  );
}

function One({
  change: { name, before, after },
  labels,
  isFirst,
}: {
  change: Changed;
  labels: [string, string];
  isFirst: boolean;
}) {
  const { t } = useTranslation();
  const [isOpen, setIsOpen] = useState(isFirst);
  const sizeOf = (one?: Text): string => (one ? formatBytes(one.bytes ?? 0) : '–');
  const isText = before?.text !== null && after?.text !== null;
  return (
    <details open={isFirst} onToggle={event => setIsOpen(event.currentTarget.open)}>
      <summary>
        <strong>{revealed(name)}</strong>{' '}
        <span className="tag">{!before ? t('added') : !after ? t('removed') : t('changed')}</span>
      </summary>
      {!isText && (
        <p className="entry-part second">
          {t('This file is binary or too large to display. Size: {{before}} → {{after}}', {
            before: sizeOf(before),
            after: sizeOf(after),
          })}
        </p>
      )}
      {isText && isOpen && (
        <Suspense fallback={null}>
          <Diff
            before={withReturnsMarked(before?.text ?? '')}
            after={withReturnsMarked(after?.text ?? '')}
            type={(after ?? before)!.type}
            labels={labels}
          />
        </Suspense>
      )}
    </details>
  );
}
