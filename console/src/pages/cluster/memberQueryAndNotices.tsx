import { useQuery } from '@tanstack/react-query';
import type { Member } from '../../api/clusterTypes';
import { get } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';

export const useMembers = (enabled = true) =>
  useQuery({
    queryKey: ['members'],
    enabled,
    queryFn: () => get('v3/console/rnacos/members'),
    refetchInterval: 5_000,
  });

/** Notices from the nodes that require operator action by a deadline. */
export function Notices({ members }: { members: Member[] }) {
  const sentences = [...new Set(members.flatMap(one => one.notices))];
  return sentences.map(sentence => (
    <div key={sentence} className="note warn" role="status">
      <p>{localizeMessage(sentence)}</p>
    </div>
  ));
}
