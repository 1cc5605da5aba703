// Code that reads a config from this server, in several languages. docs/getting-started.md has whole programs.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../api/configTypes';
import { base } from '../api/requests';
import { useSession } from '../session';
import { Command } from './copyButton';

/** The config that the examples read. */
interface Example extends ConfigName {
  exists: boolean;
  /** Whether the example also registers a service. */
  registers: boolean;
}

interface Address {
  host: string;
  port: string;
  /** The base URL of the HTTP API. */
  url: string;
}

/** As in docs/getting-started.md. */
export const FIRST_CONFIG: ConfigName = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId: 'app.yaml' };

/** SDKs use the namespace `public` unless another one is set. */
const unlessPublic = (namespaceId: string, code: string): string => (namespaceId === 'public' ? '' : code);

const LANGUAGES: { name: string; install: string; code: (address: Address, config: Example) => string }[] = [
  {
    name: 'Java (Spring)',
    install:
      'com.alibaba.cloud:spring-cloud-starter-alibaba-nacos-config\ncom.alibaba.cloud:spring-cloud-starter-alibaba-nacos-discovery',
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
    code: (
      { host, port },
      { namespaceId, groupName, dataId },
    ) => `from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService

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
    code: ({ url }, { namespaceId, groupName, dataId, exists, registers }) => {
      const api = `${url}v1`;
      const encoded = (text: string): string => encodeURIComponent(text).replaceAll("'", '%27');
      const name = `dataId=${encoded(dataId)}&group=${encoded(groupName)}${unlessPublic(namespaceId, `&tenant=${encoded(namespaceId)}`)}`;
      const instance = `serviceName=example&ip=127.0.0.1&port=8080${unlessPublic(namespaceId, `&namespaceId=${encoded(namespaceId)}`)}`;
      const register = registers ? [`curl -d '${instance}' ${api}/ns/instance`] : [];
      // An example must not overwrite a real config.
      const publish = exists ? [] : [`curl -d '${name}&content=greeting: hello' ${api}/cs/configs`];
      return [...register, ...publish, `curl '${api}/cs/configs?${name}'`].join('\n');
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
  const { data: servesApi = isOwnPort } = useQuery({
    queryKey: ['serves applications'],
    queryFn,
    enabled: !isOwnPort,
    staleTime: 'static',
  });
  if (!servesApi) return { host, port: String(httpPort), url: `${protocol}//${host}:${httpPort}/nacos/` };
  // A proxy at the default port forwards no gRPC, so SDKs need the server's port.
  return { host, port: port || String(httpPort), url: `${origin}${base() === '/' ? '/nacos/' : base()}` };
}

export function ConnectionExamples({ example, firstLanguage }: { example: Example; firstLanguage?: string }) {
  const { t } = useTranslation();
  const { loginsRequired } = useSession();
  const [chosen, setChosen] = useState(firstLanguage);
  const address = useAddress();
  const language = LANGUAGES.find(({ name }) => name === chosen) ?? LANGUAGES[0]!;
  return (
    <>
      <div className="bar">
        <fieldset className="segments languages">
          <legend className="hidden">{t('Language')}</legend>
          {LANGUAGES.map(({ name }) => (
            <label key={name}>
              <input type="radio" name="language" checked={language.name === name} onChange={() => setChosen(name)} />
              {name}
            </label>
          ))}
        </fieldset>
      </div>
      {language.install && <Command text={language.install} />}
      <Command text={language.code(address, example)} />
      {loginsRequired && (
        <p className="bar second further">{t('Client authentication is enabled: add a username and password.')}</p>
      )}
    </>
  );
}
