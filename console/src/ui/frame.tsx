import { type ReactNode, Suspense, useEffect, useId, useLayoutEffect, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, NavigationType, useLocation, useNavigationType } from 'react-router';
import { remove } from '../api';
import { speak } from '../i18n';
import { part } from '../lib/part';
import { noteOpened } from '../lib/recent';
import { choose, useTheme } from '../lib/theme';
import type { Kind } from '../lib/rights';
import { Outsider } from '../pages/outsider';
import { clusterOf, useRights, useSession, useSessionQuery } from '../session';
import { AttemptContext, Failure, useAttempt, useAttempts } from './attempt';
import { Icon, type IconName } from './icons';
import { EarlyKeys, NO_KEYS } from './palette/early';
import type { PageLink } from './palette/items';
import { Dialog } from './parts';
import { TellContext, Told, useTold } from './told';
import { Warning } from './warnings';

const loadPalette = () => import('./palette');
const Palette = part(loadPalette, 'Palette');
/** When the first page is there, the palette is loaded, so that it opens at once, ms. */
const PALETTE_AFTER_MS = 2_000;

/** A key goes into the text of these. Boxes to tick and buttons take none. */
const isWrittenIn = (at: HTMLElement): boolean =>
  at.isContentEditable || at.matches('textarea, select, input:not([type=checkbox], [type=radio], [type=button], [type=submit], [type=file])');

export function Frame({ children }: { children: ReactNode }) {
  const { t } = useTranslation();
  const session = useSession();
  const rights = useRights();
  const { pathname } = useLocation();
  const [{ open, at }, setOpened] = useState({ open: '', at: pathname });
  const setOpen = (open: 'search' | 'more' | ''): void => setOpened({ open, at: pathname });
  // On the next page it is closed, also when somebody comes back.
  if (at !== pathname) setOpen('');
  useTopOfNewPage(pathname);
  const main = useRef<HTMLElement>(null);
  const attempts = useAttempts();
  const done = useTold();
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
    const later = setTimeout(() => void loadPalette().catch(() => {}), PALETTE_AFTER_MS);
    return () => clearTimeout(later);
  }, []);
  useEffect(() => noteOpened(session.user, pathname), [session.user, pathname]);

  const places: { to: string; icon: IconName; name: string; admin?: boolean; kind?: Kind }[] = [
    { to: '/', icon: 'overview', name: t('Overview') },
    { to: '/configs', icon: 'configs', name: t('Configs'), kind: 'config' },
    { to: '/proposals', icon: 'proposals', name: t('Proposals'), kind: 'config' },
    { to: '/services', icon: 'services', name: t('Services'), kind: 'naming' },
    { to: '/machines', icon: 'machines', name: t('Machines'), kind: 'naming' },
    { to: '/clients', icon: 'clients', name: t('Clients'), admin: true },
  ];
  const rest: typeof places = [
    { to: '/ai', icon: 'ai', name: 'AI' },
    { to: '/namespaces', icon: 'namespaces', name: t('Namespaces') },
    { to: '/access', icon: 'access', name: t('Access'), admin: true },
    { to: '/cluster', icon: 'cluster', name: t('Cluster'), admin: true },
    { to: '/backups', icon: 'backups', name: t('Backups'), admin: true },
    { to: '/webhooks', icon: 'webhooks', name: t('Webhooks'), admin: true },
    { to: '/migration', icon: 'migration', name: t('Migration'), admin: true },
    { to: '/settings', icon: 'settings', name: t('Settings') },
  ];
  const first = (path: string): string => path.split('/')[1]?.replace(/s$/, '') ?? '';
  const link = ({ to, icon, name }: (typeof places)[number]) => (
    <li key={to}>
      <Link to={to} aria-current={first(pathname) === first(to) ? 'page' : undefined}>
        <Icon name={icon} />
        {name}
      </Link>
    </li>
  );
  const mine = (all: typeof places) => all.filter(place => (!place.admin || session.isAdministrator) && (!place.kind || rights.any('r', place.kind)));
  return (
    <AttemptContext value={attempts.attempt}>
      <TellContext value={done.tell}>
        <a
          className="skip"
          href="#main"
          onClick={event => {
            // The address belongs to the pages.
            event.preventDefault();
            main.current?.focus();
          }}
        >
          {t('Skip to content')}
        </a>
        {/* Two tabs of two clusters differ at a glance. */}
        {session.clusterColour && <div className="band" style={{ background: session.clusterColour }} aria-hidden="true" />}
        <div className="app">
          <nav className="side" aria-label={t('Main')}>
            <p className="brand">
              <Link to="/">rnacos</Link>
              <span title={session.cluster}>{clusterOf(session)}</span>
            </p>
            <button type="button" className="find" onClick={() => setOpen('search')}>
              <Icon name="search" />
              <span className="grow">{t('Search everything')}</span>
              <kbd>/</kbd>
            </button>
            <ul>{mine(places).map(link)}</ul>
            <ul>{mine(rest).map(link)}</ul>
            <ul className="thumb only-phone">
              {mine(places.slice(0, 3)).map(link)}
              {(['search', 'more'] as const).map(what => (
                <li key={what}>
                  <a
                    href="#"
                    role="button"
                    onClick={event => {
                      event.preventDefault();
                      setOpen(what);
                    }}
                  >
                    <Icon name={what} />
                    {what === 'search' ? t('Search') : t('More')}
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
            {done.told && <Told key={done.told.text} {...done} told={done.told} />}
            {session.outsider && pathname !== '/settings' ? <Outsider user={session.user ?? ''} outsider={session.outsider} /> : children}
          </main>
        </div>
        {/* Mounted only while it is open: each search begins with an empty field. */}
        {open === 'search' && <Search pages={mine([...places, ...rest])} onClose={() => setOpen('')} />}
        <Dialog title={t('More')} open={open === 'more'} onClose={() => setOpen('')}>
          <ul className="stack">
            {mine([...places.slice(3), ...rest]).map(({ to, name }) => (
              <li key={to}>
                <Link to={to} onClick={() => setOpen('')}>
                  {name}
                </Link>
              </li>
            ))}
          </ul>
          <div className="own">
            <div>
              <span>{t('Cluster')}</span>
              <strong>{clusterOf(session)}</strong>
            </div>
            <Own />
          </div>
        </Dialog>
      </TellContext>
    </AttemptContext>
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

function Search({ pages, onClose }: { pages: PageLink[]; onClose: () => void }) {
  const [early, setEarly] = useState(NO_KEYS);
  return (
    <Suspense fallback={<EarlyKeys onKeys={setEarly} onClose={onClose} />}>
      <Palette pages={pages} early={early} onClose={onClose} />
    </Suspense>
  );
}

/** Shown while the node that has sent the page does not answer. */
function Silence() {
  const { t } = useTranslation();
  const session = useSession();
  const { error } = useSessionQuery();
  if (!error) return null;
  return (
    <div className="note bad above" role="alert">
      <p>
        <strong>{t('Node {{node}} is not responding.', { node: session.node })}</strong> {t('What you have typed is kept. The page continues when the node is back.')}
      </p>
    </div>
  );
}

/** The next one who logs in begins on the first page: this one may be closed to them. */
async function logOut(): Promise<void> {
  await remove('v3/console/rnacos/session');
  history.replaceState(null, '', '#/?login=out');
  location.reload();
}

/** Who is logged in, and how the console looks: below the navigation, and on a phone under "More". */
function Own() {
  const { t, i18n } = useTranslation();
  const session = useSession();
  const attempt = useAttempt();
  const chosen = useTheme();
  const id = useId();
  const isChinese = i18n.language === 'zh-CN';
  return (
    <>
      {session.user !== null && (
        <div>
          <span>{session.user}</span>
          <button type="button" onClick={() => void attempt(logOut)}>
            {t('Log out')}
          </button>
        </div>
      )}
      <div>
        <label htmlFor={id}>{t('Theme')}</label>
        <select id={id} value={chosen} onChange={event => choose('theme', event.target.value)}>
          <option value="system">{t('System')}</option>
          <option value="light">{t('Light')}</option>
          <option value="dark">{t('Dark')}</option>
        </select>
      </div>
      <div>
        <span>{session.version}</span>
        <button type="button" lang={isChinese ? 'en' : 'zh-CN'} onClick={() => speak(isChinese ? 'en' : 'zh-CN')}>
          {isChinese ? 'English' : '中文'}
        </button>
      </div>
    </>
  );
}
