import { type Query, useQueryClient } from '@tanstack/react-query';
import { useEffect, useRef } from 'react';
import { useLocation, useNavigate } from 'react-router';
import { ApiError } from './api/requests';
import { keepDraftsOf } from './lib/configs/drafts';
import { Login, LoginAgain, Setup } from './pages/login';
import { Pages } from './routes';
import { SessionContext, useLastSession, useSessionQuery } from './session';
import { ErrorBoundary } from './ui/errorBoundary';
import { PageLayout } from './ui/pageLayout';
import { Failed } from './ui/queryStates';

/** The placeholder from index.html, shown until the session is loaded. */
const First = () => (
  <div className="first">
    <p>rnacos</p>
  </div>
);

/** A different user starts on the overview, because they may not have access to the previous page. */
function useFirstPage(user: string | null | undefined): void {
  const go = useNavigate();
  const last = useRef(user);
  useEffect(() => {
    if (!user) return;
    if (last.current && last.current !== user) void go('/', { replace: true });
    last.current = user;
  }, [user, go]);
}

export function App() {
  const session = useSessionQuery();
  const client = useQueryClient();
  const { pathname } = useLocation();
  useEffect(
    () =>
      // A request without a response shows immediately that the node is down.
      client.getQueryCache().subscribe(event => {
        const { state, queryKey } = event.query as Query;
        if (event.type !== 'updated' || event.action.type !== 'error' || queryKey[0] === 'session') return;
        if (state.error instanceof ApiError && state.error.status === 0) {
          void client.invalidateQueries({ queryKey: ['session'] }, { cancelRefetch: false });
        }
      }),
    [client],
  );
  const wasSilent = useRef(false);
  useEffect(() => {
    // Refetch queries when the node is reachable again.
    if (wasSilent.current && !session.error)
      void client.invalidateQueries({ predicate: query => query.queryKey[0] !== 'session' });
    wasSilent.current = session.error !== null;
  }, [session.error, client]);
  const { shown, ended } = useLastSession(session.data);
  useFirstPage(shown?.user);
  const user = ended ? undefined : shown?.user;
  useEffect(() => {
    if (user) keepDraftsOf(user);
  }, [user]);
  if (!session.data) {
    return session.error ? <Failed error={session.error} again={() => void session.refetch()} /> : <First />;
  }
  if (session.data.needsSetup) return <Setup />;
  if (!shown) return <Login />;
  return (
    <SessionContext value={shown}>
      {/* Reset all UI state when the user changes, for example after a login in another tab. */}
      <PageLayout key={shown.user}>
        <ErrorBoundary at={pathname}>
          <Pages />
        </ErrorBoundary>
      </PageLayout>
      {ended && <LoginAgain user={shown.user} />}
    </SessionContext>
  );
}
