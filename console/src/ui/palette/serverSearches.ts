// Server-side searches for the command palette, each with a small result limit.

import { keepPreviousData, useQueries } from '@tanstack/react-query';
import type { ConfigHit } from '../../api/configTypes';
import { type Params, get } from '../../api/requests';
import type { MachineInstance, ServiceHit } from '../../api/serviceTypes';
import { type AiHit, findAi } from '../../lib/ai/entries';
import { lostNamed } from '../../lib/services/lostServiceFilter';
import { bestMatches, hasWords, isLikeAddress, interpretationsOf } from '../../lib/navigation/paletteQuery';
import { useReadable, useRights, useSession } from '../../session';
import { useNamespaceName } from '../namespaceLabels';

/** Maximum number of results fetched per kind; the best are shown. */
const ASKED = 30;
const CONTENTS = 4;
/** A shorter text is in nearly every config. A Chinese word often has only two characters, and is rare enough. */
const isSearchedInContent = (text: string): boolean => text.length >= (/\P{ASCII}/u.test(text) ? 2 : 3);

type NamedService = Pick<ServiceHit, 'namespaceId' | 'groupName' | 'name'>;

export interface SearchResults {
  configs: ConfigHit[];
  contents: ConfigHit[];
  /** Also those that have lost their last instance. */
  services: NamedService[];
  ai: AiHit[];
  machines: MachineInstance[];
  users: string[];
  /** Whether all names that were found belong to the text. */
  areNamesDone: boolean;
  /** Whether the first result is final. Matches in content count only if no name matches. */
  isDone: boolean;
}

const findConfigs = async (params: Params): Promise<ConfigHit[]> =>
  (await get('v3/console/rnacos/configs', { ...params, withoutAi: true, uncreated: true })).pageItems;

async function findServices(params: Params & { name: string }): Promise<NamedService[]> {
  const { pageItems, lost } = await get('v3/console/rnacos/services', {
    ...params,
    uncreated: true,
  });
  return [...pageItems, ...lostNamed(lost, params.name)];
}

/** `isRested`: typing has paused, so the content of configs is searched too. */
export function useSearchResults(text: string, isRested: boolean): SearchResults {
  const rights = useRights();
  const { isAdministrator } = useSession();
  const place = useNamespaceName();
  const readings = interpretationsOf(text, useReadable());
  const [configs, services] = [rights.any('r', 'config'), rights.any('r', 'naming')];
  const search = <T>(what: string, enabled: boolean, ask: () => Promise<T>) => ({
    queryKey: ['palette', what, text, readings],
    enabled: enabled && text !== '',
    queryFn: ask,
    placeholderData: keepPreviousData,
    staleTime: 5_000,
    retry: false,
  });
  /** Results for all interpretations of the query where every word matches the name or location. `namesOf` returns the name first. */
  const byWords = async <One extends { namespaceId: string }>(
    ask: (params: Params & { name: string }) => Promise<One[]>,
    namesOf: (one: One) => string[],
  ): Promise<One[]> => {
    const found = (await Promise.all(readings.map(reading => ask({ ...reading, pageNo: 1, pageSize: ASKED })))).flat();
    const once = new Map(found.map(one => [JSON.stringify([one.namespaceId, namesOf(one)]), one]));
    const fitting = [...once.values()].filter(one =>
      hasWords(text, [...namesOf(one), one.namespaceId, place(one.namespaceId)]),
    );
    return bestMatches(fitting, one => namesOf(one)[0]!, readings[0]!.name);
  };
  const found = useQueries({
    queries: [
      search('configs', configs, () => byWords(findConfigs, one => [one.dataId, one.groupName])),
      search('contents', configs && isRested && isSearchedInContent(text), () =>
        findConfigs({ content: text, withText: true, pageNo: 1, pageSize: CONTENTS }),
      ),
      search('services', services, () => byWords(findServices, one => [one.name, one.groupName])),
      search('ai', rights.any('r', 'ai'), () =>
        byWords(
          async params => (await findAi(params)).pageItems,
          one => [one.name, one.kind],
        ),
      ),
      search('machines', services && isLikeAddress(text), () => get('v3/console/rnacos/machines', { address: text })),
      search('users', isAdministrator, () => get('v3/auth/user/search', { username: text })),
    ],
  });
  const [named, holding, offered, ai, machines, users] = found;
  if (text === '')
    return {
      configs: [],
      contents: [],
      services: [],
      ai: [],
      machines: [],
      users: [],
      areNamesDone: true,
      isDone: true,
    };
  const areNamesDone = found.every(one => one === holding || !one.isFetching);
  const hasNamedResult = [named, offered, ai].some(one => one.data?.length);
  const isContentPending = configs && isSearchedInContent(text) && (!isRested || holding.isFetching);
  return {
    configs: named.data ?? [],
    contents: isSearchedInContent(text) ? (holding.data ?? []) : [],
    services: offered.data ?? [],
    ai: ai.data ?? [],
    machines: isLikeAddress(text) ? (machines.data ?? []) : [],
    users: users.data ?? [],
    areNamesDone,
    isDone: areNamesDone && (hasNamedResult || !isContentPending),
  };
}
