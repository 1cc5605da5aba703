import type { ReactNode } from 'react';
import { Link } from 'react-router';
import { useWithSelection } from '../lib/navigation/selectedNamespace';

/** A link back to a list, in the selected namespace. */
export function ListLink({ to, children }: { to: string; children: ReactNode }) {
  const withSelection = useWithSelection();
  return <Link to={withSelection(to)}>{children}</Link>;
}
