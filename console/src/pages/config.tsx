// The page of a config: its tabs, its details, and deleting it.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate, useParams } from 'react-router';
import type { Config, ConfigName, GrayVersion } from '../api/configTypes';
import { configPath, inNamespace } from '../lib/navigation/paths';
import { type ConfigRights, grayVersionsOf } from '../lib/configs/publishedVersions';
import { changeOf } from '../lib/configs/releases';
import type { Inheritance } from '../lib/namespaces/inheritance';
import { useRefresh } from '../session';
import { ConnectionExamples } from '../ui/connectionExamples';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName, UnknownNamespace, useNamespaceName } from '../ui/namespaceLabels';
import { PageHeader, Tabs } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';
import { Release } from '../ui/release';
import { Content } from './config/contentEditor';
import { History } from './config/history';
import { InheritanceNotes } from './config/inheritance';
import { OpenProposals } from './config/openProposals';
import { useFollowsChanges, usePublished } from './config/publishedState';
import { Listeners } from './config/listeners';
import { ListLink } from '../ui/listLink';

export interface Published {
  /** `null`: it was never published, or was deleted. */
  config: Config | null;
  grayVersions: GrayVersion[];
  /** Whether this user may change them. */
  canWrite: boolean;
  rights: ConfigRights;
  inheritance: Inheritance;
}

export function ConfigPage() {
  const { t } = useTranslation();
  const { namespaceId = '', groupName = '', dataId = '', tab = '' } = useParams();
  const name: ConfigName = { namespaceId, groupName, dataId };
  const [deleting, setDeleting] = useState(false);
  const query = usePublished(name);
  useFollowsChanges(name);
  const path = configPath(name);
  return (
    <>
      <PageHeader
        title={dataId}
        path={
          <>
            <ListLink to="/configs">{t('Configs')}</ListLink> /{' '}
            <Link to={inNamespace('/configs', namespaceId)}>
              <NamespaceName id={namespaceId} />
            </Link>{' '}
            / {groupName}
          </>
        }
      >
        {query.data?.config && query.data.canWrite && (
          <button type="button" className="button danger no-phone" onClick={() => setDeleting(true)}>
            {query.data.inheritance.inherited ? t('End override…') : t('Delete…')}
          </button>
        )}
      </PageHeader>
      <Tabs
        label={t('This config')}
        tabs={[
          { to: path, name: t('Content') },
          { to: `${path}/readers`, name: t('Listeners') },
          { to: `${path}/history`, name: t('History') },
          { to: `${path}/details`, name: t('Details') },
        ]}
      />
      <UnknownNamespace id={namespaceId} pathIn={other => configPath({ ...name, namespaceId: other })} />
      <OpenProposals name={name} />
      {query.data && <InheritanceNotes name={name} inheritance={query.data.inheritance} />}
      <Loaded query={query}>
        {published => {
          if (tab === 'history') return <History name={name} published={published} />;
          if (tab === 'readers') return <Listeners name={name} published={published} />;
          if (tab === 'details') return <Details config={published.config} />;
          return <Content key={path} name={name} published={published} />;
        }}
      </Loaded>
      {deleting && query.data && <Delete name={name} published={query.data} onClose={() => setDeleting(false)} />}
    </>
  );
}

function Delete({
  name,
  published: { config, grayVersions, rights, inheritance },
  onClose,
}: {
  name: ConfigName;
  published: Published;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const go = useNavigate();
  const facts = { name: name.dataId, place: useNamespaceName()(name.namespaceId) };
  const isOverride = Boolean(inheritance.inherited);
  // Its gray versions are deleted too, because they could not be found later.
  const changes = [config, ...grayVersions].filter(one => one !== null).map(one => changeOf(name, one, null));
  const refresh = useRefresh();
  const [reviewedGrays, setReviewedGrays] = useState(grayVersions);
  const [hasNewGray, setHasNewGray] = useState(false);
  /** The server also deletes the gray versions that a release does not name. */
  const hasOnlyReviewedGrays = async (): Promise<boolean> => {
    const running = await grayVersionsOf(name);
    if (running.every(gray => reviewedGrays.some(one => one.grayName === gray.grayName))) return true;
    await refresh();
    setReviewedGrays(running);
    setHasNewGray(true);
    return false;
  };
  return (
    <Release
      title={
        isOverride ? t('End the override of {{name}} in {{place}}?', facts) : t('Delete {{name}} in {{place}}?', facts)
      }
      action={isOverride ? t('End override') : t('Delete {{name}}', facts)}
      danger
      changes={changes}
      isReady={changes.length > 0}
      isValid={hasOnlyReviewedGrays}
      allowed={rights}
      reason={t('Delete {{name}}', facts)}
      done={t('Deleted {{name}} in {{place}}.', facts)}
      onDone={({ isProposed }) => !isProposed && !isOverride && go(`${configPath(name)}/history`)}
      onClose={onClose}
    >
      <p className="second">
        {isOverride
          ? t('Clients get the inherited config again. You can restore the override from its history.')
          : t('Clients can no longer fetch this config. You can restore it from its history.')}
      </p>
      {hasNewGray && (
        <p className="warn" role="alert">
          {t('Nothing was deleted because a gray release has started in the meantime. Deleting the config ends it.')}
        </p>
      )}
    </Release>
  );
}

function Details({ config }: { config: Config | null }) {
  const { t } = useTranslation();
  if (!config) return <Empty title={t('This config is not published')} />;
  const facts: [string, React.ReactNode][] = [
    [t('Type'), config.type],
    [t('Application'), config.appName || '–'],
    [t('Tags'), config.configTags?.replace(/,\s*/g, ', ') ?? '–'],
    [t('Description'), config.desc ?? '–'],
    ['MD5', <code key="md5">{config.md5}</code>],
    [t('Published by'), config.createUser ?? '–'],
    [t('Last modified'), <Time key="changed" ms={config.modifyTime} />],
  ];
  return (
    <>
      <div className="pad stack">
        <dl className="facts">
          {facts.map(([name, value]) => (
            <div key={name} style={{ display: 'contents' }}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </div>
      <div className="section">
        <h2>{t('Read it from an application')}</h2>
      </div>
      <ConnectionExamples example={{ ...config, exists: true, registers: false }} firstLanguage="curl" />
    </>
  );
}
