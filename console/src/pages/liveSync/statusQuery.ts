import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';
import type { Status } from '../../lib/migration/liveSync';

export const FOLLOW = 'v3/console/rnacos/follow';

export const useFollow = () =>
  useQuery({ queryKey: ['follow'], queryFn: () => get<Status | null>(FOLLOW), refetchInterval: 3_000 });
