import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';

export const FOLLOW = 'v3/console/rnacos/follow';

export const useFollow = (enabled = true, refetchInterval = 3_000) =>
  useQuery({ queryKey: ['follow'], queryFn: () => get(FOLLOW), enabled, refetchInterval });
