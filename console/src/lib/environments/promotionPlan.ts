// The server's plan for a promotion or a clone (docs/reference/api-extensions.md). The console shows it, and releases its changes.

import { postJson } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { type Change, type Version, versionOf } from '../configs/releases';

export type PlanRequest = Omit<Schemas['PromotionRequest'], 'cursor'>;

export type PlanItem = Schemas['PromotionItem'];

export type Plan = Pick<Schemas['PromotionPlan'], 'items' | 'environmentKeys' | 'warnings'>;

/** Maximum number of configs that one request names. */
const BATCH_SIZE = 1_000;

function batchesOf(request: PlanRequest): PlanRequest[] {
  const { configs } = request;
  if (!configs) return [request];
  return Array.from({ length: Math.ceil(configs.length / BATCH_SIZE) }, (_, at) => ({
    ...request,
    configs: configs.slice(at * BATCH_SIZE, (at + 1) * BATCH_SIZE),
  }));
}

/** Reads all pages of a plan. */
export async function fetchPlan(
  request: PlanRequest,
  signal: AbortSignal,
  onProgress?: (read: number, total: number) => void,
): Promise<Plan> {
  const items: PlanItem[] = [];
  const environmentKeys = new Set<string>();
  const warnings = new Set<string>();
  for (const batch of batchesOf(request)) {
    let cursor: string | undefined;
    do {
      signal.throwIfAborted();
      const page = await postJson('v3/console/rnacos/configs/promotion', {}, { ...batch, cursor });
      items.push(...page.items);
      for (const key of page.environmentKeys) environmentKeys.add(key);
      for (const warning of page.warnings ?? []) warnings.add(warning);
      onProgress?.(items.length, request.configs?.length ?? page.total);
      cursor = page.nextCursor ?? undefined;
    } while (cursor);
  }
  return { items, environmentKeys: [...environmentKeys], warnings: [...warnings] };
}

/** The name of a config in the target. It is unique within a plan. */
export const targetNameOf = ({ groupName, dataId }: PlanItem): string => `${groupName}/${dataId}`;

/** Selects the config of an item for another plan, with the keys that may get the values of the source. */
export const withConfirmedKeys = ({ source, groupName, dataId }: PlanItem, confirmedKeys: string[]) => ({
  namespaceId: source.namespaceId,
  groupName: source.groupName,
  dataId: source.dataId,
  targetGroupName: groupName,
  targetDataId: dataId,
  confirmedKeys,
});

/** A config with a missing secret is held back too, because the server would reject the whole release. */
export const isHeldBack = (item: PlanItem): boolean => item.action === 'hold' || item.missingSecrets.length > 0;

/** The changes of a plan, for the release dialog. */
export function changesOf(items: readonly PlanItem[]): Change[] {
  return items.flatMap(item => {
    if (!item.change || isHeldBack(item)) return [];
    const { namespaceId, groupName, dataId, md5 } = item.change;
    const before = item.before ? plannedVersion(item.before) : null;
    return [{ namespaceId, groupName, dataId, md5, before, after: plannedVersion(item.change) }];
  });
}

/** Unlike other responses, a plan has `secretVersions` also for a config without secrets. */
function plannedVersion({ content, secretVersions, ...attributes }: Schemas['ReplacedVersion']): Version {
  const usesSecrets = Object.keys(secretVersions).length > 0;
  return versionOf(content, usesSecrets ? { ...attributes, secretVersions } : attributes);
}
