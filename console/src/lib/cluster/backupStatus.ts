import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';

interface Backups {
  node: number;
  plan: { dir: string; everyMs: number; keep: number } | null;
  last: { goodMs: number; bytes: number; failures: number; failure: string };
}

/** The scheduled backups of the node that serves the console. */
export const useBackups = (enabled = true) =>
  useQuery({
    queryKey: ['backups'],
    enabled,
    queryFn: () => get<Backups>('v3/console/rnacos/backups'),
    refetchInterval: 10_000,
  });
