// Loads AI registry entries. Each kind has its own routes and response format.

import { useQuery } from '@tanstack/react-query';
import { type Params, ApiError, get, getBlob } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { AiKind, AiName } from '../../lib/ai/entries';
import { type Row, listOf, rowOf, textOf } from './untypedJson';
import { compare, nextAfter } from './versionNumbers';
import { type Files, skillIn, unzip } from './zipReader';

export interface Version {
  version: string;
  state: 'draft' | 'online' | 'offline';
  isRolledBack: boolean;
  /** False for a version of an MCP server or agent that has no address. */
  isRunning: boolean;
  /** Known for prompts and skills. */
  author: string;
  message: string;
  atMs: number;
}

export interface Entry extends AiName {
  description: string;
  /** The version that clients get by default; empty if there is none. */
  latest: string;
  /** The version that is stored as the latest. Clients get another one while it does not run. */
  marked: string;
  /** The version that clients get if `latest` is withdrawn; empty if there is none. */
  fallback: string;
  /** Highest version first. */
  versions: Version[];
  /** Versions by label, without `latest`. */
  labels: Record<string, string>;
  tags: string[];
  isOff: boolean;
  isPublic: boolean;
}

export type Variable = Schemas['Variable'];

export type Prompt = Schemas['Prompt'];

/** The content of a version. */
export type Content =
  | { kind: 'mcpServer'; server: Row }
  | { kind: 'agent'; card: Row }
  | ({ kind: 'prompt' } & Prompt)
  | { kind: 'skill'; files: Files; zip: Blob };

/** Path of the routes, and the parameter that names an entry. */
const ROUTES = {
  mcpServer: { path: 'v3/console/ai/mcp', by: 'mcpName' },
  agent: { path: 'v3/console/ai/a2a', by: 'agentName' },
  prompt: { path: 'v3/console/ai/prompt', by: 'promptKey' },
  skill: { path: 'v3/console/ai/skills', by: 'skillName' },
} as const;

export const routeOf = <Kind extends AiKind, Rest extends string = ''>(kind: Kind, rest?: Rest) =>
  `${ROUTES[kind].path}${rest ?? ''}` as `${(typeof ROUTES)[Kind]['path']}${NoInfer<Rest>}`;

/** For the routes of labels and version states. Pages do not offer these for agents, which have none. */
export function lifecycleKindOf({ kind }: AiName): Exclude<AiKind, 'agent'> {
  if (kind === 'agent') throw new TypeError('an agent has no labels or version states');
  return kind;
}

export const paramsOf = ({ kind, namespaceId, name }: AiName): Params => ({ namespaceId, [ROUTES[kind].by]: name });

/** The server's maximum page size. */
const PAGE_MAX = 500;

type Details = Omit<Entry, keyof AiName>;

function versionOf(
  row: Pick<Schemas['ListedAiVersion'], 'version' | 'status' | 'author' | 'commitMsg' | 'createTime' | 'rolledBack'>,
): Version {
  return {
    version: row.version,
    state: row.status === 'draft' || row.status === 'offline' ? row.status : 'online',
    isRolledBack: row.rolledBack,
    isRunning: true,
    author: row.author,
    message: row.commitMsg,
    atMs: row.createTime,
  };
}

type Serving = Pick<Details, 'latest' | 'marked' | 'fallback' | 'versions'>;

/** Reads the version list of an MCP server or agent. These have no authors, and clients may specify the time. */
function servingOf(rows: Row[]): Serving {
  const served = rows.find(row => row.latest === true);
  const versions = rows.map(row => {
    const time = row.createTime ?? row.createdAt;
    const version = versionOf({
      version: textOf(row.version),
      status: textOf(row.status),
      author: '',
      commitMsg: '',
      createTime: typeof time === 'number' ? time : Date.parse(textOf(time)) || 0,
      rolledBack: row.rolledBack === true,
    });
    return { ...version, isRunning: row.running === true };
  });
  return {
    latest: textOf(served?.version),
    marked: textOf(rows.find(row => row.marked === true)?.version),
    fallback: textOf(served?.fallbackVersion),
    versions,
  };
}

async function promptDetails(params: Params): Promise<Details> {
  const prompt = await get(routeOf('prompt', '/governance'), params);
  const { latest = '', ...labels } = prompt.labels;
  return {
    description: prompt.description,
    latest,
    marked: latest,
    fallback: prompt.fallbackVersion ?? '',
    versions: prompt.versionDetails.map(versionOf),
    labels,
    tags: prompt.bizTags,
    isOff: !prompt.enable,
    isPublic: false,
  };
}

async function skillDetails(params: Params): Promise<Details> {
  const skill = await get(routeOf('skill'), params);
  const { latest = '', ...labels } = skill.labels;
  return {
    description: skill.description,
    latest,
    marked: latest,
    fallback: skill.fallbackVersion ?? '',
    versions: skill.versions.map(versionOf),
    labels,
    tags: skill.bizTags.split(',').filter(Boolean),
    isOff: !skill.enable,
    isPublic: skill.scope === 'PUBLIC',
  };
}

/** The attributes that all versions of an MCP server or agent share. */
async function summaryOf(kind: 'mcpServer' | 'agent', params: Params): Promise<Omit<Details, keyof Serving>> {
  const { pageItems } = await get(routeOf(kind, '/list'), { ...params, search: 'accurate' });
  const summary = rowOf(pageItems[0]);
  const labelled = Object.entries(rowOf(summary.labels)).map(([label, version]) => [label, textOf(version)] as const);
  const labels = Object.fromEntries(labelled.filter(([label]) => label !== 'latest'));
  const tags = Array.isArray(summary.bizTags) ? summary.bizTags.map(textOf) : textOf(summary.bizTags).split(',');
  return {
    description: textOf(summary.description),
    labels,
    tags: tags.filter(Boolean),
    isOff: summary.enabled === false || summary.enable === false,
    isPublic: summary.scope === 'PUBLIC',
  };
}

async function mcpVersions(params: Params): Promise<Schemas['McpVersion'][]> {
  const rows = [];
  for (let pageNo = 1; ; pageNo += 1) {
    const page = await get(routeOf('mcpServer', '/versions'), { ...params, pageNo, pageSize: PAGE_MAX });
    rows.push(...page.pageItems);
    if (pageNo >= page.pagesAvailable) return rows;
  }
}

async function mcpServerDetails(params: Params): Promise<Details> {
  const [summary, rows] = await Promise.all([summaryOf('mcpServer', params), mcpVersions(params)]);
  return { ...summary, ...servingOf(rows) };
}

async function agentDetails(params: Params): Promise<Details> {
  const [summary, listed] = await Promise.all([
    summaryOf('agent', params),
    get(routeOf('agent', '/version/list'), params),
  ]);
  return { ...summary, ...servingOf(listOf(listed)) };
}

const DETAILS = { mcpServer: mcpServerDetails, agent: agentDetails, prompt: promptDetails, skill: skillDetails };

/** `null` if the entry does not exist. */
export async function entryOf(name: AiName): Promise<Entry | null> {
  try {
    const details = await DETAILS[name.kind](paramsOf(name));
    return {
      ...name,
      ...details,
      versions: details.versions.sort((one, other) => compare(other.version, one.version)),
    };
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  }
}

export const useEntry = (name: AiName) =>
  useQuery({ queryKey: ['ai', 'entry', name], queryFn: () => entryOf(name), refetchInterval: 10_000 });

/** The version that represents an entry: the latest, or else the highest. */
export const mainVersion = (entry: Entry): string => entry.latest || (entry.versions[0]?.version ?? '');

/** Prompts and skills have no separate history, and are rolled back by publishing a new version. */
export const isResource = <Name extends AiName>(name: Name): name is Name & { kind: 'prompt' | 'skill' } =>
  name.kind === 'prompt' || name.kind === 'skill';

/** The highest published version. It may be offline. */
export const newestOf = (entry: Entry | null): string =>
  entry?.versions.find(one => one.state !== 'draft')?.version ?? '';

export const draftOf = (entry: Entry | null): Version | undefined => entry?.versions.find(one => one.state === 'draft');

export const nextOf = (entry: Entry | null): string => nextAfter(entry?.versions.map(one => one.version) ?? []);

/** A card as it was released, with its own addresses. */
const releasedCard = (name: AiName, version: string): Promise<Row> =>
  get(routeOf('agent'), { ...paramsOf(name), version, registrationType: 'URL' });

export async function promptOf(name: AiName, version: string): Promise<Prompt> {
  const { template, variables } = await get(routeOf('prompt', '/version'), { ...paramsOf(name), version });
  return { template, variables };
}

export async function contentOf(name: AiName, version: string): Promise<Content> {
  const [{ kind }, params] = [name, { ...paramsOf(name), version }];
  if (kind === 'mcpServer') return { kind, server: await get(routeOf(kind), params) };
  if (kind === 'agent') return { kind, card: await releasedCard(name, version) };
  if (kind === 'prompt') return { kind, ...(await promptOf(name, version)) };
  const zip = await getBlob(routeOf(kind, '/version/download'), params);
  return { kind, zip, files: skillIn(await unzip(zip)) };
}

/** `null` without a version. */
export const useContent = ({ kind, namespaceId, name }: AiName, version: string) =>
  useQuery({
    queryKey: ['ai', 'content', kind, namespaceId, name, version],
    queryFn: () => (version ? contentOf({ kind, namespaceId, name }, version) : null),
    // A skill can have 10 MiB.
    refetchOnWindowFocus: kind !== 'skill',
  });
