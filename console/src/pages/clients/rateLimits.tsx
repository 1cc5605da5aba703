import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, post, remove } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { useRefresh, useSession } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Time } from '../../ui/timestamp';
import { useNotify } from '../../ui/actionNotice';

const LIMITS = 'v3/console/rnacos/limits';

type Limit = Schemas['NumberedLimit'];

/** The limits that administrators have set for clients. */
export function Limits() {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const refresh = useRefresh();
  const [adding, setAdding] = useState(false);
  const [ending, setEnding] = useState<Limit | null>(null);
  const query = useQuery({ queryKey: ['limits'], queryFn: () => get(LIMITS), refetchInterval: 10_000 });
  const allowed = (limit: Limit): [string, number | null][] => [
    [t('Requests per second'), limit.requests],
    [t('Writes per second'), limit.writes],
    [t('Connections'), limit.connections],
  ];
  return (
    <>
      <div className="bar row between">
        <p className="second">{t('Requests over a limit are delayed for up to two seconds, then rejected.')}</p>
        {isAdministrator && (
          <button type="button" className="button main" onClick={() => setAdding(true)}>
            {t('New limit')}
          </button>
        )}
      </div>
      <Loaded query={query} empty={found => found.length === 0 && <Empty title={t('No limits')} />}>
        {found => (
          <table>
            <Columns
              names={[t('Limit'), t('Clients'), t('Maximum'), [t('Until'), 'no-phone'], [t('Action'), 'hidden']]}
            />
            <tbody>
              {found.map(limit => (
                <tr key={limit.number}>
                  <th scope="row">
                    {limit.number}
                    {limit.observes && <span className="tag">{t('monitor only')}</span>}
                  </th>
                  <td>
                    <span className="mono">{limit.address}</span> {limit.user}
                  </td>
                  <td>
                    {allowed(limit).map(
                      ([name, figure]) =>
                        figure !== null && <div key={name}>{t('{{name}}: {{figure}}', { name, figure })}</div>,
                    )}
                  </td>
                  <td className="no-phone second">{limit.untilMs ? <Time ms={limit.untilMs} isExact /> : '–'}</td>
                  <td className="n nowrap">
                    <button type="button" className="button" onClick={() => setEnding(limit)}>
                      {t('Remove…')}
                    </button>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
      {adding && <LimitDialog address="" onClose={() => setAdding(false)} />}
      {ending && (
        <FormDialog
          title={t('Remove limit {{number}}?', { number: ending.number })}
          action={t('Remove')}
          onClose={() => setEnding(null)}
          onDo={() => remove(LIMITS, { number: ending.number }).then(refresh)}
        >
          <p className="second">{t('Its clients will no longer be throttled.')}</p>
        </FormDialog>
      )}
    </>
  );
}

/** Adds a limit, by default for one address and for an hour. */
export function LimitDialog({ address, onClose }: { address: string; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const add = async (form: FormData): Promise<void> => {
    const { number } = await post(LIMITS, Object.fromEntries(form) as Record<string, string>);
    notify({ text: t('Added limit {{number}}.', { number }) });
    await refresh();
  };
  return (
    <FormDialog title={t('New limit')} action={t('Add limit')} onClose={onClose} onDo={add}>
      <Field name={t('Address')} help={t('An IP address or network. Limits apply per address and per node.')}>
        <input name="address" className="mono" defaultValue={address} autoFocus={!address} />
      </Field>
      <Field name={t('User')} help={t('Administrators and health checks are exempt.')}>
        <input name="user" />
      </Field>
      <Field name={t('Requests per second')}>
        <input name="requests" type="number" min={0} autoFocus={!!address} />
      </Field>
      <Field name={t('Writes per second')}>
        <input name="writes" type="number" min={0} />
      </Field>
      <Field name={t('Connections')}>
        <input name="connections" type="number" min={0} />
      </Field>
      <Field name={t('Duration')}>
        <select name="seconds" defaultValue={3600}>
          <option value={3600}>{t('1 hour')}</option>
          <option value={8 * 3600}>{t('8 hours')}</option>
          <option value="">{t('Until removed')}</option>
        </select>
      </Field>
      <Field name={t('When exceeded')}>
        <select name="observe">
          <option value="false">{t('Delay, then reject')}</option>
          <option value="true">{t('Monitor only')}</option>
        </select>
      </Field>
    </FormDialog>
  );
}
