import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate, useParams } from 'react-router';
import { type Config, type ConfigName, type Variant, get } from '../api';
import { useRefresh } from '../session';
import { Empty, Loaded } from '../ui/loaded';
import { NamespaceName, useNamespaceName } from '../ui/namespace';
import { FormDialog, Head, Tabs, Time } from '../ui/parts';
import { Content } from './config/content';
import { History } from './config/history';
import { type ConfigRights, rightsTo, variantsOf } from './config/publish';
import { Readers } from './config/readers';
import { removeAll, useVariantName } from './config/variants';
import { configPath } from './configs';
import { doOrPropose } from './proposals/instead';

export interface Published {
  /** `null`: nobody has published it, or it was deleted. */
  config: Config | null;
  variants: Variant[];
  /** Whether this user may change them. */
  canWrite: boolean;
  rights: ConfigRights;
}

export function ConfigPage() {
  const { t } = useTranslation();
  const { namespaceId = '', groupName = '', dataId = '', tab = '' } = useParams();
  const name: ConfigName = { namespaceId, groupName, dataId };
  const [deleting, setDeleting] = useState(false);
  const query = useQuery({
    queryKey: ['config', name],
    queryFn: async (): Promise<Published> => {
      const [config, variants, rights] = await Promise.all([
        get<Config | null>('v3/console/cs/config', { ...name }),
        variantsOf(name),
        rightsTo(name),
      ]);
      return { config, variants, canWrite: rights.write, rights };
    },
    // Somebody who writes is not disturbed; that another one has published is told when it matters.
    refetchOnWindowFocus: false,
  });
  const path = configPath(name);
  return (
    <>
      <Head
        title={dataId}
        path={
          <>
            <Link to="/configs">{t('Configs')}</Link> / <Link to={`/configs?namespaceId=${encodeURIComponent(namespaceId)}`}>
              <NamespaceName id={namespaceId} />
            </Link>{' '}
            / {groupName}
          </>
        }
      >
        {query.data?.config && query.data.canWrite && (
          <button type="button" className="button danger no-phone" onClick={() => setDeleting(true)}>
            {t('Delete…')}
          </button>
        )}
      </Head>
      <Tabs
        label={t('This config')}
        tabs={[
          { to: path, name: t('Content') },
          { to: `${path}/readers`, name: t('Who has it') },
          { to: `${path}/history`, name: t('History') },
          { to: `${path}/details`, name: t('Details') },
        ]}
      />
      <Loaded query={query}>
        {published => {
          if (tab === 'history') return <History name={name} published={published} />;
          if (tab === 'readers') return <Readers name={name} published={published} />;
          if (tab === 'details') return <Details config={published.config} />;
          return <Content key={path} name={name} published={published} />;
        }}
      </Loaded>
      {deleting && query.data && <Delete name={name} published={query.data} onClose={() => setDeleting(false)} />}
    </>
  );
}

function Delete({ name, published: { config, variants, rights }, onClose }: { name: ConfigName; published: Published; onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const refresh = useRefresh();
  const who = useVariantName();
  const place = useNamespaceName()(name.namespaceId);
  return (
    <FormDialog
      title={t('Delete {{name}} in {{place}}?', { name: name.dataId, place })}
      action={rights.approvals > 0 ? t('Propose to delete it') : t('Delete {{name}}', { name: name.dataId })}
      danger
      onClose={onClose}
      onDo={async () => {
        const changes = [...variants.map(({ grayName, md5 }) => ({ ...name, grayName, md5 })), { ...name, md5: config?.md5 }];
        const reason = t('Delete {{name}}', { name: name.dataId });
        const proposed = await doOrPropose(
          () => removeAll(name),
          () => ({ reason, changes }),
        );
        await refresh();
        await go(proposed ? `/proposals/${proposed}` : `${configPath(name)}/history`);
      }}
    >
      <p className="second">{t('Applications that read it will find nothing. Its history stays, and brings it back.')}</p>
      {rights.approvals > 0 && <p className="second">{t('Others must approve it first, so it becomes a proposal.')}</p>}
      {variants.length > 0 && <p className="second">{t('Its variants end, too: {{variants}}', { variants: variants.map(who).join('; ') })}</p>}
    </FormDialog>
  );
}

function Details({ config }: { config: Config | null }) {
  const { t } = useTranslation();
  if (!config) return <Empty title={t('Nothing is published under this name')} />;
  const facts: [string, React.ReactNode][] = [
    [t('Type'), config.type],
    [t('Application'), config.appName || '–'],
    [t('Tags'), config.configTags?.replace(/,\s*/g, ', ') ?? '–'],
    [t('Description'), config.desc ?? '–'],
    ['MD5', <code key="md5">{config.md5}</code>],
    [t('Published by'), config.createUser ?? '–'],
    [t('Changed'), <Time key="changed" ms={config.modifyTime} />],
  ];
  const sample = `curl '${location.origin}/nacos/v3/client/cs/config?namespaceId=${encodeURIComponent(config.namespaceId)}&groupName=${encodeURIComponent(config.groupName)}&dataId=${encodeURIComponent(config.dataId)}'`;
  return (
    <div className="pad stack">
      <dl className="facts">
        {facts.map(([name, value]) => (
          <div key={name} style={{ display: 'contents' }}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <h2>{t('Read it from a shell')}</h2>
      <code style={{ overflowWrap: 'anywhere' }}>{sample}</code>
    </div>
  );
}
