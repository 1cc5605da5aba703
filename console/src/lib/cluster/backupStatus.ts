import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';

/** The scheduled backups of the node that serves the console. */
export const useBackups = (enabled = true) =>
  useQuery({
    queryKey: ['backups'],
    enabled,
    queryFn: () => get('v3/console/rnacos/backups'),
    refetchInterval: 10_000,
  });
