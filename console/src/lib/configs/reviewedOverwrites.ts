// The routes for import and clone take no MD5s. So the console checks itself that what the user has reviewed is still true.

import { conflictError } from './releases';

/** The plan, with its diffs, that the dialog of an import or clone has shown. */
export class ReviewedOverwrites {
  private plan?: { shown: Promise<unknown>; repeat: () => Promise<unknown> };

  recordPlan(shown: Promise<unknown>, repeat: () => Promise<unknown>): void {
    // The dialog reports a failed dry run. It leaves no plan to compare.
    this.plan = { shown: shown.catch(() => undefined), repeat };
  }

  /** Throws a conflict if the server now has another plan. */
  async assertCurrent(): Promise<void> {
    const { plan } = this;
    const shown = await plan?.shown;
    if (!plan || shown === undefined) return;
    if (JSON.stringify(await plan.repeat()) !== JSON.stringify(shown)) throw conflictError();
  }
}
