// Entries of the AI registry: their kinds, the addresses of their pages, and the search for them.

import type { TFunction } from 'i18next';
import { type Page, type Params, get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { pathOf } from '../navigation/paths';

export const AI_KINDS = ['mcpServer', 'agent', 'prompt', 'skill'] as const;

export type AiKind = (typeof AI_KINDS)[number];

export const isAiKind = (kind: unknown): kind is AiKind => AI_KINDS.some(one => one === kind);

/** Names an MCP server, an agent, a prompt or a skill. */
export interface AiName {
  kind: AiKind;
  namespaceId: string;
  name: string;
}

/** An entry as a search finds it. */
export type AiHit = Schemas['AiSearchHit'];

/** The URL segment of each kind. */
export const AI_PARTS: Record<AiKind, string> = {
  mcpServer: 'mcp',
  agent: 'agents',
  prompt: 'prompts',
  skill: 'skills',
};

/** The list of a kind. */
export const aiListPath = (kind: AiKind, namespaceId?: string): string =>
  `/ai${kind === 'mcpServer' ? '' : `/${AI_PARTS[kind]}`}${namespaceId ? `?${new URLSearchParams({ namespaceId })}` : ''}`;

/** The page of an entry. */
export const aiPath = (kind: AiKind, namespaceId: string, name: string): string =>
  pathOf('ai', AI_PARTS[kind], namespaceId || 'public', name);

/** The versions page of an entry, with the diff of one version. */
export const aiVersionsPath = (kind: AiKind, namespaceId: string, name: string, version?: string | null): string =>
  `${aiPath(kind, namespaceId, name)}/versions${version ? `?${new URLSearchParams({ to: version })}` : ''}`;

/** The singular display name of a kind. */
export const aiKindName = (t: TFunction, kind: AiKind): string =>
  ({ mcpServer: t('MCP server'), agent: t('Agent'), prompt: t('Prompt'), skill: t('Skill') })[kind];

/** Entries that the user may read, by a part of their `name`, by `namespaceId` and by `kind`. */
export const findAi = (params: Params): Promise<Page<AiHit>> =>
  get('v3/console/rnacos/ai', { ...params, uncreated: true });

/** Groups of the configs that store MCP servers and agents. */
export const AI_GROUPS: Partial<Record<string, AiKind>> = {
  'mcp-server-versions': 'mcpServer',
  'mcp-server': 'mcpServer',
  'mcp-tools': 'mcpServer',
  'mcp-resources': 'mcpServer',
  agent: 'agent',
  'agent-version': 'agent',
};

/** Whether a config is part of an MCP server or agent. Users may have their own group named `agent`. */
export function storesAiEntry({ groupName, configTags }: { groupName: string; configTags: string | null }): boolean {
  const kind = AI_GROUPS[groupName];
  return kind === 'mcpServer' || (kind !== undefined && (configTags ?? '').includes('nacos.internal.config=agent'));
}

/** The group under which the browser keeps drafts of prompts. No config can have it. */
export const PROMPT_DRAFTS = 'ai/prompt';
