// Bulk operations on configs.

import { type ConfigHit, type Page, type Params, download, get } from '../../api';
import { nameOf, grayVersionsOf } from '../../lib/published';
import { type Released, type ReleaseOptions, type Step, sendSteps } from '../../lib/release';
import { readersIn } from '../ai/zip';

/** All configs that a search finds, not only those of one page. */
export async function allFound(params: Params, count: number): Promise<ConfigHit[]> {
  return (await get<Page<ConfigHit>>('v3/console/rnacos/configs', { ...params, pageNo: 1, pageSize: Math.max(1, count) })).pageItems;
}

/** The server skips configs that use secrets, and lists them in this file. */
const hasSkippedConfigs = async (zip: Blob): Promise<boolean> => (await readersIn(zip)).has('not-exported.txt');

/**
 * Saves configs, a file for each namespace: the files have no place for its name, and several can have a config of one name. Returns
 * whether any were skipped.
 */
export async function exportConfigs(all: ConfigHit[]): Promise<boolean> {
  const files: Blob[] = [];
  const ids = new Map<string, string[]>();
  for (const { id, namespaceId } of all) ids.set(namespaceId, [...(ids.get(namespaceId) ?? []), id]);
  for (const [namespaceId, some] of ids) {
    const name = ids.size > 1 ? `configs-${namespaceId}.zip` : undefined;
    files.push(await download('v3/console/cs/config/export2', { ids: some.join(',') }, name, 'POST'));
  }
  return (await Promise.all(files.map(hasSkippedConfigs))).includes(true);
}

export const exportNamespace = (namespaceId: string): Promise<boolean> => download('v3/console/cs/config/export2', { namespaceId }).then(hasSkippedConfigs);

/** Maximum number of concurrent requests for gray versions. */
const AT_ONCE = 50;

/**
 * Deletes configs with their gray versions, which could not be found later. Those have the approval rules of their config, so a dry
 * run skips them.
 */
export async function deleteConfigs(all: ConfigHit[], route: ReleaseOptions): Promise<Released> {
  const steps: Step[] = [];
  for (let at = 0; at < all.length; at += AT_ONCE) {
    const some = all.slice(at, at + AT_ONCE).map(nameOf);
    const found = await Promise.all(some.map(name => (route.dryRun ? Promise.resolve([]) : grayVersionsOf(name))));
    steps.push(...some.flatMap((name, place) => [{ ...name }, ...found[place]!.map(({ grayName }) => ({ ...name, grayName }))]));
  }
  return sendSteps(steps, route);
}
