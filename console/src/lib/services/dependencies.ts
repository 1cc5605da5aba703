// Service dependencies: callers, called services and configs.

import { useQuery } from '@tanstack/react-query';
import type { ConfigName } from '../../api/configTypes';
import { get } from '../../api/requests';
import type { ServiceName } from './instanceOverrides';
import { joinList } from '../common/punctuation';

export interface NamedService {
  namespaceId: string;
  groupName: string;
  name: string;
}

export interface Callers {
  /** Services that these clients offer themselves. */
  services: NamedService[];
  application: string;
  sdk: string;
  count: number;
  /** A sample of their addresses. */
  addresses: string[];
  configs: ConfigName[];
}

export interface Dependencies {
  /** The total number of subscribers, including those that were not inspected. */
  callerCount: number;
  callers: Callers[];
  called: (NamedService & { instances: number; healthy: number })[];
  configs: ConfigName[];
  /** False if another process at the same address may be meant. */
  isCertain: boolean;
  silent: number[];
}

export const useDependencies = (service: ServiceName, isWanted = true) =>
  useQuery({
    queryKey: ['neighbours', service],
    enabled: isWanted,
    queryFn: () => get<Dependencies>('v3/console/rnacos/services/neighbours', { ...service }),
    refetchInterval: 15_000,
    retry: false,
  });

/** The display name of callers: their services, application or address, in that order of preference. */
export const callerName = ({ services, application, addresses }: Callers): string =>
  joinList([...new Set(services.map(one => one.name))]) || application || addresses[0] || '–';
