// The pages by their addresses. Each page is a chunk of its own.

import { Suspense, useEffect, useState } from 'react';
import { Navigate, matchPath, useLocation, useRoutes } from 'react-router';
import { type LazyComponent, lazyComponent } from './lib/browser/lazyImport';

const PAGES: Record<string, LazyComponent> = {
  '': lazyComponent(() => import('./pages/overview'), 'Overview', { isFirstPage: true }),
  configs: lazyComponent(() => import('./pages/configs'), 'Configs'),
  'configs/deleted': lazyComponent(() => import('./pages/deletedConfigs'), 'Deleted'),
  'configs/stages': lazyComponent(() => import('./pages/compareNamespaces'), 'CompareNamespaces'),
  secrets: lazyComponent(() => import('./pages/secrets'), 'Secrets'),
  activity: lazyComponent(() => import('./pages/activity'), 'Activity'),
  'config/:namespaceId/:groupName/:dataId/:tab?': lazyComponent(() => import('./pages/config'), 'ConfigPage'),
  services: lazyComponent(() => import('./pages/services'), 'Services'),
  'service/:namespaceId/:groupName/:name/:tab?': lazyComponent(() => import('./pages/service'), 'ServicePage'),
  'ai/*': lazyComponent(() => import('./pages/aiRoutes'), 'Ai'),
  machines: lazyComponent(() => import('./pages/machines'), 'Machines'),
  'clients/:tab?': lazyComponent(() => import('./pages/clientTabs'), 'Clients'),
  'client/:id': lazyComponent(() => import('./pages/client'), 'ClientPage'),
  'namespaces/*': lazyComponent(() => import('./pages/namespaceRoutes'), 'Namespaces'),
  'access/:tab?': lazyComponent(() => import('./pages/accessTabs'), 'AccessPage'),
  cluster: lazyComponent(() => import('./pages/cluster'), 'Cluster'),
  backups: lazyComponent(() => import('./pages/backups'), 'Backups'),
  proposals: lazyComponent(() => import('./pages/proposals'), 'Proposals'),
  'proposals/:id': lazyComponent(() => import('./pages/proposals/proposalPage'), 'ProposalPage'),
  webhooks: lazyComponent(() => import('./pages/webhooks'), 'Webhooks'),
  'migration/:tab?': lazyComponent(() => import('./pages/migrationTabs'), 'Migration'),
  settings: lazyComponent(() => import('./pages/userSettings'), 'Settings'),
};

const ROUTES = [
  ...Object.entries(PAGES).map(([path, Page]) => ({ path: `/${path}`, element: <Page /> })),
  { path: '*', element: <Navigate to="/" replace /> },
];

const Routed = () => useRoutes(ROUTES);

/** Renders the current route. The previous page stays visible while the next one loads. */
export function Pages() {
  const { pathname } = useLocation();
  const [hasFirst, setHasFirst] = useState(false);
  useEffect(() => {
    if (hasFirst) return;
    const first = Object.entries(PAGES).find(([path]) => matchPath(`/${path}`, pathname));
    void Promise.resolve(first?.[1].preload()).then(() => setHasFirst(true));
  }, [hasFirst, pathname]);
  return <Suspense fallback={null}>{hasFirst && <Routed />}</Suspense>;
}
