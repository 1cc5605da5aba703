// The pages of the AI registry by their addresses: a list for each kind, and a page for each entry.

import { Navigate, useRoutes } from 'react-router';
import { AI_KINDS, AI_PARTS } from '../lib/ai/entries';
import '../styles/ai.css';
import { EntryPage } from './ai/entryPage';
import { List } from './ai/list';

const ROUTES = [
  { index: true, element: <List key="mcpServer" kind="mcpServer" /> },
  ...AI_KINDS.flatMap(kind => [
    { path: AI_PARTS[kind], element: <List key={kind} kind={kind} /> },
    { path: `${AI_PARTS[kind]}/:namespaceId/:name/:tab?`, element: <EntryPage kind={kind} /> },
  ]),
  { path: '*', element: <Navigate to="/ai" replace /> },
];

export const Ai = () => useRoutes(ROUTES);
