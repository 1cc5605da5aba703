// The plan of an open dialog, with the keys that the user confirms there.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useId, useMemo, useState } from 'react';
import {
  type PlanItem,
  type PlanRequest,
  fetchPlan,
  isHeldBack,
  targetNameOf,
  withConfirmedKeys,
} from '../../lib/environments/promotionPlan';

/** A config that the plan holds back unless keys are confirmed. */
export interface Hold {
  /** As planned without confirmations. */
  item: PlanItem;
  /** As planned with them. */
  current: PlanItem;
  confirmedKeys: string[];
}

/** Confirmed keys by `holdIdOf`. */
type Confirmations = Partial<Record<string, string[]>>;

/** A confirmation applies only to the source, the target and the reason that the user has seen. */
const holdIdOf = (request: PlanRequest, item: PlanItem): string =>
  JSON.stringify([item.source.namespaceId, request.targetNamespaceId, targetNameOf(item), item.reason]);

/** The published content must match the preview, so a plan is fetched again only after a conflict. */
const FETCH_ONCE = { staleTime: 'static', gcTime: 0, retry: false } as const;

export function useConfirmedPlan(request: PlanRequest, isEnabled: boolean) {
  const id = useId();
  const [progress, setProgress] = useState<{ read: number; all: number } | null>(null);
  const [confirmations, setConfirmations] = useState<Confirmations>({});
  const unconfirmed = useQuery({
    ...FETCH_ONCE,
    queryKey: ['promotion plan', id, request],
    queryFn: ({ signal }) =>
      fetchPlan(request, signal, (read, all) => setProgress({ read, all })).finally(() => setProgress(null)),
    enabled: isEnabled,
  });

  // Only the configs with confirmed keys are planned again.
  const held = unconfirmed.data?.items.filter(isHeldBack) ?? [];
  const confirmedKeysOf = (item: PlanItem): string[] => confirmations[holdIdOf(request, item)] ?? [];
  const configs = held
    .map(item => withConfirmedKeys(item, confirmedKeysOf(item)))
    .filter(one => one.confirmedKeys.length > 0);
  const confirmed = useQuery({
    ...FETCH_ONCE,
    queryKey: ['confirmed plan', id, unconfirmed.dataUpdatedAt, configs],
    queryFn: ({ signal }) => fetchPlan({ ...request, configs }, signal),
    enabled: configs.length > 0,
    placeholderData: keepPreviousData,
  });
  const confirmedItems = configs.length > 0 ? confirmed.data?.items : undefined;
  const replanned = useMemo(() => new Map(confirmedItems?.map(item => [targetNameOf(item), item])), [confirmedItems]);
  const plan = useMemo(
    () =>
      unconfirmed.data && {
        ...unconfirmed.data,
        items: unconfirmed.data.items.map(item => replanned.get(targetNameOf(item)) ?? item),
      },
    [unconfirmed.data, replanned],
  );

  const error = unconfirmed.error ?? confirmed.error;
  const isFetching = unconfirmed.isFetching || confirmed.isFetching;
  return {
    plan,
    holds: held.map((item): Hold => ({
      item,
      current: replanned.get(targetNameOf(item)) ?? item,
      confirmedKeys: confirmedKeysOf(item),
    })),
    /** Replaces the confirmed keys of these configs. */
    confirm: (keysByItem: [PlanItem, string[]][]): void =>
      setConfirmations({
        ...confirmations,
        ...Object.fromEntries(keysByItem.map(([item, keys]) => [holdIdOf(request, item), keys])),
      }),
    /** Whether the plan matches the request and all confirmations. */
    isCurrent: plan !== undefined && !isFetching && !error,
    /** Changes with the plan. */
    version: [unconfirmed.dataUpdatedAt, confirmed.dataUpdatedAt],
    progress,
    error,
    refetch: unconfirmed.refetch,
  };
}
