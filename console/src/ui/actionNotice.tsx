// The notice above the page after an action, with Undo.

import { type ReactNode, Suspense, createContext, useContext, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../i18n/serverMessages';
import { messageOf, sentence } from '../lib/common/numberAndTimeFormat';
import { lazyComponent } from '../lib/browser/lazyImport';
import type { CompletedRelease } from '../lib/configs/releases';
import { useRefresh } from '../session';

/** Number of warnings that a notice shows. */
const WARNINGS_MAX = 3;

const Arrival = lazyComponent(() => import('./release/deliveryAndUndo'), 'DeliveryProgress');
const UndoButton = lazyComponent(() => import('./release/deliveryAndUndo'), 'UndoButton');

export interface Done {
  text: string;
  /** Reverts an action that is not a release. */
  undo?: () => Promise<unknown>;
  /** The release, for its arrival and its undo. */
  completed?: CompletedRelease;
  /** A custom Undo dialog; `false` disables Undo. */
  back?: false | ((onClose: () => void) => ReactNode);
  /** Server warnings about the release. */
  warnings?: string[];
}

export const NotifyContext = createContext<(done: Done | null) => void>(() => {});

/** Shows a notice above the page, until the user closes it or opens another page. `null` closes it. */
export const useNotify = () => useContext(NotifyContext);

/** The current page. A notice may be shown right after a navigation. */
const here = (): string => location.hash.split('?')[0]!;

export function useNotice(): { notify: (done: Done | null) => void; told: Done | null; forget: () => void } {
  const [last, setLast] = useState<{ done: Done; at: string } | null>(null);
  // Navigation dismisses the notice permanently.
  if (last && last.at !== here()) setLast(null);
  return {
    notify: done => setLast(done && { done, at: here() }),
    told: last && last.at === here() ? last.done : null,
    forget: () => setLast(null),
  };
}

export function Notice({ told, notify, forget }: { told: Done; notify: (done: Done) => void; forget: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [state, setState] = useState({ busy: false, error: '' });
  const [goesBack, setGoesBack] = useState(false);
  const { completed, back, warnings = [] } = told;
  const targets = completed?.changes?.filter(one => one.after) ?? [];
  const undo = async (): Promise<void> => {
    setState({ busy: true, error: '' });
    try {
      await told.undo!();
      notify({ text: t('Reverted.') });
    } catch (error) {
      setState({ busy: false, error: messageOf(error) });
    } finally {
      await refresh();
    }
  };
  return (
    <div className={`note above ${warnings.length > 0 ? 'warn' : 'good'}`} role="status">
      <p>
        <strong>{told.text}</strong> <Suspense>{targets.length > 0 && <Arrival targets={targets} />}</Suspense>{' '}
        {warnings.length > 0 && (
          <span className="warn">
            {warnings
              .slice(0, WARNINGS_MAX)
              .map(one => sentence(localizeMessage(one)))
              .join(' ')}{' '}
            {warnings.length > WARNINGS_MAX && t('and {{count}} more', { count: warnings.length - WARNINGS_MAX })}
          </span>
        )}
        {state.error && <span className="bad">{state.error}</span>}
      </p>
      {(told.undo || back) && (
        <button
          type="button"
          className="button"
          disabled={state.busy}
          onClick={() => (back ? setGoesBack(true) : void undo())}
        >
          {t('Undo')}
        </button>
      )}
      {goesBack && back && back(() => setGoesBack(false))}
      <Suspense>
        {back === undefined && (completed?.release || completed?.changes?.length) ? (
          <UndoButton completed={completed} />
        ) : null}
      </Suspense>
      <button type="button" className="button plain" onClick={forget}>
        {t('Close')}
      </button>
    </div>
  );
}
