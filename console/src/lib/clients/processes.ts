// Processes of applications, as the server puts them together from their connections. An SDK opens one connection for
// configs and another one for services.

import type { Schemas } from '../../api/schema';

export type Connection = Schemas['ConnectedClient'];

export type Connected = Schemas['Connection'];

export type Process = Schemas['Process'];

/** Labels that SDKs send by themselves. */
const OF_THE_SDK = new Set([
  'source',
  'module',
  'AppName',
  'taskId',
  'tenant',
  'vipserver_tag',
  'Vipserver-Tag',
  'Amory-Tag',
  'Location-Tag',
]);

export const moduleOf = ({ client }: Connected): string => client.labels.find(([name]) => name === 'module')?.[1] ?? '';

/** Java sends `unknown` if the application has no name. */
export const applicationNamed = (name: string | undefined): string => (!name || name === 'unknown' ? '' : name);

/** Labels from the settings of the application. Those that every SDK sends are left out. */
export function labelsOf({ connections }: Process): string[] {
  const set = connections
    .flatMap(({ client }) => client.labels)
    .filter(([name, value]) => value !== '' && !OF_THE_SDK.has(name));
  return [...new Set(set.map(([name, value]) => `${name}=${value}`))];
}

/** Names the page of a process. */
export const idOf = ({ connections }: Process): string => connections[0]!.client.id;
