import { type Query, useQueryClient } from '@tanstack/react-query';
import { useEffect, useRef } from 'react';
import { useLocation, useNavigate } from 'react-router';
import { Refusal } from './api';
import { keepDraftsOf } from './lib/drafts';
import { Login, LoginAgain, Setup } from './pages/login';
import { Pages } from './routes';
import { SessionContext, useLastSession, useSessionQuery } from './session';
import { Boundary } from './ui/boundary';
import { Frame } from './ui/frame';
import { Failed } from './ui/loaded';

/** The same as in index.html, which stays until the server has said who is logged in. */
const First = () => (
  <div className="first">
    <p>rnacos</p>
  </div>
);

/** Another user who logs in begins on the first page: the last one may be closed to them. */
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
        if (state.error instanceof Refusal && state.error.status === 0) {
          void client.invalidateQueries({ queryKey: ['session'] }, { cancelRefetch: false });
        }
      }),
    [client],
  );
  const wasSilent = useRef(false);
  useEffect(() => {
    // Queries that failed while the node was silent are repeated when it answers again.
    if (wasSilent.current && !session.error) void client.invalidateQueries({ predicate: query => query.queryKey[0] !== 'session' });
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
      {/* What one user has typed and chosen is not there for the next one, who may have logged in in another tab. */}
      <Frame key={shown.user}>
        <Boundary at={pathname}>
          <Pages />
        </Boundary>
      </Frame>
      {ended && <LoginAgain user={shown.user} />}
    </SessionContext>
  );
}
