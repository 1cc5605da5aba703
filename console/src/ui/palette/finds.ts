// What the server finds for the text in the palette. Each search has a small bound.

import { keepPreviousData, useQueries } from '@tanstack/react-query';
import { type ConfigHit, type Lost, type MachineInstance, type Page, type ServiceHit, get } from '../../api';
import { lostNamed } from '../../lib/lost';
import { best, isLikeAddress } from '../../lib/wanted';
import { useRights, useSession } from '../../session';

/** So many names of a kind are asked for; the best of them are shown. */
const ASKED = 30;
const CONTENTS = 4;
/** A shorter text is in nearly every config. */
const CONTENT_CHARACTERS_MIN = 3;

type NamedService = Pick<ServiceHit, 'namespaceId' | 'groupName' | 'name'>;

export interface Finds {
  configs: ConfigHit[];
  contents: ConfigHit[];
  /** Also those that have lost their last instance. */
  services: NamedService[];
  machines: MachineInstance[];
  users: string[];
  /** Whether all names that were found belong to the text. */
  isDone: boolean;
}

/** `isRested`: nobody has typed for a while, so the texts of configs are searched, too. */
export function useFinds(text: string, isRested: boolean): Finds {
  const rights = useRights();
  const { isAdministrator } = useSession();
  const [configs, services] = [rights.any('r', 'config'), rights.any('r', 'naming')];
  const search = <T,>(what: string, enabled: boolean, ask: () => Promise<T>) => ({
    queryKey: ['palette', what, text],
    enabled: enabled && text !== '',
    queryFn: ask,
    placeholderData: keepPreviousData,
    staleTime: 5_000,
    retry: false,
  });
  const found = useQueries({
    queries: [
      search('configs', configs, () => get<Page<ConfigHit>>('v3/console/rnacos/configs', { name: text, pageNo: 1, pageSize: ASKED })),
      search('contents', configs && isRested && text.length >= CONTENT_CHARACTERS_MIN, () => get<Page<ConfigHit>>('v3/console/rnacos/configs', { content: text, pageNo: 1, pageSize: CONTENTS })),
      search('services', services, () => get<Page<ServiceHit> & { lost?: Lost[] }>('v3/console/rnacos/services', { name: text, pageNo: 1, pageSize: ASKED })),
      search('machines', services && isLikeAddress(text), () => get<MachineInstance[]>('v3/console/rnacos/machines', { address: text })),
      search('users', isAdministrator, () => get<string[]>('v3/auth/user/search', { username: text })),
    ],
  });
  const [named, holding, offered, machines, users] = found;
  if (text === '') return { configs: [], contents: [], services: [], machines: [], users: [], isDone: true };
  const listed = offered.data?.pageItems ?? [];
  const isListed = (lost: Lost): boolean => listed.some(one => one.namespaceId === lost.namespaceId && one.groupName === lost.groupName && one.name === lost.name);
  const gone = lostNamed(offered.data?.lost, text).filter(one => !isListed(one));
  return {
    configs: best(named.data?.pageItems ?? [], one => one.dataId, text),
    contents: text.length < CONTENT_CHARACTERS_MIN ? [] : (holding.data?.pageItems ?? []),
    services: best<NamedService>([...listed, ...gone], one => one.name, text),
    machines: isLikeAddress(text) ? (machines.data ?? []) : [],
    users: users.data ?? [],
    isDone: found.every(one => one === holding || !one.isFetching),
  };
}
