// Bulk operations on configs.

import type { ConfigHit } from '../../api/configTypes';
import { type Params, download, getAll } from '../../api/requests';
import { AI_GROUPS } from '../../lib/ai/entries';
import { nameOf, grayVersionsOf } from '../../lib/configs/publishedVersions';
import { type Released, type ReleaseOptions, type Step, sendSteps } from '../../lib/configs/releases';
import { readersIn } from '../ai/zipReader';

/** All configs that a search finds, not only those of one page. */
export async function allFound(params: Params): Promise<ConfigHit[]> {
  return (await getAll('v3/console/rnacos/configs', params)).pageItems;
}

/** What a saved zip file contains. */
export interface Exported {
  count: number;
  /** How many of the configs store MCP servers and agents. */
  aiCount: number;
  /** The server skips configs that use secrets, and lists them in a file. */
  hasSkipped: boolean;
}

/** Saves one file with these configs of a namespace, or with all of them. */
export async function exportConfigs(namespaceId: string, only?: ConfigHit[]): Promise<Exported> {
  const params = only ? { ids: only.map(hit => hit.id).join(',') } : { namespaceId };
  const zip = await download('v3/console/cs/config/export2', params, '', only ? 'POST' : 'GET');
  const paths = [...(await readersIn(zip)).keys()];
  const groups = paths.filter(path => path.includes('/')).map(path => path.split('/')[0]!);
  return {
    count: groups.length,
    aiCount: groups.filter(group => AI_GROUPS[group]).length,
    hasSkipped: paths.includes('not-exported.txt'),
  };
}

/** Maximum number of concurrent requests for gray versions. */
const AT_ONCE = 50;

/**
 * Deletes configs with their gray versions, which could not be found later. Those have the approval rules of their config, so a dry
 * run skips them. The server rejects the release if the content of a config is not that of its hit.
 */
export async function deleteConfigs(all: ConfigHit[], route: ReleaseOptions): Promise<Released> {
  const steps: Step[] = [];
  for (let at = 0; at < all.length; at += AT_ONCE) {
    const hits = all.slice(at, at + AT_ONCE);
    const grayVersions = route.dryRun ? [] : await Promise.all(hits.map(hit => grayVersionsOf(nameOf(hit))));
    steps.push(...hits.map(hit => ({ ...nameOf(hit), md5: hit.md5 })));
    steps.push(...grayVersions.flat().map(gray => ({ ...nameOf(gray), grayName: gray.grayName })));
  }
  return sendSteps(steps, route);
}
