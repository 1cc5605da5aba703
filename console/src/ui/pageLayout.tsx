// The page layout: menu, command palette and page-level notices.

import { type ReactNode, Suspense, useEffect, useId, useLayoutEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, NavigationType, useLocation, useNavigationType } from 'react-router';
import { loadRemainingTranslations, setLanguage } from '../i18n';
import { useFocusFallback } from '../lib/browser/focusFallback';
import { lazyComponent } from '../lib/browser/lazyImport';
import { noteOpened } from '../lib/navigation/recentItems';
import { hasNamespaces, useWithSelection } from '../lib/navigation/selectedNamespace';
import { setAppearance, useTheme } from '../lib/browser/themeAndDensity';
import { useWaiting } from '../lib/proposals/pendingProposals';
import { NoPermissions } from '../pages/noPermissions';
import { clusterOf, useSession, useSessionQuery } from '../session';
import { BackgroundActionContext, Failure, useBackgroundActions } from './backgroundAction';
import { Icon } from './icons';
import { LogOut } from './logout';
import { type Entry, isIn, tabOf, useMenu } from './menuEntries';
import { KeyBuffer, NO_KEYS } from './palette/bufferedKeys';
import { Dialog } from './dialogs';
import { Tabs } from './pageHeader';
import { NotifyContext, Notice, useNotice } from './actionNotice';
import { NamespaceSelector } from './namespaceSelector';
import { Warning } from './serverWarnings';

const loadPalette = () => import('./palette');
const Palette = lazyComponent(loadPalette, 'Palette');
/** Delay before the command palette and its translations are prefetched, ms. */
const PALETTE_AFTER_MS = 2_000;

/** Menu entries in the bottom bar of a phone. */
const THUMB = 3;

/** Elements that accept text input, unlike checkboxes and buttons. */
const isWrittenIn = (at: HTMLElement): boolean =>
  at.isContentEditable ||
  at.matches('textarea, select, input:not([type=checkbox], [type=radio], [type=button], [type=submit], [type=file])');

/** The path in the URL. The router still has the previous one while the next page loads. */
const pathNow = (): string => location.hash.split('?')[0]!;

export function PageLayout({ children }: { children: ReactNode }) {
  const { t } = useTranslation();
  const session = useSession();
  const { pathname } = useLocation();
  const [{ open, at }, setOpened] = useState({ open: '', at: '' });
  const setOpen = (open: 'search' | 'more' | ''): void => setOpened({ open, at: pathNow() });
  // On the next page it is closed, also when the user comes back.
  if (open !== '' && at !== pathNow()) setOpen('');
  useTopOfNewPage(pathname);
  const main = useRef<HTMLElement>(null);
  useFocusFallback(main);
  const attempts = useBackgroundActions();
  const done = useNotice();
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const isSlash = event.key === '/' && !event.ctrlKey && !isWrittenIn(event.target as HTMLElement);
      const isK = event.key.toLowerCase() === 'k' && (event.ctrlKey || event.metaKey);
      if (!(isSlash || isK) || document.querySelector('[role=dialog]')) return;
      event.preventDefault();
      setOpen('search');
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  });
  useEffect(() => {
    const later = setTimeout(
      () => void Promise.all([loadPalette(), loadRemainingTranslations()]).catch(() => {}),
      PALETTE_AFTER_MS,
    );
    return () => clearTimeout(later);
  }, []);
  useEffect(() => noteOpened(session.user, pathname), [session.user, pathname]);

  const [daily, setUp] = useMenu();
  const entries = [...daily, ...setUp];
  const [thumb, more] = [entries.slice(0, THUMB), entries.slice(THUMB)];
  const entry = entries.find(one => isIn(one, pathname));
  const tab = tabOf(entry, pathname);
  const withSelection = useWithSelection();
  const waiting = useWaiting().length;
  /** The number is no part of the name of a link: it describes it. */
  const counted = (some: Entry[]) =>
    waiting > 0 && some.some(({ to }) => to === '/proposals')
      ? {
          title: t('{{count}} proposals need your attention.', { count: waiting }),
          mark: (
            <span className="waiting" aria-hidden="true">
              {waiting}
            </span>
          ),
        }
      : {};
  const link = (one: Entry) => {
    const { title, mark } = counted([one]);
    return (
      <li key={one.to}>
        <Link
          to={withSelection(one.to)}
          title={title}
          aria-current={one === entry ? 'page' : undefined}
          onClick={() => setOpen('')}
        >
          <Icon name={one.icon} />
          {one.name}
          {mark}
        </Link>
      </li>
    );
  };
  return (
    <BackgroundActionContext value={attempts.attempt}>
      <NotifyContext value={done.notify}>
        <a
          className="skip"
          href="#main"
          onClick={event => {
            // The URL hash is reserved for routing.
            event.preventDefault();
            main.current?.focus();
          }}
        >
          {t('Skip to content')}
        </a>
        {/* Two tabs of two clusters differ at a glance. */}
        {session.clusterColour && (
          <div className="band" style={{ background: session.clusterColour }} aria-hidden="true" />
        )}
        <div className="app">
          <nav className="side" aria-label={t('Main')}>
            <p className="brand">
              <Link to="/">
                <img className="logo" src={document.querySelector<HTMLLinkElement>('link[rel=icon]')?.href} alt="" />
                rnacos
              </Link>
              <span title={t('Cluster {{name}}', { name: session.cluster })}>
                {session.clusterName || t('Cluster {{name}}', { name: session.cluster })}
              </span>
            </p>
            <button type="button" className="find" onClick={() => setOpen('search')}>
              <Icon name="search" />
              <span className="grow">{t('Search everything')}</span>
              <kbd>/</kbd>
            </button>
            <ul>{daily.map(link)}</ul>
            <ul>{setUp.map(link)}</ul>
            <ul className="thumb only-phone">
              {thumb.map(link)}
              {(['search', 'more'] as const).map(what => (
                <li key={what}>
                  <a
                    href="#"
                    role="button"
                    title={what === 'more' ? counted(more).title : undefined}
                    onClick={event => {
                      event.preventDefault();
                      setOpen(what);
                    }}
                  >
                    <Icon name={what} />
                    {what === 'search' ? t('Search') : t('More')}
                    {what === 'more' && counted(more).mark}
                  </a>
                </li>
              ))}
            </ul>
            <footer className="own">
              <Own />
            </footer>
          </nav>
          <main id="main" ref={main} tabIndex={-1}>
            <Silence />
            <Warning />
            {attempts.failure && <Failure {...attempts} failure={attempts.failure} />}
            {done.told && <Notice key={done.told.text} {...done} told={done.told} />}
            <div className="beside-pages">
              {hasNamespaces(pathname) && !session.outsider && <NamespaceSelector />}
              {entry?.tabs && tab && (
                <Tabs
                  label={entry.name}
                  tabs={entry.tabs.map(({ to, name }) => ({ to: withSelection(to), name }))}
                  current={tab.to}
                />
              )}
            </div>
            {session.outsider && pathname !== '/settings' ? (
              <NoPermissions user={session.user ?? ''} outsider={session.outsider} />
            ) : (
              children
            )}
          </main>
        </div>
        {/* Mounted only while it is open: each search begins with an empty field. */}
        {open === 'search' && <Search onClose={() => setOpen('')} />}
        <Dialog title={t('More')} open={open === 'more'} onClose={() => setOpen('')}>
          <ul className="entries">{more.map(link)}</ul>
          <div className="own">
            <div>
              <span>{t('Cluster')}</span>
              <strong>{clusterOf(session)}</strong>
            </div>
            <Own />
          </div>
        </Dialog>
      </NotifyContext>
    </BackgroundActionContext>
  );
}

/** A page that a link opens begins at its top. After "Back", the browser knows where it was. */
function useTopOfNewPage(pathname: string): void {
  const isBack = useNavigationType() === NavigationType.Pop;
  const before = useRef(pathname);
  useLayoutEffect(() => {
    if (before.current !== pathname && !isBack) scrollTo(0, 0);
    before.current = pathname;
  }, [pathname, isBack]);
}

function Search({ onClose }: { onClose: () => void }) {
  const [early, setEarly] = useState(NO_KEYS);
  return (
    <Suspense fallback={<KeyBuffer onKeys={setEarly} onClose={onClose} />}>
      <Palette early={early} onClose={onClose} />
    </Suspense>
  );
}

/** Shown while the serving node is unreachable. */
function Silence() {
  const { t } = useTranslation();
  const session = useSession();
  const { error } = useSessionQuery();
  if (!error) return null;
  return (
    <div className="note bad above" role="alert">
      <p>
        <strong>{t('Node {{node}} is not responding.', { node: session.node })}</strong>{' '}
        {t('Your input is kept. The page resumes when the node is back.')}
      </p>
    </div>
  );
}

/** Account and appearance controls: below the navigation, or under "More" on a phone. */
function Own() {
  const { t, i18n } = useTranslation();
  const session = useSession();
  const chosen = useTheme();
  const id = useId();
  const isOpen = useLocation().pathname === '/settings';
  const isChinese = i18n.language === 'zh-CN';
  return (
    <>
      {session.user !== null && <strong>{session.user}</strong>}
      <div>
        <Link to="/settings" aria-current={isOpen ? 'page' : undefined}>
          {t('Settings')}
        </Link>
        {session.user !== null && <LogOut user={session.user} />}
      </div>
      <div>
        <label htmlFor={id}>{t('Theme')}</label>
        <select id={id} value={chosen} onChange={event => setAppearance('theme', event.target.value)}>
          <option value="system">{t('System')}</option>
          <option value="light">{t('Light')}</option>
          <option value="dark">{t('Dark')}</option>
        </select>
      </div>
      <div>
        <span>{session.version}</span>
        <button type="button" lang={isChinese ? 'en' : 'zh-CN'} onClick={() => setLanguage(isChinese ? 'en' : 'zh-CN')}>
          {isChinese ? 'English' : '中文'}
        </button>
      </div>
    </>
  );
}
