// The page of an MCP server, an agent, a prompt or a skill.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import { type AiKind, type AiName, aiKindName, aiListPath, aiPath, aiVersionsPath } from '../../lib/ai/entries';
import { useRights } from '../../session';
import { Empty, Loaded } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';
import { PageHeader, Tabs } from '../../ui/pageHeader';
import { MissingEntry } from './missingEntry';
import { Activity } from './activity';
import { VersionContent } from './versionContent';
import { Delete } from './delete';
import { type Entry, draftOf, useEntry } from './entryLoading';
import { Labels } from './labels';
import { useKindsName } from './sharedComponents';
import { PromptPage } from './prompt';
import { OpenProposals } from './openProposals';
import { Switch } from './availabilityDialogs';
import { Upload } from './uploadSkill';
import { Versions } from './versions';

export function EntryPage({ kind }: { kind: AiKind }) {
  const { t } = useTranslation();
  const { namespaceId = '', name = '', tab = '' } = useParams();
  const kindsName = useKindsName();
  const mayRead = useRights().ai('r', namespaceId, name);
  const path = (
    <>
      <Link to={aiListPath(kind)}>{kindsName(kind)}</Link> /{' '}
      <Link to={aiListPath(kind, namespaceId)}>
        <NamespaceName id={namespaceId} />
      </Link>
    </>
  );
  if (mayRead)
    return <Readable key={aiPath(kind, namespaceId, name)} name={{ kind, namespaceId, name }} tab={tab} path={path} />;
  return (
    <>
      <PageHeader title={name} path={path} />
      <Empty title={t('Access denied')} about={t('An administrator can grant you permission under Access.')} />
    </>
  );
}

type Asked = 'upload' | 'labels' | 'on' | 'off' | 'delete';

function Readable({ name, tab, path }: { name: AiName; tab: string; path: React.ReactNode }) {
  const { t } = useTranslation();
  const { kind, namespaceId } = name;
  const query = useEntry(name);
  const canWrite = useRights().ai('w', namespaceId, name.name);
  const [asked, setAsked] = useState<Asked | null>(null);
  const close = (): void => setAsked(null);
  const entry = query.data;
  const here = aiPath(kind, namespaceId, name.name);
  const button = (what: Asked, text: string, className = 'button') => (
    <button type="button" className={className} onClick={() => setAsked(what)}>
      {text}
    </button>
  );
  return (
    <>
      <PageHeader title={name.name} path={path} about={entry?.description || undefined}>
        {entry && canWrite && (
          <div className="row">
            {kind === 'skill' && button('upload', t('Upload a new version…'), 'button main')}
            {kind !== 'agent' && button('labels', t('Edit version labels…'))}
            {(kind === 'mcpServer' || kind === 'skill') && !entry.isOff && button('off', t('Disable…'))}
            {button('delete', t('Delete…'), 'button danger')}
          </div>
        )}
      </PageHeader>
      <Tabs
        label={aiKindName(t, kind)}
        tabs={[
          { to: here, name: t('Content') },
          { to: `${here}/versions`, name: t('Versions') },
          { to: `${here}/activity`, name: t('Activity') },
        ]}
      />
      <OpenProposals name={name} />
      {entry?.isOff && (
        <div className="note warn" role="status">
          <p>
            {t('This entry is disabled.')}{' '}
            {kind === 'mcpServer'
              ? t('MCP Registry clients do not find it, and Nacos SDKs get it without endpoints.')
              : t('Clients do not use it.')}
          </p>
          {canWrite && button('on', t('Enable…'))}
        </div>
      )}
      {entry && <StoppedMark entry={entry} />}
      {entry && tab === '' && <Unpublished entry={entry} />}
      {tab === 'activity' ? (
        <Activity name={name} />
      ) : (
        <Loaded query={query}>
          {found => {
            if (kind === 'prompt' && tab !== 'versions') return <PromptPage name={name} entry={found} />;
            if (!found || found.versions.length === 0) return <MissingEntry name={name} />;
            return tab === 'versions' ? <Versions entry={found} /> : <VersionContent entry={found} />;
          }}
        </Loaded>
      )}
      {asked === 'upload' && <Upload namespaceId={namespaceId} name={name.name} onClose={close} />}
      {asked === 'labels' && <Labels name={name} onClose={close} />}
      {(asked === 'on' || asked === 'off') && <Switch name={name} isOn={asked === 'on'} onClose={close} />}
      {asked === 'delete' && <Delete name={name} onClose={close} />}
    </>
  );
}

/** Warns if clients and gateways get different versions. */
function StoppedMark({ entry: { latest, marked } }: { entry: Entry }) {
  const { t } = useTranslation();
  if (marked === '' || marked === latest) return null;
  return (
    <div className="note warn" role="status">
      <p>
        {t(
          'Version {{marked}} is marked as the latest, but is not running. Clients get {{latest}}, but gateways follow the mark.',
          { marked, latest },
        )}
      </p>
    </div>
  );
}

/** Warns if the stored entry is not served to clients. */
function Unpublished({ entry }: { entry: Entry }) {
  const { t } = useTranslation();
  const draft = draftOf(entry)?.version;
  if (!draft && (entry.latest || entry.versions.length === 0)) return null;
  return (
    <div className="note" role="status">
      <p>
        {draft
          ? t('Version {{version}} is a draft on the server and is not served to clients.', { version: draft })
          : entry.versions.some(one => one.state === 'online')
            ? t('All online versions were rolled back, so clients that name no version cannot fetch this entry.')
            : t('No version is online, so clients cannot fetch this entry.')}
      </p>
      <Link className="button" to={aiVersionsPath(entry.kind, entry.namespaceId, entry.name, draft)}>
        {t('Show versions')}
      </Link>
    </div>
  );
}
