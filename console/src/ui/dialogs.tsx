// A modal dialog, and one with a form.

import * as Radix from '@radix-ui/react-dialog';
import { type FormEvent, type ReactNode, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { scrollIntoViewRef } from '../lib/browser/scrollIntoView';

export function Dialog({
  title,
  open,
  onClose,
  wide,
  children,
}: {
  title: string;
  open: boolean;
  onClose: () => void;
  wide?: boolean;
  children: ReactNode;
}) {
  return (
    <Radix.Root open={open} onOpenChange={now => !now && onClose()}>
      <Radix.Portal>
        <Radix.Overlay className="veil" />
        <DialogContent className={wide ? 'dialog wide' : 'dialog'}>
          <Radix.Title asChild>
            <h2>{title}</h2>
          </Radix.Title>
          {children}
        </DialogContent>
      </Radix.Portal>
    </Radix.Root>
  );
}

/** Restores the previous focus. Radix records it too late, after an `autoFocus` field has taken it. */
function DialogContent({ className, children }: { className: string; children: ReactNode }) {
  const [before] = useState(() => document.activeElement);
  const giveBack = (event: Event): void => {
    event.preventDefault();
    if (before instanceof HTMLElement) before.focus();
  };
  return (
    <Radix.Content className={className} aria-describedby={undefined} onCloseAutoFocus={giveBack}>
      {children}
    </Radix.Content>
  );
}

/** Returned by a submit handler to keep the dialog open. */
export const STAY = 'stay';

/** Whether an input event comes from a field that takes more than a click to fill again. */
export const isTyping = ({ target }: FormEvent): boolean =>
  target instanceof HTMLElement && !target.matches('select, [type=checkbox], [type=radio]');

/**
 * A form dialog that closes on success and shows errors. With unsaved input, Escape or an outside click asks for confirmation.
 * With `isDone`, it only shows the result.
 */
export function FormDialog({
  title,
  action,
  danger,
  wide,
  isDone,
  isEdited,
  onClose,
  onDo,
  children,
}: {
  title: string;
  action: string;
  danger?: boolean;
  wide?: boolean;
  isDone?: boolean;
  /** Whether there are changes beside those in fields, as in an editor. */
  isEdited?: () => boolean;
  onClose: () => void;
  onDo: (form: FormData) => Promise<unknown>;
  children: ReactNode;
}) {
  const { t } = useTranslation();
  const hasTyped = useRef(false);
  const [state, setState] = useState<{ busy: boolean; error: string; leaves: boolean }>({
    busy: false,
    error: '',
    leaves: false,
  });
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault();
    event.stopPropagation();
    setState({ busy: true, error: '', leaves: false });
    const failed = (error: unknown): void => {
      setState({ busy: false, error: error instanceof Error ? error.message : String(error), leaves: false });
    };
    onDo(new FormData(event.currentTarget)).then(done => {
      if (done === STAY) setState({ busy: false, error: '', leaves: false });
      else onClose();
    }, failed);
  };
  const leave = (): void => {
    if (!isDone && (hasTyped.current || isEdited?.())) setState({ ...state, leaves: true });
    else onClose();
  };
  return (
    <Dialog title={title} open onClose={leave} wide={wide}>
      <form className="stack" onSubmit={submit} onInput={event => void (hasTyped.current ||= isTyping(event))}>
        {children}
        {state.error && (
          <p className="bad lines" role="alert" ref={scrollIntoViewRef}>
            {state.error}
          </p>
        )}
        {/* With keys: else React turns the clicked button into the one that submits, and the browser submits the form. */}
        {isDone ? (
          <div className="row end" key="done">
            <button type="button" className="button main" autoFocus onClick={onClose}>
              {t('Close')}
            </button>
          </div>
        ) : state.leaves ? (
          <div className="row end" role="alert" key="leaves">
            <span className="grow">{t('Discard your changes?')}</span>
            <button type="button" className="button" autoFocus onClick={() => setState({ ...state, leaves: false })}>
              {t('Keep editing')}
            </button>
            <button type="button" className="button danger" onClick={onClose}>
              {t('Discard')}
            </button>
          </div>
        ) : (
          <div className="row end" key="stays">
            <button type="button" className="button" onClick={onClose}>
              {t('Cancel')}
            </button>
            <button type="submit" className={danger ? 'button final' : 'button main'} disabled={state.busy}>
              {action}
            </button>
          </div>
        )}
      </form>
    </Dialog>
  );
}
