import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';

export const JOB = 'v3/console/rnacos/import/job';

const RUNNING_MS = 700;
const RESTING_MS = 10_000;

export const useJob = () =>
  useQuery({
    queryKey: ['import'],
    queryFn: () => get(JOB),
    refetchInterval: ({ state }) => (state.data?.state === 'running' ? RUNNING_MS : RESTING_MS),
  });
