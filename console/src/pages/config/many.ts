// Work on many configs at once.

import { type ConfigHit, type Page, type Params, download, get } from '../../api';
import { nameOf, variantsOf } from '../../lib/published';
import { type Released, type Route, type Step, sendSteps } from '../../lib/release';

/** All configs that a search finds, not only those of one page. */
export async function allFound(params: Params, count: number): Promise<ConfigHit[]> {
  return (await get<Page<ConfigHit>>('v3/console/rnacos/configs', { ...params, pageNo: 1, pageSize: Math.max(1, count) })).pageItems;
}

/** Saves configs, a file for each namespace: the files have no place for its name, and several can have a config of one name. */
export async function exportConfigs(all: ConfigHit[]): Promise<void> {
  const ids = new Map<string, string[]>();
  for (const { id, namespaceId } of all) ids.set(namespaceId, [...(ids.get(namespaceId) ?? []), id]);
  for (const [namespaceId, some] of ids) {
    const name = ids.size > 1 ? `configs-${namespaceId}.zip` : undefined;
    await download('v3/console/cs/config/export2', { ids: some.join(',') }, name, 'POST');
  }
}

export const exportNamespace = (namespaceId: string): Promise<void> => download('v3/console/cs/config/export2', { namespaceId });

/** The variants of so many configs are asked for at the same time. */
const AT_ONCE = 50;

/** Deletes configs with their variants, which nobody would find later. Variants have the rules of their config, so a dry run needs none. */
export async function deleteConfigs(all: ConfigHit[], route: Route): Promise<Released> {
  const steps: Step[] = [];
  for (let at = 0; at < all.length; at += AT_ONCE) {
    const some = all.slice(at, at + AT_ONCE).map(nameOf);
    const found = await Promise.all(some.map(name => (route.dryRun ? Promise.resolve([]) : variantsOf(name))));
    steps.push(...some.flatMap((name, place) => [{ ...name }, ...found[place]!.map(({ grayName }) => ({ ...name, grayName }))]));
  }
  return sendSteps(steps, route);
}
