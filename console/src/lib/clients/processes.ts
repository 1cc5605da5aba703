// Processes of applications, as the server puts them together from their connections. An SDK opens one connection for
// configs and another one for services.

export interface Connection {
  id: string;
  clientIp: string;
  /** Address and port of the connection. */
  remote: string;
  version: string;
  appName: string;
  namespace: string;
  labels: [string, string][];
  registeredMs: number;
  heardMs: number;
}

export interface Connected {
  node: number;
  client: Connection;
}

export interface Process {
  /** The address that the client reports. */
  ip: string;
  /** Empty if it has no name. */
  application: string;
  sdk: string;
  /**
   * Greater than 1 if identical processes share this address. Their connections are indistinguishable, so they are grouped.
   */
  count: number;
  begunMs: number;
  /** The oldest ones, at least one. */
  connections: Connected[];
}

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
