// The title of a page, and its tabs.

import { type ReactNode, useContext, useEffect } from 'react';
import { Link, useLocation } from 'react-router';
import { SessionContext } from '../session';

export function PageHeader({
  path,
  title,
  about,
  children,
}: {
  path?: ReactNode;
  title: ReactNode;
  about?: ReactNode;
  children?: ReactNode;
}) {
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
export function Tabs({
  label,
  tabs,
  current: chosen,
}: {
  label: string;
  tabs: { to: string; name: string }[];
  current?: string;
}) {
  const here = useLocation().pathname;
  const pathname = chosen ?? here;
  return (
    <nav className="tabs" aria-label={label}>
      {tabs.map(({ to, name }) => (
        <Link key={to} to={to} aria-current={decodeURI(pathname) === decodeURI(to.split('?')[0]!) ? 'page' : undefined}>
          {name}
        </Link>
      ))}
    </nav>
  );
}
