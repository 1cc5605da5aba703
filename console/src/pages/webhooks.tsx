// Webhooks: systems that are notified of changes, such as a chat.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { post, remove } from '../api/requests';
import type { Schemas } from '../api/schema';
import { localizeMessage } from '../i18n/serverMessages';
import { punct } from '../lib/common/punctuation';
import { useRefresh, useSession } from '../session';
import { Listed } from '../ui/auditCells';
import { useBackgroundAction } from '../ui/backgroundAction';
import { Columns } from '../ui/tableColumns';
import { CopyButton } from '../ui/copyButton';
import { MaskedText } from '../ui/maskedText';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName } from '../ui/namespaceLabels';
import { Dialog, FormDialog } from '../ui/dialogs';
import { PageHeader } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';
import { Deliveries } from './webhooks/deliveries';
import { HookForm } from './webhooks/form';
import { HOOKS, type Hook, useFormNames, useHooks, useKindNames } from './webhooks/queries';

type Answered = Schemas['ReceiverResponse'];

export function Webhooks() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const formNames = useFormNames();
  const refresh = useRefresh();
  const attempt = useBackgroundAction();
  const [edited, setEdited] = useState<Hook | 'new' | null>(null);
  const [removed, setRemoved] = useState<Hook | null>(null);
  const [secret, setSecret] = useState('');
  const [answered, setAnswered] = useState<Answered | null>(null);
  const [listed, setListed] = useState<Hook | null>(null);
  const query = useHooks(10_000);
  const change = (work: Promise<unknown>): Promise<unknown> => work.then(refresh);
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
                    <Notice hook={hook} />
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
                    {hook.isOn && hook.isStopped && (
                      <>
                        {' '}
                        <button
                          type="button"
                          className="button"
                          onClick={() => void attempt(() => change(post(`${HOOKS}/resume`, { number: hook.number })))}
                        >
                          {t('Retry now')}
                        </button>{' '}
                        <button
                          type="button"
                          className="button"
                          onClick={() =>
                            void attempt(() => change(post(`${HOOKS}/resume`, { number: hook.number, skip: true })))
                          }
                        >
                          {t('Skip pending events')}
                        </button>
                      </>
                    )}
                  </td>
                  <td className="n nowrap">
                    <button
                      type="button"
                      className="button"
                      onClick={() =>
                        void attempt(() => post(`${HOOKS}/test`, { number: hook.number }).then(setAnswered))
                      }
                    >
                      {t('Send test')}
                    </button>{' '}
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
          onDo={() => change(remove(HOOKS, { number: removed.number }))}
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
      <Dialog
        title={answered?.isAccepted ? t('Test message delivered') : t('Test message failed')}
        open={answered !== null}
        onClose={() => setAnswered(null)}
      >
        {answered?.error && <p className="bad">{localizeMessage(answered.error)}</p>}
        {answered?.answer && <MaskedText text={answered.answer} />}
        <div className="row end">
          <button type="button" className="button main" onClick={() => setAnswered(null)}>
            {t('Close')}
          </button>
        </div>
      </Dialog>
    </>
  );
}

/** The events that a webhook receives. */
function Notice({ hook: { kinds, namespaceId, groupName, dataId } }: { hook: Hook }) {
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
