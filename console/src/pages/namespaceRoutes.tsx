// The pages below /namespaces: the list, and the page of one namespace.

import { Navigate, Route, Routes } from 'react-router';
import { List } from './namespaces/list';
import { NamespacePage } from './namespaces/namespacePage';

export const Namespaces = () => (
  <Routes>
    <Route index element={<List />} />
    <Route path="id/:id" element={<NamespacePage />} />
    <Route path="*" element={<Navigate to="/namespaces" replace />} />
  </Routes>
);
