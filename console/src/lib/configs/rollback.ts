// Loads the server's plan for the rollback of a config change, and turns it into a change for the release dialog.

import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { historicalAttributes } from './attributes';
import { type ConfigRights, nameOf, fetchConfigRights } from './publishedVersions';
import { type Change, changeOf, changedAttributes } from './releases';

export type PreviousVersion = Schemas['PreviousVersion'];

export type RollbackPlan = Schemas['RollbackPlan'];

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
  const [current, rights] = await Promise.all([get('v3/console/cs/config', { ...name }), fetchConfigRights(name)]);
  const plan = await fetchRollbackPlan(name, changedAtMs);
  if (plan.outcome === 'created' && changedAtMs !== undefined)
    return { ...plan, rights, change: changeOf(name, current, null, {}) };
  if (plan.outcome !== 'restore' || !plan.previous) return { ...plan, rights, change: null };

  const row = await get('v3/console/cs/history', { ...name, nid: plan.previous.historyId });
  return { ...plan, rights, change: changeOf(name, current, row.content ?? '', historicalAttributes(row, current)) };
}
