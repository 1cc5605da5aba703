// The plan of an open dialog, with the decisions that the user makes there.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useId, useMemo, useState } from 'react';
import {
  type Plan,
  type PlanItem,
  type PlanRequest,
  fetchPlan,
  isHeldBack,
  selectionOf,
  targetNameOf,
  withItems,
} from '../../lib/environments/promotionPlan';

/** What the user has decided about the held keys of a config. */
export interface Decisions {
  /** These follow the source. */
  confirmedKeys: string[];
  /** These stay as they are in the target. */
  keptKeys: string[];
}

export const UNDECIDED: Decisions = { confirmedKeys: [], keptKeys: [] };

/** A config that the plan holds back. */
export interface Hold {
  /** As planned without decisions. */
  item: PlanItem;
  /** As planned with them. */
  current: PlanItem;
  decisions: Decisions;
}

/** A decision applies only to the source, the target and the explanation that the user has seen. */
const holdIdOf = (request: PlanRequest, item: PlanItem): string =>
  JSON.stringify([item.source.namespaceId, request.targetNamespaceId, targetNameOf(item), item.reason, item.cause]);

/** The published content must match the preview, so a plan is fetched again only after a conflict. */
const FETCH_ONCE = { staleTime: 'static', gcTime: 0, retry: false } as const;

/** Names only the configs that applications write. Naming all would also ask for those with another suffix. */
async function addApplicationData(plan: Plan, request: PlanRequest, signal: AbortSignal): Promise<Plan> {
  const configs = plan.items.filter(item => item.reason === 'application-data').map(selectionOf);
  const named = await fetchPlan({ ...request, configs, skipApplicationData: false }, signal);
  return withItems(plan, named.items);
}

export function useConfirmedPlan(request: PlanRequest, withApplicationData: boolean, isEnabled: boolean) {
  const id = useId();
  const [progress, setProgress] = useState<{ read: number; all: number } | null>(null);
  const [decisionsById, setDecisionsById] = useState<Partial<Record<string, Decisions>>>({});
  const unconfirmed = useQuery({
    ...FETCH_ONCE,
    queryKey: ['promotion plan', id, request, withApplicationData],
    queryFn: async ({ signal }) => {
      const reading = fetchPlan(request, signal, (read, all) => setProgress({ read, all }));
      const plan = await reading.finally(() => setProgress(null));
      return withApplicationData ? addApplicationData(plan, request, signal) : plan;
    },
    enabled: isEnabled,
  });

  // Only the configs with decisions are planned again, each by its name.
  const held = unconfirmed.data?.items.filter(isHeldBack) ?? [];
  const decisionsOf = (item: PlanItem): Decisions => decisionsById[holdIdOf(request, item)] ?? UNDECIDED;
  const configs = held
    .map(item => ({ ...selectionOf(item), ...decisionsOf(item) }))
    .filter(one => one.confirmedKeys.length + one.keptKeys.length > 0);
  const confirmed = useQuery({
    ...FETCH_ONCE,
    queryKey: ['confirmed plan', id, unconfirmed.dataUpdatedAt, configs],
    queryFn: ({ signal }) => fetchPlan({ ...request, configs, skipApplicationData: false }, signal),
    enabled: configs.length > 0,
    placeholderData: keepPreviousData,
  });
  const replanned = configs.length > 0 ? confirmed.data?.items : undefined;
  const plan = useMemo(
    () => unconfirmed.data && withItems(unconfirmed.data, replanned ?? []),
    [unconfirmed.data, replanned],
  );
  const currentByName = new Map(replanned?.map(item => [targetNameOf(item), item]));

  const error = unconfirmed.error ?? confirmed.error;
  const isFetching = unconfirmed.isFetching || confirmed.isFetching;
  return {
    plan,
    holds: held.map((item): Hold => ({
      item,
      current: currentByName.get(targetNameOf(item)) ?? item,
      decisions: decisionsOf(item),
    })),
    /** Replaces the decisions about these configs. */
    decide: (byItem: [PlanItem, Decisions][]): void =>
      setDecisionsById({
        ...decisionsById,
        ...Object.fromEntries(byItem.map(([item, decisions]) => [holdIdOf(request, item), decisions])),
      }),
    /** Whether the plan matches the request and all decisions. */
    isCurrent: plan !== undefined && !isFetching && !error,
    /** Changes with the plan. */
    version: [unconfirmed.dataUpdatedAt, confirmed.dataUpdatedAt],
    progress,
    error,
    refetch: unconfirmed.refetch,
  };
}
