// Loads the server's plan for the rollback of a config change, and turns it into a change for the release dialog.

import type { Config, ConfigName, HistoryRow } from '../../api/configTypes';
import { get } from '../../api/requests';
import { historicalAttributes } from './attributes';
import { type ConfigRights, nameOf, fetchConfigRights } from './publishedVersions';
import { type Change, changeOf, changedAttributes } from './releases';

export interface PreviousVersion {
  /** The history row that stores the content. */
  historyId: string;
  /** The number of the version in the history list. */
  version: string;
  /** `null` if the row of its publish has expired. */
  atMs: number | null;
  user: string;
  message: string;
}

export interface RollbackPlan {
  outcome: 'noHistory' | 'restore' | 'created' | 'unchanged' | 'gray' | 'rotation';
  /** The stable version that the plan applies to. */
  md5: string | null;
  previous: PreviousVersion | null;
  /** The number of later changes, which are reverted too. */
  laterChanges: number;
  /** The release of the secret rotation that is skipped or selected. */
  rotation: number | null;
  isRecreated: boolean;
  isGrayRunning: boolean;
}

export interface Rollback extends RollbackPlan {
  /** Restores the previous content, or deletes a config that the selected change has created. */
  change: Change | null;
  rights: ConfigRights;
}

/** `changedAtMs`: the audit timestamp of the change; defaults to the latest change. */
export const fetchRollbackPlan = (config: ConfigName, changedAtMs?: number): Promise<RollbackPlan> =>
  get('v3/console/rnacos/releases/rollback', { ...nameOf(config), changedAtMs });

/** Whether the config already matches the rollback target. */
export const matchesRollback = (change: Change): boolean =>
  change.before?.content === change.after?.content && changedAttributes(change).length === 0;

export async function prepareRollback(config: ConfigName, changedAtMs?: number): Promise<Rollback> {
  const name = nameOf(config);
  // The config is read first: if it changes before the plan is made, the server rejects the rollback as a conflict.
  const [current, rights] = await Promise.all([
    get<Config | null>('v3/console/cs/config', { ...name }),
    fetchConfigRights(name),
  ]);
  const plan = await fetchRollbackPlan(name, changedAtMs);
  if (plan.outcome === 'created' && changedAtMs !== undefined)
    return { ...plan, rights, change: changeOf(name, current, null, {}) };
  if (plan.outcome !== 'restore' || !plan.previous) return { ...plan, rights, change: null };

  const row = await get<HistoryRow>('v3/console/cs/history', { ...name, nid: plan.previous.historyId });
  return { ...plan, rights, change: changeOf(name, current, row.content ?? '', historicalAttributes(row, current)) };
}
