// How to connect the first application, with the address of this server. docs/getting-started.md has whole programs.

import { useQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type ConfigName, get } from '../../api';
import { useRights, useSession } from '../../session';
import { Command } from '../../ui/copy';
import { useMembers } from '../cluster';
import { FromNacos } from '../import/link';

const LANGUAGES: { name: string; install: string; code: (host: string, port: string) => string }[] = [
  {
    name: 'Java (Spring)',
    install: 'com.alibaba.cloud:spring-cloud-starter-alibaba-nacos-config\ncom.alibaba.cloud:spring-cloud-starter-alibaba-nacos-discovery',
    code: (host, port) => `# application.properties
spring.application.name=shop
spring.cloud.nacos.server-addr=${host}:${port}
spring.config.import=optional:nacos:shop.yaml`,
  },
  {
    name: 'Go',
    install: 'go get github.com/nacos-group/nacos-sdk-go/v2@v2.3.5',
    code: (host, port) => `settings := vo.NacosClientParam{
	ClientConfig:  constant.NewClientConfig(),
	ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig("${host}", ${port})},
}
configs, err := clients.NewConfigClient(settings)
text, err := configs.GetConfig(vo.ConfigParam{DataId: "shop.yaml", Group: "DEFAULT_GROUP"})`,
  },
  {
    name: 'Python',
    install: 'pip install nacos-sdk-python==3.2.0',
    code: (host, port) => `from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService

settings = ClientConfigBuilder().server_address("${host}:${port}").build()
configs = await NacosConfigService.create_config_service(settings)
text = await configs.get_config(ConfigParam(data_id="shop.yaml", group="DEFAULT_GROUP"))`,
  },
  {
    name: 'Node',
    install: 'npm install nacos@2.6.3',
    code: (host, port) => `const { NacosConfigClient } = require('nacos');

const configs = new NacosConfigClient({ serverAddr: '${host}:${port}' });
const text = await configs.getConfig('shop.yaml', 'DEFAULT_GROUP');`,
  },
  {
    name: 'curl',
    install: '',
    code: (host, port) => `curl -d 'serviceName=shop&ip=127.0.0.1&port=8080&ephemeral=false' http://${host}:${port}/nacos/v1/ns/instance
curl -d 'dataId=shop.yaml&group=DEFAULT_GROUP&content=greeting: hello' http://${host}:${port}/nacos/v1/cs/configs
curl 'http://${host}:${port}/nacos/v1/cs/configs?dataId=shop.yaml&group=DEFAULT_GROUP'`,
  },
];

/** The host by which the browser reaches the server. The console may be served at a port of its own, which is not that of applications. */
function useAddress(): [string, string] {
  const session = useSession();
  const members = useMembers(session.isAdministrator);
  const own = members.data?.find(one => one.id === session.node)?.httpAddress;
  return [location.hostname, own?.split(':').at(-1) || location.port || (location.protocol === 'https:' ? '443' : '80')];
}

/** The listeners of so many of the newest configs are counted: clients over HTTP are in no other list. */
const LISTENED_MAX = 3;

async function hasClients(newest: ConfigName[], isAdministrator: boolean): Promise<boolean> {
  const listeners = newest.map(async name => (await get<{ listening: number }>('v3/console/rnacos/configs/listeners', { ...name, first: 0 })).listening);
  const connected = isAdministrator ? [get<{ totalCount: number }>('v3/console/rnacos/clients/processes', { pageNo: 1, pageSize: 1 }).then(found => found.totalCount)] : [];
  return (await Promise.all([...listeners, ...connected])).some(count => count > 0);
}

/**
 * Whether no application has connected yet, and how to say that one needs no help. The server only knows who is
 * connected now, so the browser remembers that it has seen one. `services` and `configs` are missing until they are known.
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

/** `isEmpty`: there is no config yet, either. */
export function Connect({ isEmpty, onHide }: { isEmpty: boolean; onHide: () => void }) {
  const { t } = useTranslation();
  const session = useSession();
  const [chosen, setChosen] = useState(0);
  const [host, port] = useAddress();
  const { install, code } = LANGUAGES[chosen]!;
  return (
    <>
      <div className="section">
        <h2>{t('Connect your first application')}</h2>
        <div className="row">
          <FromNacos />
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
      <Command text={code(host, port)} />
      <p className="pad second" style={{ paddingTop: 0 }}>
        {session.loginsRequired && <>{t('Client authentication is enabled: add a username and password.')} </>}
        {isEmpty && (
          <>
            {t('Or start with your data:')} <Link to="/configs">{t('create a config or import a zip file from Nacos')}</Link>
          </>
        )}
      </p>
    </>
  );
}
