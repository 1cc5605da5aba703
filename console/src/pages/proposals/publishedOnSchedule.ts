// Tells from the audit log whether a proposal was published on schedule. The proposal itself only names the user who set the time.

import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';
import { isByServer, proposalIdOf } from '../../lib/audit/rowFormat';
import { ACTIVITY } from '../../lib/audit/activityEvents';
import type { Proposal } from '../../lib/proposals/proposalStatus';

export function useWasPublishedOnSchedule({ id, phase, endedMs }: Proposal): boolean {
  const { data } = useQuery({
    queryKey: ['was timed', id],
    enabled: phase === 'published',
    queryFn: async () => {
      const { items } = await get(ACTIVITY, {
        action: 'proposal.publish',
        fromMs: endedMs,
        toMs: endedMs + 1,
        pageSize: 100,
      });
      return items.some(row => isByServer(row) && proposalIdOf(row) === id);
    },
    retry: false,
  });
  return data ?? false;
}
