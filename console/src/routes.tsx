// The pages by their addresses. Each page is a chunk of its own.

import { Suspense, useEffect, useState } from 'react';
import { Navigate, matchPath, useLocation, useRoutes } from 'react-router';
import { OLD_PATHS, movedTo } from './lib/navigation/legacyPaths';
import { type Part, part } from './lib/browser/lazyImport';

const PAGES: Record<string, Part> = {
  '': part(() => import('./pages/overview'), 'Overview', { isFirstPage: true }),
  'configs': part(() => import('./pages/configs'), 'Configs'),
  'configs/deleted': part(() => import('./pages/deletedConfigs'), 'Deleted'),
  'configs/stages': part(() => import('./pages/compareNamespaces'), 'Stages'),
  'secrets': part(() => import('./pages/secrets'), 'Secrets'),
  'activity': part(() => import('./pages/activity'), 'Activity'),
  'config/:namespaceId/:groupName/:dataId/:tab?': part(() => import('./pages/config'), 'ConfigPage'),
  'services': part(() => import('./pages/services'), 'Services'),
  'service/:namespaceId/:groupName/:name/:tab?': part(() => import('./pages/service'), 'ServicePage'),
  'ai/*': part(() => import('./pages/ai'), 'Ai'),
  'machines': part(() => import('./pages/machines'), 'Machines'),
  'clients/:tab?': part(() => import('./pages/clients'), 'Clients'),
  'client/:id': part(() => import('./pages/client'), 'ClientPage'),
  'namespaces/*': part(() => import('./pages/namespaces'), 'Namespaces'),
  'access/:tab?': part(() => import('./pages/access'), 'AccessPage'),
  'cluster': part(() => import('./pages/cluster'), 'Cluster'),
  'backups': part(() => import('./pages/backups'), 'Backups'),
  'proposals': part(() => import('./pages/proposals'), 'Proposals'),
  'proposals/:id': part(() => import('./pages/proposals/proposalPage'), 'ProposalPage'),
  'webhooks': part(() => import('./pages/webhooks'), 'Webhooks'),
  'migration/:tab?': part(() => import('./pages/migration'), 'Migration'),
  'settings': part(() => import('./pages/userSettings'), 'Settings'),
};

const Moved = ({ from }: { from: string }) => <Navigate to={movedTo(from, useLocation().search)} replace />;

const ROUTES = [
  ...Object.entries(PAGES).map(([path, Page]) => ({ path: `/${path}`, element: <Page /> })),
  ...OLD_PATHS.map(path => ({ path: `/${path}`, element: <Moved from={path} /> })),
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
