// Shared UI components.

import * as Radix from '@radix-ui/react-dialog';
import { type FormEvent, Fragment, type ReactNode, useContext, useEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useLocation, useSearchParams } from 'react-router';
import { exact, moment, fullTimestamp } from '../lib/common/numberAndTimeFormat';
import { scrollIntoViewRef } from '../lib/browser/scrollIntoView';
import { SessionContext } from '../session';

export function Head({ path, title, about, children }: { path?: ReactNode; title: ReactNode; about?: ReactNode; children?: ReactNode }) {
  const session = useContext(SessionContext);
  const place = session?.clusterName || 'rnacos';
  useEffect(() => {
    document.title = typeof title === 'string' ? `${title} · ${place}` : place;
  }, [title, place]);
  return (
    <header className="head">
      <div className="grow">
        {path && <p className="path">{path}</p>}
        <h1>{title}</h1>
        {about && <p>{about}</p>}
      </div>
      {children}
    </header>
  );
}

/** `current`: the path of the active tab, if it differs from the page's path. */
export function Tabs({ label, tabs, current: chosen }: { label: string; tabs: { to: string; name: string }[]; current?: string }) {
  const here = useLocation().pathname;
  const pathname = chosen ?? here;
  const list = useRef<HTMLElement>(null);
  useEffect(() => {
    // On a phone, the list is wider than the window.
    const [nav, current] = [list.current!, list.current!.querySelector<HTMLElement>('[aria-current]')];
    if (current) nav.scrollLeft = current.offsetLeft - nav.offsetLeft - (nav.clientWidth - current.offsetWidth) / 2;
  }, [pathname]);
  return (
    <nav className="tabs" aria-label={label} ref={list}>
      {tabs.map(({ to, name }) => (
        <Link key={to} to={to} aria-current={decodeURI(pathname) === decodeURI(to.split('?')[0]!) ? 'page' : undefined}>
          {name}
        </Link>
      ))}
    </nav>
  );
}

/** `isExact`: to the second. */
export function Time({ ms, isExact = false }: { ms: number; isExact?: boolean }) {
  const { i18n } = useTranslation();
  return (
    <time dateTime={ms ? new Date(ms).toISOString() : ''} title={fullTimestamp(ms)} className="nowrap">
      {(isExact ? exact : moment)(ms, i18n.language)}
    </time>
  );
}

/** An address or a resource: on a narrow screen, a line may end after each colon. With `dots`, after each dot. */
export function Colons({ text, dots = false }: { text: string; dots?: boolean }) {
  return text.split(dots ? /(?<=\.)/ : /(?<=:)/).map((part, at) => (
    <Fragment key={at}>
      {at > 0 && <wbr />}
      {part}
    </Fragment>
  ));
}

/** One mark for each machine. Large numbers are scaled down. */
export function Cells({ fine, bad = 0, out = 0, label }: { fine: number; bad?: number; out?: number; label: string }) {
  const most = 24;
  const total = Math.max(1, fine + bad + out);
  const share = (count: number): number => (total <= most ? count : count && Math.max(1, Math.round((count * most) / total)));
  const marks = (count: number, kind: string) => Array.from({ length: share(count) }, (_, at) => <i key={kind + at} className={kind} />);
  return (
    <span className="cells" role="img" aria-label={label}>
      {marks(fine, '')}
      {marks(bad, 'x')}
      {marks(out, 'o')}
    </span>
  );
}

export function Field({ name, help, error, children }: { name: string; help?: string; error?: string; children: ReactNode }) {
  return (
    <label className="field">
      <span>{name}</span>
      {children}
      {error ? <small className="bad" role="alert">{error}</small> : help && <small>{help}</small>}
    </label>
  );
}

export function Dialog({ title, open, onClose, wide, children }: { title: string; open: boolean; onClose: () => void; wide?: boolean; children: ReactNode }) {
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
export const isTyping = ({ target }: FormEvent): boolean => target instanceof HTMLElement && !target.matches('select, [type=checkbox], [type=radio]');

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
  const [state, setState] = useState<{ busy: boolean; error: string; leaves: boolean }>({ busy: false, error: '', leaves: false });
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

/** Reads a filter from the current URL, which may be newer than the last render. */
export const filterNow = (name: string): string => addressNow().get(name) ?? '';
const addressNow = (): URLSearchParams => new URLSearchParams(/\?[^#]*/.exec(window.location.hash)?.[0]);

/** Filters are in the URL, so that a page can be shared. */
export function useFilters(): [(name: string) => string, (changes: Record<string, string>) => void] {
  const [params, setParams] = useSearchParams();
  const set = (changes: Record<string, string>): void => {
    // `params` is from the last render, and may be older than the URL.
    const after = addressNow();
    // Another search begins at its first page.
    for (const place of ['page', 'below', 'before']) if (!(place in changes)) after.delete(place);
    for (const [name, value] of Object.entries(changes)) {
      if (value) after.set(name, value);
      else after.delete(name);
    }
    setParams(after, { replace: true });
  };
  return [name => params.get(name) ?? '', set];
}

/** The input `size` that fits a placeholder. Chinese characters count double. */
export const sizeOf = (hint: string): number => [...hint].reduce((sum, one) => sum + (/\p{Script=Han}/u.test(one) ? 2 : 1), 0);

/** Minimum field width in characters. */
const SEARCH_MIN = 12;

/** A debounced search field. */
export function SearchField({ name, label, autoFocus }: { name: string; label: string; autoFocus?: boolean }) {
  const [filter, setFilters] = useFilters();
  const asked = filter(name);
  const [typed, setTyped] = useState(asked);
  const [known, setKnown] = useState(asked);
  if (known !== asked) {
    setKnown(asked);
    setTyped(asked);
  }
  useEffect(() => {
    if (typed === asked) return;
    const later = setTimeout(() => setFilters({ [name]: typed }), 250);
    return () => clearTimeout(later);
  });
  return (
    <input
      type="search"
      value={typed}
      placeholder={label}
      size={Math.max(SEARCH_MIN, sizeOf(label))}
      aria-label={label}
      autoFocus={autoFocus}
      onChange={event => setTyped(event.target.value)}
    />
  );
}

export function Pager({ total, size, what }: { total: number; size: number; what: string }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const page = Math.max(1, Number(filter('page')) || 1);
  const pages = Math.max(1, Math.ceil(total / size));
  const go = (to: number): void => setFilters({ page: to === 1 ? '' : String(to) });
  return (
    <div className="foot">
      <span>{what}</span>
      <span className="grow" />
      {pages > 1 && (
        <>
          <button type="button" className="button" disabled={page <= 1} onClick={() => go(page - 1)}>
            {t('Previous')}
          </button>
          <span>{t('{{page}} of {{pages}}', { page, pages })}</span>
          <button type="button" className="button" disabled={page >= pages} onClick={() => go(page + 1)}>
            {t('Next')}
          </button>
        </>
      )}
    </div>
  );
}
