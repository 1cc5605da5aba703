// Webhooks: systems that are notified of changes, such as a chat.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { post, remove } from '../api/requests';
import { localizeMessage } from '../i18n/serverMessages';
import { punct } from '../lib/common/punctuation';
import { useRefresh, useSession } from '../session';
import { useNotify } from '../ui/actionNotice';
import { Listed } from '../ui/auditCells';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Columns } from '../ui/tableColumns';
import { CopyButton } from '../ui/copyButton';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName } from '../ui/namespaceLabels';
import { Dialog, FormDialog } from '../ui/dialogs';
import { PageHeader } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';
import { Deliveries } from './webhooks/deliveries';
import { HookForm } from './webhooks/form';
import { HOOKS, type Hook, useFormNames, useHooks, useKindNames } from './webhooks/queries';
import { TestButton } from './webhooks/testMessage';

export function Webhooks() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const formNames = useFormNames();
  const refresh = useRefresh();
  const [edited, setEdited] = useState<Hook | 'new' | null>(null);
  const [removed, setRemoved] = useState<Hook | null>(null);
  const [secret, setSecret] = useState('');
  const [listed, setListed] = useState<Hook | null>(null);
  const query = useHooks(3_000);
  return (
    <>
      <PageHeader
        title={t('Webhooks')}
        about={t('Notify a chat or another system of changes. Config content is never sent.')}
      >
        {isAdministrator && (
          <button type="button" className="button main" onClick={() => setEdited('new')}>
            {t('New webhook')}
          </button>
        )}
      </PageHeader>
      <Loaded query={query} empty={found => found.length === 0 && <Empty title={t('No webhooks yet')} />}>
        {found => (
          <table>
            <Columns names={[t('Name'), [t('Endpoint'), 'no-phone'], t('Status'), [t('Action'), 'hidden']]} />
            <tbody>
              {found.map(hook => (
                <tr key={hook.number}>
                  <th scope="row">
                    {hook.name}
                    <FilterSummary hook={hook} />
                  </th>
                  <td className="no-phone second">
                    {hook.host}
                    {punct(', ')}
                    {formNames[hook.form] ?? hook.form}
                  </td>
                  <td className={hook.error ? 'bad' : 'second'}>
                    {!hook.isOn && t('off')}
                    {hook.isOn && !hook.error && t('on')}
                    {hook.isOn && hook.error && (
                      <>
                        {localizeMessage(hook.error)}
                        {!!hook.failingSinceMs && (
                          <span className="under">
                            {t('since')} <Time ms={hook.failingSinceMs} />
                          </span>
                        )}
                        {!hook.isStopped && (
                          <span className="under">
                            {t('Delivery is retried within 10 minutes. A test message does not change this status.')}
                          </span>
                        )}
                      </>
                    )}
                    {hook.isOn && (hook.error || hook.isStopped) && <RetryButtons hook={hook} />}
                  </td>
                  <td className="n nowrap">
                    <TestButton hook={hook} />{' '}
                    <button type="button" className="button" onClick={() => setListed(hook)}>
                      {t('Deliveries')}
                    </button>{' '}
                    <button type="button" className="button" onClick={() => setEdited(hook)}>
                      {t('Edit…')}
                    </button>{' '}
                    <button type="button" className="button" onClick={() => setRemoved(hook)}>
                      {t('Delete…')}
                    </button>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
      {edited && (
        <HookForm hook={edited === 'new' ? null : edited} onSecret={setSecret} onClose={() => setEdited(null)} />
      )}
      {listed && <Deliveries hook={listed} onClose={() => setListed(null)} />}
      {removed && (
        <FormDialog
          title={t('Delete {{name}}?', { name: removed.name })}
          action={t('Delete {{name}}', { name: removed.name })}
          danger
          onClose={() => setRemoved(null)}
          onDo={() => remove(HOOKS, { number: removed.number }).then(refresh)}
        >
          <p className="second">{t('{{host}} will no longer be notified.', { host: removed.host })}</p>
        </FormDialog>
      )}
      {/* Only its button closes it: a stray click would lose the secret. */}
      <Dialog title={t('Copy the secret now')} open={secret !== ''} onClose={() => {}}>
        <p className="second">{t('The receiver uses it to verify signatures. It will not be shown again.')}</p>
        <code style={{ overflowWrap: 'anywhere', userSelect: 'all' }}>{secret}</code>
        <div className="row end">
          <CopyButton text={secret} />
          <button type="button" className="button main" onClick={() => setSecret('')}>
            {t('Done')}
          </button>
        </div>
      </Dialog>
    </>
  );
}

/** The actions for a webhook that is failing or has stopped. */
function RetryButtons({ hook: { number, name } }: { hook: Hook }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const notify = useNotify();
  const resume = async (skip: boolean): Promise<void> => {
    await post(`${HOOKS}/resume`, { number, skip });
    notify({
      text: skip
        ? t('Skipped the pending events of {{name}}.', { name })
        : t('Sending the pending events of {{name}} again.', { name }),
    });
    await refresh();
  };
  return (
    <div className="row">
      <button type="button" className="button" onClick={() => void attempt(() => resume(false))}>
        {t('Retry now')}
      </button>
      <button type="button" className="button" onClick={() => void attempt(() => resume(true))}>
        {t('Skip pending events')}
      </button>
    </div>
  );
}

/** The events that a webhook receives. */
function FilterSummary({ hook: { kinds, namespaceId, groupName, dataId } }: { hook: Hook }) {
  const names = useKindNames();
  const filters = [
    ...kinds.map(kind => names[kind] ?? kind),
    namespaceId && <NamespaceName id={namespaceId} />,
    groupName,
    dataId,
  ].filter(Boolean);
  if (filters.length === 0) return null;
  return (
    <span className="under">
      <Listed parts={filters} />
    </span>
  );
}
