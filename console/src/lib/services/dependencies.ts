// Service dependencies: callers, called services and configs.

import { useQuery } from '@tanstack/react-query';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { ServiceName } from './instanceOverrides';
import { joinList } from '../common/punctuation';

export type NamedService = Schemas['ServiceKey'];

export type Callers = Schemas['Callers'];

export type Dependencies = Schemas['Dependencies'];

export const useDependencies = (service: ServiceName, isWanted = true) =>
  useQuery({
    queryKey: ['neighbours', service],
    enabled: isWanted,
    queryFn: () => get('v3/console/rnacos/services/neighbours', { ...service }),
    refetchInterval: 15_000,
    retry: false,
  });

/** The display name of callers: their services, application or address, in that order of preference. */
export const callerName = ({ services, application, addresses }: Callers): string =>
  joinList([...new Set(services.map(one => one.name))]) || application || addresses[0] || '–';
