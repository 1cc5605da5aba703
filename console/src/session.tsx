import { type QueryClient, useQuery, useQueryClient } from '@tanstack/react-query';
import i18next from 'i18next';
import { createContext, useContext, useEffect, useState } from 'react';
import { type Kind, Rights } from './lib/access/permissions';
import type { Namespace } from './api/configTypes';
import { ApiError, get, onSessionExpired } from './api/requests';
import type { Session } from './api/sessionTypes';

export const SessionContext = createContext<Session | null>(null);

/** The current session, available on every page. */
export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error('no session');
  return session;
}

export const useRights = (): Rights => new Rights(useSession());

/** The display name of the cluster, or its ID. */
export const clusterOf = (session: Session): string => session.clusterName || session.cluster;

/** When the user last interacted with the page. The server extends a session that is used, not one that is only open. */
let touchedMs = Date.now();
for (const event of ['pointerdown', 'keydown', 'wheel'])
  addEventListener(event, () => (touchedMs = Date.now()), { capture: true, passive: true });
const USED_MS = 60_000;

/** Polls the session, which also detects an unreachable node. */
export function useSessionQuery() {
  const client = useQueryClient();
  return useQuery({
    queryKey: ['session'],
    queryFn: async () => {
      const now = await get('v3/console/rnacos/session', { active: Date.now() - touchedMs < USED_MS });
      const before = client.getQueryData<Session>(['session']);
      // A node that has just started does not know its users for a moment. There is an administrator, so wait.
      if (now.needsSetup && before && !before.needsSetup)
        throw new ApiError({ status: 503, message: i18next.t('The node is starting.') });
      return now;
    },
    refetchInterval: ({ state }) => (state.error || state.data?.needsSetup ? 2_000 : 15_000),
    retry: 1,
    retryDelay: 500,
  });
}

/**
 * The session that pages show. When it has ended, they keep the one from before, so that nothing typed is lost; `ended`
 * asks for a login above them. `null`: nobody has logged in yet.
 */
export function useLastSession(now: Session | undefined): { shown: Session | null; ended: boolean } {
  const client = useQueryClient();
  const [last, setLast] = useState<Session | null>(null);
  const isOpen = now !== undefined && !now.needsLogin && !now.needsSetup;
  if (isOpen && last !== now) setLast(now);
  const user = last?.user;
  useEffect(() => {
    onSessionExpired(async () => {
      await client.refetchQueries({ queryKey: ['session'] }, { cancelRefetch: false });
      const next = await loggedIn(client);
      return next.user === user;
    });
  }, [client, user]);
  return { shown: isOpen ? now : last, ended: now !== undefined && now.needsLogin && last !== null };
}

/** The session as soon as there is one. */
function loggedIn(client: QueryClient): Promise<Session> {
  return new Promise(resolve => {
    const look = (): boolean => {
      const now = client.getQueryData<Session>(['session']);
      if (now && !now.needsLogin) resolve(now);
      return now !== undefined && !now.needsLogin;
    };
    if (look()) return;
    const stop = client.getQueryCache().subscribe(() => look() && stop());
  });
}

/** `isFresh`: for a page that shows more than their names, such as how many configs they have. */
export const useNamespaces = (isFresh = false) =>
  useQuery({
    queryKey: ['namespaces'],
    queryFn: () => get('v3/console/core/namespace/list'),
    staleTime: isFresh ? 0 : 30_000,
    refetchInterval: isFresh && 10_000,
  });

/** Namespaces in which this user may read something, or something of one kind. */
export function useReadable(kind?: Kind): Namespace[] {
  const rights = useRights();
  const { data = [] } = useNamespaces();
  const kinds: Kind[] = kind ? [kind] : ['config', 'naming', 'ai'];
  return data.filter(one => kinds.some(each => rights.any('r', each, one.namespace)));
}

/** Reloads all queries after a change. */
export function useRefresh(): () => Promise<void> {
  const client = useQueryClient();
  return () => client.invalidateQueries();
}
