// Loads AI registry entries. Each kind has its own routes and response format.

import { useQuery } from '@tanstack/react-query';
import { type Page, type Params, ApiError, get, getBlob } from '../../api/requests';
import type { AiKind, AiName } from '../../lib/ai/entries';
import { type Row, listOf, rowOf, textOf } from './untypedJson';
import { compare, nextAfter } from './versionNumbers';
import { type Files, skillIn, unzip } from './zipReader';

export interface Version {
  version: string;
  state: 'draft' | 'online' | 'offline';
  /** Known for prompts and skills. */
  author: string;
  message: string;
  atMs: number;
}

export interface Entry extends AiName {
  description: string;
  /** The default version; empty if none is online. */
  latest: string;
  /** Highest version first. */
  versions: Version[];
  /** Versions by label, without `latest`. */
  labels: Record<string, string>;
  tags: string[];
  isOff: boolean;
  isPublic: boolean;
}

export interface Variable {
  name: string;
  defaultValue: string | null;
  description: string | null;
}

export interface Prompt {
  template: string;
  variables: Variable[];
}

/** The content of a version. */
export type Content =
  | { kind: 'mcpServer'; server: Row }
  | { kind: 'agent'; card: Row }
  | ({ kind: 'prompt' } & Prompt)
  | { kind: 'skill'; files: Files; zip: Blob };

/** Path of the routes, and the parameter that names an entry. */
const ROUTES: Record<AiKind, { path: string; by: string }> = {
  mcpServer: { path: 'v3/console/ai/mcp', by: 'mcpName' },
  agent: { path: 'v3/console/ai/a2a', by: 'agentName' },
  prompt: { path: 'v3/console/ai/prompt', by: 'promptKey' },
  skill: { path: 'v3/console/ai/skills', by: 'skillName' },
};

export const routeOf = (kind: AiKind, rest = ''): string => `${ROUTES[kind].path}${rest}`;

export const paramsOf = ({ kind, namespaceId, name }: AiName): Params => ({ namespaceId, [ROUTES[kind].by]: name });

/** The server's maximum page size. */
const PAGE_MAX = 500;

async function allPages(path: string, params: Params): Promise<Row[]> {
  const rows: Row[] = [];
  for (let pageNo = 1; ; pageNo += 1) {
    const page = await get<Page<Row>>(path, { ...params, pageNo, pageSize: PAGE_MAX });
    rows.push(...page.pageItems);
    if (pageNo >= page.pagesAvailable) return rows;
  }
}

/** The shared attributes of an entry, and its versions. */
async function rowsOf(name: AiName): Promise<[Row, Row[]]> {
  const [{ kind }, params] = [name, paramsOf(name)];
  if (isResource(name)) {
    const whole = await get<Row>(routeOf(kind, kind === 'prompt' ? '/governance' : ''), params);
    return [whole, listOf(whole.versionDetails ?? whole.versions)];
  }
  const [listed, versions] = await Promise.all([
    get<Page<Row>>(routeOf(kind, '/list'), { ...params, search: 'accurate' }),
    kind === 'agent'
      ? get<Row[]>(routeOf(kind, '/version/list'), params)
      : allPages(routeOf(kind, '/versions'), params),
  ]);
  return [rowOf(listed.pageItems[0]), listOf(versions)];
}

function versionOf(row: Row): Version {
  const at = row.createTime ?? row.createdAt;
  return {
    version: textOf(row.version),
    state: row.status === 'draft' || row.status === 'offline' ? row.status : 'online',
    author: textOf(row.author),
    message: textOf(row.commitMsg),
    atMs: typeof at === 'number' ? at : Date.parse(textOf(at)) || 0,
  };
}

/** `null` if the entry does not exist. */
export async function entryOf(name: AiName): Promise<Entry | null> {
  try {
    const [whole, rows] = await rowsOf(name);
    const { latest, ...labels } = rowOf(whole.labels) as Record<string, string>;
    return {
      ...name,
      description: textOf(whole.description),
      latest:
        textOf(rows.find(row => row.latest === true)?.version) || (name.kind === 'mcpServer' ? '' : (latest ?? '')),
      versions: rows.map(versionOf).sort((one, other) => compare(other.version, one.version)),
      labels,
      tags: (Array.isArray(whole.bizTags) ? whole.bizTags.map(textOf) : textOf(whole.bizTags).split(',')).filter(
        Boolean,
      ),
      isOff: whole.enabled === false || whole.enable === false,
      isPublic: whole.scope === 'PUBLIC',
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

/** Prompts and skills have no separate history, and their latest version is always the highest online one. */
export const isResource = ({ kind }: AiName): boolean => kind === 'prompt' || kind === 'skill';

/** The highest published version. It may be offline. */
export const newestOf = (entry: Entry | null): string =>
  entry?.versions.find(one => one.state !== 'draft')?.version ?? '';

export const draftOf = (entry: Entry | null): Version | undefined => entry?.versions.find(one => one.state === 'draft');

export const nextOf = (entry: Entry | null): string => nextAfter(entry?.versions.map(one => one.version) ?? []);

/** A card as it was released, with its own addresses. */
export const releasedCard = (name: AiName, version: string): Promise<Row> =>
  get(routeOf('agent'), { ...paramsOf(name), version, registrationType: 'URL' });

export async function promptOf(name: AiName, version: string): Promise<Prompt> {
  const { template, variables } = await get<Prompt>(routeOf('prompt', '/version'), { ...paramsOf(name), version });
  return { template, variables };
}

export async function contentOf(name: AiName, version: string): Promise<Content> {
  const [{ kind }, params] = [name, { ...paramsOf(name), version }];
  if (kind === 'mcpServer') return { kind, server: await get<Row>(routeOf(kind), params) };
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
