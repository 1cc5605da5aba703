// The server's plan for a promotion or a clone (docs/reference/api-extensions.md). The console shows it, and releases its changes.

import { postJson } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { type Change, type Version, versionOf } from '../configs/releases';

export type PlanRequest = Omit<Schemas['PromotionRequest'], 'cursor'>;

export type PlanItem = Schemas['PromotionItem'];

export type Plan = Required<Pick<Schemas['PromotionPlan'], 'items' | 'entries' | 'warnings'>>;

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
  const entries: Plan['entries'] = [];
  const warnings = new Set<string>();
  for (const batch of batchesOf(request)) {
    let cursor: string | undefined;
    do {
      signal.throwIfAborted();
      const page = await postJson('v3/console/rnacos/configs/promotion', {}, { ...batch, cursor });
      items.push(...page.items);
      entries.push(...(page.entries ?? []));
      for (const warning of page.warnings ?? []) warnings.add(warning);
      onProgress?.(items.length, request.configs?.length ?? page.total);
      cursor = page.nextCursor ?? undefined;
    } while (cursor);
  }
  return { items, entries, warnings: [...warnings] };
}

/** The name of a config in the target. It is unique within a plan. */
export const targetNameOf = ({ groupName, dataId }: PlanItem): string => `${groupName}/${dataId}`;

/** Selects the config of an item for another plan. */
export const selectionOf = ({ source, groupName, dataId }: PlanItem) => ({
  namespaceId: source.namespaceId,
  groupName: source.groupName,
  dataId: source.dataId,
  targetGroupName: groupName,
  targetDataId: dataId,
});

/** The plan with some items replaced by those of a later plan. */
export function withItems(plan: Plan, replanned: readonly PlanItem[]): Plan {
  const byName = new Map(replanned.map(item => [targetNameOf(item), item]));
  return { ...plan, items: plan.items.map(item => byName.get(targetNameOf(item)) ?? item) };
}

export const isHeldBack = (item: PlanItem): boolean => item.action === 'hold';

/** The changes of a plan, for the release dialog. */
export function changesOf(items: readonly PlanItem[]): Change[] {
  return items.flatMap(({ change: planned, before: replaced }) => {
    if (!planned) return [];
    const { namespaceId, groupName, dataId, md5 } = planned;
    const before = replaced ? plannedVersion(replaced) : null;
    return [{ namespaceId, groupName, dataId, md5, before, after: plannedVersion(planned), planned }];
  });
}

/** Unlike other responses, a plan has `secretVersions` also for a config without secrets. */
function plannedVersion({
  content,
  secretVersions,
  ...attributes
}: Omit<Schemas['ReplacedVersion'], 'lastChange'>): Version {
  const usesSecrets = Object.keys(secretVersions).length > 0;
  return versionOf(content, usesSecrets ? { ...attributes, secretVersions } : attributes);
}
