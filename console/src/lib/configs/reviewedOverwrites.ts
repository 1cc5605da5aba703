// The routes for import and clone take no MD5s. So the console checks itself that what the user has reviewed is still true.

import type { ConfigName } from '../../api/configTypes';
import { fetchNewestVersion } from './publishedVersions';
import { conflictError } from './releases';

/** What the dialog of an import or clone has shown: the plan of its dry run, and the diffs that the user has opened. */
export class ReviewedOverwrites {
  private plan?: { shown: Promise<unknown>; repeat: () => Promise<unknown> };
  private readonly diffs = new Map<string, { name: ConfigName; md5: string }>();

  recordPlan(shown: Promise<unknown>, repeat: () => Promise<unknown>): void {
    // The dialog reports a failed dry run. It leaves no plan to compare.
    this.plan = { shown: shown.catch(() => undefined), repeat };
  }

  recordDiff(name: ConfigName, md5: string): void {
    this.diffs.set(JSON.stringify(name), { name, md5 });
  }

  /** Throws a conflict if another user has changed a target config since the review. */
  async assertCurrent(): Promise<void> {
    const checks = [...this.diffs.values()].map(
      async ({ name, md5 }) => ((await fetchNewestVersion(name))?.md5 ?? '') === md5,
    );
    const results = await Promise.all([this.isPlanCurrent(), ...checks]);
    if (results.every(Boolean)) return;
    this.diffs.clear();
    throw conflictError();
  }

  private async isPlanCurrent(): Promise<boolean> {
    const { plan } = this;
    const shown = await plan?.shown;
    if (!plan || shown === undefined) return true;
    return JSON.stringify(await plan.repeat()) === JSON.stringify(shown);
  }
}
