// Determines the allowed release modes with dry runs.

import { ApiError } from '../../api/requests';
import type { ConfigRights } from '../../lib/configs/publishedVersions';
import { type ReleaseOptions, needsApproval } from '../../lib/configs/releases';

export interface ReleaseCheck<Answer> {
  /** Dry runs do not report the required count, so `approvals` is 1 if any are needed. */
  rights: ConfigRights;
  /** The dry run result for the default mode: publish, or else propose. */
  dry?: Answer;
  /** Why the server would reject that mode. */
  obstacle?: ApiError;
}

/** Any reason will do for a dry run. */
const DRY: ReleaseOptions = { reason: '', dryRun: true };

/** Whether the error is permanent. An unreachable node may recover. */
const isFinal = (error: unknown): error is ApiError =>
  error instanceof ApiError && error.status >= 200 && error.status < 500;

export async function checkRelease<Answer>(
  send: (route: ReleaseOptions) => Promise<Answer>,
  canWrite: boolean,
): Promise<ReleaseCheck<Answer>> {
  const tryOut = (route: Partial<ReleaseOptions>): Promise<{ dry?: Answer; error?: unknown }> =>
    send({ ...DRY, ...route }).then(
      dry => ({ dry }),
      (error: unknown) => ({ error }),
    );
  const now = canWrite ? await tryOut({}) : {};
  const write = canWrite && !(now.error instanceof ApiError && now.error.isForbidden);
  const isRuled = needsApproval(now.error);
  const [usual, emergency] = await Promise.all([
    write && !isRuled ? now : tryOut({ propose: true }),
    isRuled && tryOut({ emergencyReason: 'dry run' }),
  ]);
  // Other failures are reported by the real request, which can be repeated.
  const obstacle = isFinal(usual.error) ? usual.error : undefined;
  return {
    rights: { write, approvals: Number(isRuled), emergency: emergency !== false && !needsApproval(emergency.error) },
    dry: usual.dry,
    obstacle,
  };
}
