// How to connect the first application, with the address of this server. docs/getting-started.md has whole programs.

import { useQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type ConfigName, base, get } from '../../api';
import { useReadable, useRights, useSession } from '../../session';
import { Command } from '../../ui/copy';
import { FromNacos } from '../import/link';

/** The config that the examples read. */
interface Example extends ConfigName {
  exists: boolean;
}

interface Address {
  host: string;
  port: string;
  /** The base URL of the HTTP API. */
  url: string;
}

/** As in docs/getting-started.md. */
const FIRST_CONFIG: ConfigName = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'app.yaml' };

/** SDKs use the namespace `public` unless another one is set. */
const unlessPublic = (namespaceId: string, code: string): string => (namespaceId === 'public' ? '' : code);

const LANGUAGES: { name: string; install: string; code: (address: Address, config: Example) => string }[] = [
  {
    name: 'Java (Spring)',
    install: 'com.alibaba.cloud:spring-cloud-starter-alibaba-nacos-config\ncom.alibaba.cloud:spring-cloud-starter-alibaba-nacos-discovery',
    code: ({ host, port }, { namespaceId, groupName, dataId }) => `# application.properties
spring.application.name=shop
spring.cloud.nacos.server-addr=${host}:${port}${unlessPublic(namespaceId, `\nspring.cloud.nacos.config.namespace=${namespaceId}\nspring.cloud.nacos.discovery.namespace=${namespaceId}`)}
spring.config.import=optional:nacos:${dataId}${groupName === FIRST_CONFIG.groupName ? '' : `?group=${groupName}`}`,
  },
  {
    name: 'Go',
    install: 'go get github.com/nacos-group/nacos-sdk-go/v2@v2.3.5',
    code: ({ host, port }, { namespaceId, groupName, dataId }) => `settings := vo.NacosClientParam{
	ClientConfig:  constant.NewClientConfig(${unlessPublic(namespaceId, `constant.WithNamespaceId("${namespaceId}")`)}),
	ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig("${host}", ${port})},
}
configs, err := clients.NewConfigClient(settings)
content, err := configs.GetConfig(vo.ConfigParam{DataId: "${dataId}", Group: "${groupName}"})`,
  },
  {
    name: 'Python',
    install: 'pip install nacos-sdk-python==3.2.0',
    code: ({ host, port }, { namespaceId, groupName, dataId }) => `from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService

settings = ClientConfigBuilder().server_address("${host}:${port}")${unlessPublic(namespaceId, `.namespace_id("${namespaceId}")`)}.build()
configs = await NacosConfigService.create_config_service(settings)
content = await configs.get_config(ConfigParam(data_id="${dataId}", group="${groupName}"))`,
  },
  {
    name: 'Node',
    install: 'npm install nacos@2.6.3',
    code: ({ host, port }, { namespaceId, groupName, dataId }) => `const { NacosConfigClient } = require('nacos');

const configs = new NacosConfigClient({ serverAddr: '${host}:${port}'${unlessPublic(namespaceId, `, namespace: '${namespaceId}'`)} });
const content = await configs.getConfig('${dataId}', '${groupName}');`,
  },
  {
    name: 'curl',
    install: '',
    code: ({ url }, { namespaceId, groupName, dataId, exists }) => {
      const api = `${url}v1`;
      const name = `dataId=${dataId}&group=${groupName}${unlessPublic(namespaceId, `&tenant=${namespaceId}`)}`;
      // An example must not overwrite a real config.
      const publish = exists ? [] : [`curl -d '${name}&content=greeting: hello' ${api}/cs/configs`];
      return [`curl -d 'serviceName=example&ip=127.0.0.1&port=8080${unlessPublic(namespaceId, `&namespaceId=${namespaceId}`)}' ${api}/ns/instance`, ...publish, `curl '${api}/cs/configs?${name}'`].join('\n');
    },
  },
];

/**
 * The address for applications. Behind a port mapping or a proxy, that is the address of the page rather than the port of the
 * server. The console port does not serve applications, so there it is the server's port.
 */
function useAddress(): Address {
  const { httpPort } = useSession();
  const { hostname: host, port, protocol, origin } = location;
  const isOwnPort = port === String(httpPort);
  const queryFn = async (): Promise<boolean> => (await fetch(`${base()}v1/console/server/state`)).ok;
  const { data: servesApi = isOwnPort } = useQuery({ queryKey: ['serves applications'], queryFn, enabled: !isOwnPort, staleTime: 'static' });
  if (!servesApi) return { host, port: String(httpPort), url: `${protocol}//${host}:${httpPort}/nacos/` };
  // A proxy at the default port forwards no gRPC, so SDKs need the server's port.
  return { host, port: port || String(httpPort), url: `${origin}${base() === '/' ? '/nacos/' : base()}` };
}

/** The listeners of this many of the newest configs are counted: HTTP clients are in no other list. */
const LISTENED_MAX = 3;

async function hasClients(newest: ConfigName[], isAdministrator: boolean): Promise<boolean> {
  const listeners = newest.map(async name => (await get<{ listening: number }>('v3/console/rnacos/configs/listeners', { ...name, first: 0 })).listening);
  const connected = isAdministrator ? [get<{ totalCount: number }>('v3/console/rnacos/clients/processes', { pageNo: 1, pageSize: 1 }).then(found => found.totalCount)] : [];
  return (await Promise.all([...listeners, ...connected])).some(count => count > 0);
}

/**
 * Whether no application has connected yet, and a function that dismisses the help. The server knows only current connections,
 * so the browser remembers earlier ones. `services` and `configs` are undefined while loading.
 */
export function useIsUnused(services: number | undefined, configs: ConfigName[] | undefined): [boolean, () => void] {
  const { cluster, isAdministrator } = useSession();
  const canWrite = useRights().any('w', 'config');
  const key = `connected:${cluster}`;
  const [isHidden, setIsHidden] = useState(() => localStorage.getItem(key) !== null);
  const newest = configs?.slice(0, LISTENED_MAX).map(({ namespaceId, groupName, dataId }) => ({ namespaceId, groupName, dataId }));
  const isOpen = !isHidden && canWrite && services === 0 && newest !== undefined;
  const { data: isConnected } = useQuery({
    queryKey: ['has clients', newest],
    enabled: isOpen,
    queryFn: () => hasClients(newest!, isAdministrator),
    refetchInterval: ({ state }) => !state.data && 10_000,
    retry: false,
  });
  const isOver = isHidden || !!isConnected || !!services;
  useEffect(() => {
    try {
      if (isOver) localStorage.setItem(key, 'yes');
    } catch {
      // The store is full: the page asks the server again the next time.
    }
  }, [isOver, key]);
  return [isOpen && isConnected === false, () => setIsHidden(true)];
}

/** `config`: an existing config for the examples. `isEmpty`: the server has neither configs nor services. */
export function Connect({ config, isEmpty, onHide }: { config?: ConfigName; isEmpty: boolean; onHide: () => void }) {
  const { t } = useTranslation();
  const session = useSession();
  const [chosen, setChosen] = useState(0);
  const address = useAddress();
  const namespaceId = useReadable('config')[0]?.namespace ?? FIRST_CONFIG.namespaceId;
  const { install, code } = LANGUAGES[chosen]!;
  return (
    <>
      {isEmpty && (
        <>
          <div className="section">
            <h2>{t('Start with your data')}</h2>
          </div>
          <div className="bar row further">
            <p className="second">{session.isAdministrator ? t('Import an SQL dump, a zip file or a running server. You see a preview first.') : t('Create a config, or import a zip file.')}</p>
            <span className="grow" />
            <Link className="button" to="/configs">
              {t('Open configs')}
            </Link>
            <FromNacos isMain />
          </div>
        </>
      )}
      <div className="section">
        <h2>{t('Connect your first application')}</h2>
        <div className="row">
          {!isEmpty && <FromNacos />}
          <button type="button" className="button plain" onClick={onHide}>
            {t('Hide')}
          </button>
        </div>
      </div>
      <div className="bar">
        <fieldset className="segments">
          <legend className="hidden">{t('Language')}</legend>
          {LANGUAGES.map(({ name }, at) => (
            <label key={name}>
              <input type="radio" name="language" checked={chosen === at} onChange={() => setChosen(at)} />
              {name}
            </label>
          ))}
        </fieldset>
      </div>
      {install && <Command text={install} />}
      <Command text={code(address, { ...(config ?? { ...FIRST_CONFIG, namespaceId }), exists: config !== undefined })} />
      {session.loginsRequired && <p className="bar second further">{t('Client authentication is enabled: add a username and password.')}</p>}
    </>
  );
}
