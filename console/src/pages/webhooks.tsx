// Systems that are told of changes, such as a chat.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, post, put, remove } from '../api';
import { inOwnWords } from '../i18n/server';
import { text } from '../lib/form';
import { useNamespaces, useRefresh } from '../session';
import { useAttempt } from '../ui/attempt';
import { Columns } from '../ui/columns';
import { CopyButton } from '../ui/copy';
import { Empty, Loaded } from '../ui/loaded';
import { NamespaceOptions, useNamespaceName } from '../ui/namespace';
import { Dialog, Field, FormDialog, Head, Time } from '../ui/parts';

const PATH = 'v3/console/rnacos/webhooks';

interface Hook {
  number: number;
  name: string;
  host: string;
  form: string;
  language?: string;
  kinds: string[];
  namespaceId: string;
  groupName: string;
  dataId: string;
  isOn: boolean;
  failingSinceMs?: number;
  error?: string;
  isStopped: boolean;
}

interface Answered {
  isAccepted: boolean;
  status: number | null;
  answer: string;
  error: string;
}

const FORMS: [string, string][] = [
  ['plain', 'JSON'],
  ['dingtalk', 'DingTalk'],
  ['feishu', 'Feishu'],
  ['wecom', 'WeCom'],
  ['slack', 'Slack'],
];

const filterOf = (form: FormData): string =>
  JSON.stringify({
    kinds: form.get('kinds') ? [form.get('kinds')] : [],
    namespaceId: text(form, 'namespace'),
    groupName: text(form, 'group'),
    dataId: text(form, 'dataId'),
  });

export function Webhooks() {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const attempt = useAttempt();
  const [edited, setEdited] = useState<Hook | 'new' | null>(null);
  const [removed, setRemoved] = useState<Hook | null>(null);
  const [secret, setSecret] = useState('');
  const [answered, setAnswered] = useState<Answered | null>(null);
  const query = useQuery({ queryKey: ['webhooks'], queryFn: () => get<Hook[]>(PATH), refetchInterval: 10_000 });
  const change = (work: Promise<unknown>): Promise<unknown> => work.then(refresh);
  return (
    <>
      <Head title={t('Webhooks')} about={t('Tell a chat or another system about changes. Contents are never sent.')}>
        <button type="button" className="button main" onClick={() => setEdited('new')}>
          {t('New webhook')}
        </button>
      </Head>
      <Loaded query={query} empty={found => found.length === 0 && <Empty title={t('No webhooks yet')} />}>
        {found => (
          <table>
            <Columns names={[t('Name'), [t('Receiver'), 'no-phone'], t('State'), [t('Action'), 'hidden']]} />
            <tbody>
              {found.map(hook => (
                <tr key={hook.number}>
                  <th scope="row">
                    {hook.name}
                    <Told hook={hook} />
                  </th>
                  <td className="no-phone second">
                    {hook.host}, {FORMS.find(([form]) => form === hook.form)?.[1]}
                  </td>
                  <td className={hook.error ? 'bad' : 'second'}>
                    {!hook.isOn && t('off')}
                    {hook.isOn && !hook.error && t('on')}
                    {hook.isOn && hook.error && (
                      <>
                        {inOwnWords(hook.error)} {hook.failingSinceMs && <Time ms={hook.failingSinceMs} />}
                      </>
                    )}
                    {hook.isOn && hook.isStopped && (
                      <>
                        {' '}
                        <button type="button" className="button" onClick={() => void attempt(() => change(post(`${PATH}/resume`, { number: hook.number })))}>
                          {t('Send again')}
                        </button>{' '}
                        <button type="button" className="button" onClick={() => void attempt(() => change(post(`${PATH}/resume`, { number: hook.number, skip: true })))}>
                          {t('Continue from now')}
                        </button>
                      </>
                    )}
                  </td>
                  <td className="n nowrap">
                    <button type="button" className="button" onClick={() => void attempt(() => post<Answered>(`${PATH}/test`, { number: hook.number }).then(setAnswered))}>
                      {t('Test')}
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
        <FormDialog
          title={edited === 'new' ? t('New webhook') : t('Edit {{name}}', { name: edited.name })}
          action={edited === 'new' ? t('Create') : t('Save')}
          onClose={() => setEdited(null)}
          onDo={async form => {
            const given = (name: string): string | undefined => text(form, name) || undefined;
            const wanted = { name: text(form, 'name'), url: given('url'), secret: given('secret'), form: text(form, 'form'), language: text(form, 'language'), filter: filterOf(form), on: form.get('on') !== null };
            if (edited === 'new') setSecret((await post<{ secret: string }>(PATH, wanted)).secret);
            else await put(PATH, { number: edited.number, ...wanted });
            await refresh();
          }}
        >
          <Edited hook={edited === 'new' ? null : edited} />
        </FormDialog>
      )}
      {removed && (
        <FormDialog
          title={t('Delete {{name}}?', { name: removed.name })}
          action={t('Delete {{name}}', { name: removed.name })}
          danger
          onClose={() => setRemoved(null)}
          onDo={() => change(remove(PATH, { number: removed.number }))}
        >
          <p className="second">{t('{{host}} is told of no more changes.', { host: removed.host })}</p>
        </FormDialog>
      )}
      <Dialog title={t('Copy the secret now')} open={secret !== ''} onClose={() => setSecret('')}>
        <p className="second">{t('The receiver checks signatures with it. It will not be shown again.')}</p>
        <code style={{ overflowWrap: 'anywhere', userSelect: 'all' }}>{secret}</code>
        <div className="row end">
          <CopyButton text={secret} />
          <button type="button" className="button main" onClick={() => setSecret('')}>
            {t('Done')}
          </button>
        </div>
      </Dialog>
      <Dialog title={answered?.isAccepted ? t('The message was accepted') : t('The message was not accepted')} open={answered !== null} onClose={() => setAnswered(null)}>
        {answered?.error && <p className="bad">{inOwnWords(answered.error)}</p>}
        {answered?.answer && <code style={{ overflowWrap: 'anywhere' }}>{answered.answer}</code>}
        <div className="row end">
          <button type="button" className="button main" onClick={() => setAnswered(null)}>
            {t('Close')}
          </button>
        </div>
      </Dialog>
    </>
  );
}

/** `[value, name]`; the server also knows several kinds at once. */
const useKinds = (): [string, string][] => {
  const { t } = useTranslation();
  return [
    ['', t('All')],
    ['config', t('Configs')],
    ['proposal', t('Proposals')],
    ['administration', t('Users, permissions, namespaces and services')],
    ['service', t('Services that lose their last instance')],
    ['node', t('Nodes that do not respond')],
    ['login', t('Addresses with many wrong passwords')],
    ['backup', t('Backups that fail')],
  ];
};

/** Kinds that concern configs; so does the choice of all. */
const OF_CONFIGS = ['', 'config', 'proposal'];

/** Which changes a webhook is told. */
function Told({ hook }: { hook: Hook }) {
  const kinds = useKinds();
  const nameOf = useNamespaceName();
  const { namespaceId, groupName, dataId } = hook;
  const names = hook.kinds.map(kind => kinds.find(([value]) => value === kind)?.[1] ?? kind);
  const filters = [...names, namespaceId && nameOf(namespaceId), groupName, dataId].filter(Boolean);
  return filters.length > 0 && <span className="under">{filters.join(', ')}</span>;
}

/** Which configs a webhook is told of. */
function ConfigFilter({ hook }: { hook: Hook | null }) {
  const { t } = useTranslation();
  const { data: namespaces = [] } = useNamespaces();
  const chosen = hook?.namespaceId ?? '';
  // Scripts can set a pattern, or a namespace that was deleted since.
  const isOther = chosen !== '' && !namespaces.some(one => one.namespace === chosen);
  return (
    <>
      <Field name={t('Only configs of this namespace')}>
        <select name="namespace" key={namespaces.length} defaultValue={chosen}>
          <option value="">{t('All namespaces')}</option>
          {isOther && <option value={chosen}>{chosen}</option>}
          <NamespaceOptions of={namespaces} />
        </select>
      </Field>
      <Field name={t('Only configs of this group')} help={t('Leave empty for all. * matches any text.')}>
        <input name="group" className="mono" defaultValue={hook?.groupName} />
      </Field>
      <Field name={t('Only configs with this data ID')} help={t('Leave empty for all. * matches any text.')}>
        <input name="dataId" className="mono" defaultValue={hook?.dataId} />
      </Field>
    </>
  );
}

function Edited({ hook }: { hook: Hook | null }) {
  const { t } = useTranslation();
  const kinds = useKinds();
  const [kind, setKind] = useState(hook?.kinds[0] ?? '');
  return (
    <>
      <Field name={t('Name')}>
        <input name="name" defaultValue={hook?.name} autoFocus />
      </Field>
      <Field name={t('Address')} help={hook ? t('Leave empty to keep it.') : 'https://…'}>
        <input name="url" type="url" required={!hook} className="mono" />
      </Field>
      <Field name={t('Message format')}>
        <select name="form" defaultValue={hook?.form}>
          {FORMS.map(([form, name]) => (
            <option key={form} value={form}>
              {name}
            </option>
          ))}
        </select>
      </Field>
      <Field name={t('Language')}>
        <select name="language" defaultValue={hook?.language}>
          <option value="en">English</option>
          <option value="zh">中文</option>
        </select>
      </Field>
      <Field name={t('Secret')} help={hook ? t('Leave empty to keep it.') : t('For JSON, one is created if you leave this empty.')}>
        <input name="secret" className="mono" autoComplete="off" />
      </Field>
      <Field name={t('Changes')}>
        <select name="kinds" value={kind} onChange={event => setKind(event.target.value)}>
          {kinds.map(([value, name]) => (
            <option key={value} value={value}>
              {name}
            </option>
          ))}
        </select>
      </Field>
      {OF_CONFIGS.includes(kind) && <ConfigFilter hook={hook} />}
      <label className="pick">
        <input type="checkbox" name="on" defaultChecked={hook?.isOn ?? true} />
        {t('Send messages')}
      </label>
    </>
  );
}
