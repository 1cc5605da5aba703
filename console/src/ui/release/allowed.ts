// Determines the allowed release modes with dry runs.

import { Refusal } from '../../api';
import type { ConfigRights } from '../../lib/published';
import { type Route, needsApproval } from '../../lib/release';

export interface Outlook<Answer> {
  /** Dry runs do not report the required count, so `approvals` is 1 if any are needed. */
  rights: ConfigRights;
  /** The dry run result for the default mode: publish, or else propose. */
  dry?: Answer;
  /** Why the server would reject that mode. */
  obstacle?: Refusal;
}

/** Any reason will do for a dry run. */
const DRY: Route = { reason: '', dryRun: true };

/** Whether the error is permanent. An unreachable node may recover. */
const isFinal = (error: unknown): error is Refusal => error instanceof Refusal && error.status >= 200 && error.status < 500;

export async function lookAhead<Answer>(send: (route: Route) => Promise<Answer>, canWrite: boolean): Promise<Outlook<Answer>> {
  const tryOut = (route: Partial<Route>): Promise<{ dry?: Answer; error?: unknown }> =>
    send({ ...DRY, ...route }).then(
      dry => ({ dry }),
      (error: unknown) => ({ error }),
    );
  const now = canWrite ? await tryOut({}) : {};
  const write = canWrite && !(now.error instanceof Refusal && now.error.isForbidden);
  const isRuled = needsApproval(now.error);
  const [usual, emergency] = await Promise.all([write && !isRuled ? now : tryOut({ propose: true }), isRuled && tryOut({ emergencyReason: 'dry run' })]);
  // Other failures are reported by the real request, which can be repeated.
  const obstacle = isFinal(usual.error) ? usual.error : undefined;
  return { rights: { write, approvals: Number(isRuled), emergency: emergency !== false && !needsApproval(emergency.error) }, dry: usual.dry, obstacle };
}
