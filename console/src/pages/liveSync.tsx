// Keeps this cluster and another registry equal while applications move; docs/guides/live-migration.md has the same as commands.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { put } from '../api/requests';
import { localizeMessage } from '../i18n/serverMessages';
import { type Status, type SyncState, removalsOf, syncStateOf } from '../lib/migration/liveSync';
import { configPath } from '../lib/navigation/paths';
import { joinList, punct } from '../lib/common/punctuation';
import { useRefresh } from '../session';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Loaded } from '../ui/queryStates';
import { NamespaceName, useNamespaceName } from '../ui/namespaceLabels';
import { Dialog, FormDialog } from '../ui/dialogs';
import { SyncForm } from './liveSync/settingsForm';
import { Finish } from './liveSync/finishDialog';
import { Reasons } from './liveSync/problemList';
import { Remaining } from './liveSync/remainingClients';
import { FOLLOW, useFollow } from './liveSync/statusQuery';
import { Undecided } from './liveSync/undecidedItems';

export function LiveSync() {
  const query = useFollow();
  return <Loaded query={query}>{status => (status ? <Followed status={status} /> : <Intro />)}</Loaded>;
}

function Intro() {
  const { t } = useTranslation();
  return (
    <div className="pad stack" style={{ maxWidth: 720, gap: 20 }}>
      <p className="second">
        {t(
          'Keeps configs, services and instances in sync with another registry, so that you can migrate applications one at a time.',
        )}
      </p>
      <p>{t('Changes are synced in both directions, so the remote registry is also modified.')}</p>
      <SyncForm />
    </div>
  );
}

type Action = 'pause' | 'resume' | 'confirm' | 'dismiss';

/** Sends actions sequentially, then refreshes the status. */
function useTurn(): (...actions: Action[]) => void {
  const attempt = useBackgroundAction();
  const refresh = useRefresh();
  return (...actions) =>
    void attempt(async () => {
      for (const action of actions) await put(FOLLOW, { action });
      await refresh();
    });
}

function Followed({ status }: { status: Status }) {
  const { t } = useTranslation();
  const turn = useTurn();
  const [asked, setAsked] = useState<'change' | 'finish' | null>(null);
  const { phase } = status;
  return (
    <>
      <Problems status={status} />
      <div className="section">
        <h2>{status.url}</h2>
        {phase !== 'ending' && (
          <div className="row">
            <button type="button" className="button" onClick={() => setAsked('change')}>
              {t('Edit settings…')}
            </button>
            {!status.isRestored && !status.haltReason && (
              <button type="button" className="button" onClick={() => turn(phase === 'paused' ? 'resume' : 'pause')}>
                {phase === 'paused' ? t('Resume') : t('Pause')}
              </button>
            )}
            <button type="button" className="button" onClick={() => setAsked('finish')}>
              {t('Finish…')}
            </button>
          </div>
        )}
      </div>
      <Facts status={status} />
      <Undecided
        registry={status.url}
        items={[...(status.undecided ?? []), ...(status.heldDeletions ?? []).map(held => held.item)]}
      />
      <LeftOut all={status.leftOut ?? []} />
      {status.lost.length + (status.instanceConflicts?.length ?? 0) > 0 && <Lost status={status} />}
      {phase !== 'ending' && !status.isReadOnly && <Remaining status={status} />}
      {asked === 'finish' && <Finish onClose={() => setAsked(null)} />}
      <Dialog title={t('Sync settings')} open={asked === 'change'} onClose={() => setAsked(null)}>
        <SyncForm now={status} onDone={() => setAsked(null)} />
      </Dialog>
    </>
  );
}

function Facts({ status }: { status: Status }) {
  const { t } = useTranslation();
  const nameOf = useNamespaceName();
  const { lagMs } = status;
  const stateNames: Record<SyncState, string> = {
    finishing: t('Finishing: removing synced instances'),
    paused: t('Paused: synced data is kept but not updated'),
    interrupted: t('Interrupted'),
    initial: t('Initial sync in progress'),
    outOfSync: t('Out of sync'),
    replica: t('This cluster is a read-only replica'),
    inSync: t('In sync'),
  };
  const facts: [string, string][] = [
    [t('Status'), stateNames[syncStateOf(status)]],
    [
      t('Last compared'),
      lagMs === null ? t('not yet') : t('{{seconds}} s ago', { seconds: Math.round(lagMs / 1_000) }),
    ],
    [t('Configs in sync'), status.configs.toLocaleString('en-US')],
    [
      t('Instances in the remote registry'),
      t('{{count}}, synced to this cluster: {{copies}}', { count: status.registeredThere, copies: status.copiesHere }),
    ],
  ];
  if (!status.isReadOnly) {
    facts.push(
      [
        t('Instances in this cluster'),
        t('{{count}}, synced to the remote registry: {{copies}}', {
          count: status.registeredHere,
          copies: status.copiesThere,
        }),
      ],
      [t('Conflict resolution'), status.decides === 'ours' ? t('this cluster wins') : t('the remote registry wins')],
    );
  }
  if (status.namespaces.length > 0) facts.push([t('Namespaces'), joinList(status.namespaces.map(nameOf))]);
  return (
    <dl className="facts pad" style={{ paddingTop: 4 }}>
      {facts.map(([name, value]) => (
        <div key={name} style={{ display: 'contents' }}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Items excluded from sync. An operator must migrate them before the remote registry is shut down. */
function LeftOut({ all }: { all: string[] }) {
  const { t } = useTranslation();
  if (all.length === 0) return null;
  return (
    <details className="bar">
      <summary>{t('Excluded from sync: {{count}}', { count: all.length })}</summary>
      <Reasons lines={all} />
    </details>
  );
}

/** Problems that require operator action. */
function Problems({ status }: { status: Status }) {
  const { t } = useTranslation();
  const turn = useTurn();
  const [asks, setAsks] = useState<'remove' | 'accept' | 'takeOver' | null>(null);
  const { unconfirmed, waiting } = removalsOf(status);
  return (
    <div style={{ display: 'grid', gap: 2 }}>
      {status.displacedBy && (
        <div className="note warn" role="status">
          <p>{t('Paused: rnacos cluster {{id}} now syncs with that registry.', { id: status.displacedBy })}</p>
        </div>
      )}
      {status.haltReason && (
        <div className="note bad" role="alert">
          <p>
            <strong>{t('Configs and persistent instances are not synced.')}</strong>{' '}
            {localizeMessage(status.haltReason.split(';')[0] ?? '')}
          </p>
          <button type="button" className="button danger" onClick={() => setAsks('takeOver')}>
            {t('Take over…')}
          </button>
        </div>
      )}
      <Dialog title={t('Sync settings')} open={asks === 'takeOver'} onClose={() => setAsks(null)}>
        <SyncForm now={status} takeOver onDone={() => setAsks(null)} />
      </Dialog>
      {status.isRestored && (
        <div className="note bad" role="alert">
          <p>
            <strong>
              {t('Paused: the remote site has a different cluster ID, probably after a restore from a backup.')}
            </strong>{' '}
            {t('This site may have the only copy of newer data. Export it before you continue.')}
          </p>
          <button type="button" className="button danger" onClick={() => setAsks('accept')}>
            {t('Sync anyway…')}
          </button>
        </div>
      )}
      {asks === 'accept' && (
        <FormDialog
          title={t('Sync with the restored site?')}
          action={t('Resume')}
          danger
          onClose={() => setAsks(null)}
          onDo={() => Promise.resolve(turn('resume'))}
        >
          <p className="second">
            {t('Its configs replace the local ones, and newer local configs are deleted. They remain in the history.')}
          </p>
        </FormDialog>
      )}
      {(status.differenceCount ?? 0) > 0 && (
        <div className="note bad" role="alert">
          <div>
            <strong>{t('Differences between the registries: {{count}}', { count: status.differenceCount })}</strong>
            <Reasons lines={status.differences ?? []} />
          </div>
        </div>
      )}
      {!status.error && (status.standstillMs ?? 0) > 0 && (
        <div className="note bad" role="alert">
          <p>{t('Sync has stalled for {{seconds}} s.', { seconds: Math.round((status.standstillMs ?? 0) / 1_000) })}</p>
        </div>
      )}
      {status.error && (
        <div className="note bad" role="alert">
          <p>
            <strong>
              {status.needsOperator
                ? t('Sync cannot continue until this is fixed.')
                : t('Sync is temporarily unavailable.')}
            </strong>{' '}
            {localizeMessage(status.error)}
          </p>
        </div>
      )}
      {status.isStale && (
        <div className="note warn" role="status">
          <p>{t('The remote registry is not responding. Its synced instances may be outdated.')}</p>
        </div>
      )}
      {unconfirmed > 0 && (
        <div className="note warn" role="alert">
          <p>
            <strong>{t('More than half of the data is missing on one side.')}</strong>{' '}
            {t(
              'Deletion of {{count}} configs and instances needs confirmation. To keep them, choose a version below.',
              { count: unconfirmed },
            )}
          </p>
          <button type="button" className="button danger" onClick={() => setAsks('remove')}>
            {t('Confirm deletions…')}
          </button>
        </div>
      )}
      {asks === 'remove' && (
        <FormDialog
          title={t('Delete {{count}} configs and instances?', { count: unconfirmed })}
          action={t('Confirm deletions')}
          danger
          onClose={() => setAsks(null)}
          onDo={() => Promise.resolve(turn('confirm', 'resume'))}
        >
          <p className="second">
            {t(
              'They are missing on one side and will be deleted on the other. Configs can be restored from their history.',
            )}
          </p>
          <p className="second">
            {t('An instance that the remote registry lists as healthy stays there until you choose a side for it.')}
          </p>
          <ul className="bullets">
            {[
              ...(status.heldDeletions ?? []),
              ...(status.heldMirrors ?? []).map(item => ({ item, isLocal: true })),
            ].map(({ item, isLocal }) => (
              <li key={item}>
                {isLocal ? t('In this cluster: {{item}}', { item }) : t('In the remote registry: {{item}}', { item })}
              </li>
            ))}
          </ul>
        </FormDialog>
      )}
      {waiting > 0 && (
        <div className="note" role="status">
          <p>{t('{{count}} items will be deleted if still missing at the next sync.', { count: waiting })}</p>
        </div>
      )}
      {status.failures.length > 0 && (
        <details className="note warn">
          <summary>{t('Failed to sync: {{count}}', { count: status.failures.length })}</summary>
          <ul className="bullets">
            {status.failures.map(failure => (
              <li key={failure}>{localizeMessage(failure)}</li>
            ))}
          </ul>
        </details>
      )}
    </div>
  );
}

/** Configs for which one side has won. The other text is in their history. */
function Lost({ status }: { status: Status }) {
  const { t } = useTranslation();
  const turn = useTurn();
  return (
    <>
      <div className="section">
        <h2>{t('Conflicts')}</h2>
        <div className="row">
          <button type="button" className="button" onClick={() => turn('dismiss')}>
            {t('Dismiss all')}
          </button>
        </div>
      </div>
      <p className="pad second" style={{ paddingBlock: 0 }}>
        {t('The overwritten version is in the history of the config.')}
      </p>
      <ul className="names">
        {status.lost.map(({ namespaceId, groupName, dataId }) => (
          <li key={[namespaceId, groupName, dataId].join('/')}>
            <span>
              <Link to={`${configPath({ namespaceId: namespaceId || 'public', groupName, dataId })}/history`}>
                {dataId}
              </Link>
              <span className="under">
                <NamespaceName id={namespaceId || 'public'} />
                {punct(', ')}
                {groupName}
              </span>
            </span>
          </li>
        ))}
        {status.instanceConflicts?.map(instance => (
          <li key={instance}>{instance}</li>
        ))}
      </ul>
    </>
  );
}
