// The pages below /namespaces: the list, and the page of one namespace.

import { Navigate, Route, Routes, useSearchParams } from 'react-router';
import { List } from './namespaces/list';
import { NamespacePage } from './namespaces/namespacePage';

export const Namespaces = () => (
  <Routes>
    <Route index element={<List />} />
    <Route path="id/:id" element={<NamespacePage />} />
    <Route path="compare" element={<ToStages />} />
    <Route path="*" element={<Navigate to="/namespaces" replace />} />
  </Routes>
);

/** Two namespaces were once compared on a page of their own. */
function ToStages() {
  const [given] = useSearchParams();
  const params = new URLSearchParams();
  const stages = [given.get('from'), given.get('to')].filter(Boolean).join(',');
  const show = given.get('show');
  if (stages) params.set('stages', stages);
  if (show) params.set('show', show);
  // The config may be on any page of the list.
  if (show) params.set('name', show.slice(show.indexOf('/') + 1));
  return <Navigate to={{ pathname: '/configs/stages', search: params.toString() }} replace />;
}
