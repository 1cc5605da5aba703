import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { ApiError, get, put } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { joinList } from '../../lib/common/punctuation';
import { useRefresh } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { FormDialog } from '../../ui/dialogs';
import { Time } from '../../ui/timestamp';

type ObservedRequest = Schemas['UnauthorizedRequestSummary'];

const keyOf = (row: ObservedRequest): string =>
  JSON.stringify([row.address, row.client, row.application, row.user, row.request, row.reason]);

/** Several nodes may report the same client. */
function mergeDuplicates(rows: ObservedRequest[]): ObservedRequest[] {
  const all = new Map<string, ObservedRequest>();
  for (const row of rows) {
    const known = all.get(keyOf(row));
    all.set(
      keyOf(row),
      known
        ? {
            ...row,
            count: known.count + row.count,
            firstMs: Math.min(known.firstMs, row.firstMs),
            lastMs: Math.max(known.lastMs, row.lastMs),
          }
        : row,
    );
  }
  return [...all.values()];
}

/** The client authentication switch, the clients that it rejects or would reject, and those that approval rules reject. */
export function ClientAuthentication() {
  const { t } = useTranslation();
  const [isConfirming, setIsConfirming] = useState(false);
  const query = useQuery({
    queryKey: ['refused'],
    queryFn: async () => {
      const [seen, state] = await Promise.all([
        get('v3/console/rnacos/access/observed'),
        get('v3/console/rnacos/access/required'),
      ]);
      // A client that was rejected before authentication was disabled would be rejected again.
      const requests = seen.requests.filter(row => !row.needsApproval && (row.refused || !state.required));
      const unapproved = seen.requests.filter(row => row.needsApproval);
      return { ...seen, ...state, requests: mergeDuplicates(requests), unapproved: mergeDuplicates(unapproved) };
    },
    refetchInterval: 10_000,
  });
  return (
    <Loaded query={query}>
      {found => (
        <>
          <div className={found.required ? 'note good' : 'note'}>
            <p>
              {found.required ? (
                <>
                  <strong>{t('Client authentication is enabled.')}</strong>{' '}
                  {t('These clients were rejected in the last 24 hours.')}
                </>
              ) : (
                <>
                  <strong>
                    {t('Anyone who can reach this server can read and change configs without logging in.')}
                  </strong>{' '}
                  {found.observing
                    ? t(
                        'These clients would be rejected if authentication were enabled. Enable it when this list has been empty for a day.',
                      )
                    : t(
                        'This node does not record the clients that would be rejected. It needs an administrator, and RNACOS_ENABLE_OPEN_API_AUTH=observe instead of false.',
                      )}
                </>
              )}{' '}
              {found.setByEnvironment &&
                t('This node is configured with RNACOS_ENABLE_OPEN_API_AUTH, which takes precedence.')}
            </p>
            {!found.setByEnvironment && (
              <button type="button" className="button" onClick={() => setIsConfirming(true)}>
                {found.required ? t('Disable authentication…') : t('Enable authentication…')}
              </button>
            )}
          </div>
          {found.requests.length === 0 ? (
            (found.required || found.observing) && (
              <Empty
                title={found.required ? t('No client was rejected') : t('No client would be rejected')}
                about={t('Idle applications may send no requests for hours.')}
              />
            )
          ) : (
            <RequestTable caption={t('Client authentication')} rows={found.requests} />
          )}
          {found.unapproved.length > 0 && (
            <>
              <div className="section">
                <h2>{t('Publishes rejected by an approval rule')}</h2>
              </div>
              <p className="bar second">
                {t(
                  'These clients tried to publish without approval in the last 24 hours. Let them propose their changes, or narrow the rule on the namespace page.',
                )}
              </p>
              <RequestTable caption={t('Publishes rejected by an approval rule')} rows={found.unapproved} />
            </>
          )}
          {isConfirming && (
            <SwitchDialog
              isRequired={found.required}
              hasClients={found.requests.length > 0}
              isIncomplete={found.silent.length > 0 || (!found.required && !found.observing)}
              onClose={() => setIsConfirming(false)}
            />
          )}
        </>
      )}
    </Loaded>
  );
}

function RequestTable({ caption, rows }: { caption: string; rows: ObservedRequest[] }) {
  const { t } = useTranslation();
  return (
    <table>
      <caption className="hidden">{caption}</caption>
      <Columns
        names={[
          t('Address'),
          t('Application'),
          [t('Request'), 'no-phone'],
          [t('Reason'), 'no-phone'],
          [t('Count'), 'n'],
          [t('Last seen'), 'n'],
        ]}
      />
      <tbody>
        {rows.map(row => (
          <tr key={keyOf(row)} className="two">
            <th scope="row" className="mono">
              {row.address}
            </th>
            <td>
              {row.application === 'unknown' ? '–' : row.application || '–'}
              <span className="under">{joinList([row.user, row.client].filter(Boolean))}</span>
            </td>
            <td className="mono no-phone second">{row.request}</td>
            <td className="no-phone second">{localizeMessage(row.reason)}</td>
            <td className="n">{row.count}</td>
            <td className="n">
              <Time ms={row.lastMs} />
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

interface SwitchDialogProps {
  isRequired: boolean;
  hasClients: boolean;
  /** Whether a node has not reported its clients. */
  isIncomplete: boolean;
  onClose: () => void;
}

function SwitchDialog({ isRequired, hasClients, isIncomplete, onClose }: SwitchDialogProps) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  // The server may know a reason that this page does not show, so every rejection offers to force the change.
  const [wasRejected, setWasRejected] = useState(false);
  const submit = async (form: FormData): Promise<void> => {
    try {
      await put('v3/console/rnacos/access/required', { required: !isRequired, force: form.has('force') });
    } catch (error) {
      if (error instanceof ApiError && error.status === 400) setWasRejected(true);
      throw error;
    } finally {
      await refresh();
    }
  };
  const forceLabel = (): string | null => {
    if (isIncomplete && isRequired) return t('Disable it although a node does not respond');
    if (isIncomplete) return t('Enable it although a node did not report its clients');
    if (hasClients && !isRequired) return t('Also reject the clients on this list');
    return wasRejected ? t('Force the change') : null;
  };
  const label = forceLabel();
  return (
    <FormDialog
      title={isRequired ? t('Disable client authentication?') : t('Require all clients to authenticate?')}
      action={isRequired ? t('Disable authentication') : t('Enable authentication')}
      danger={!isRequired && hasClients}
      onClose={onClose}
      onDo={submit}
    >
      <p className="second">
        {isRequired
          ? t('Anyone who can reach the ports will be able to read and change configs and services.')
          : t('Unauthenticated requests will be rejected.')}
      </p>
      {label && (
        <label className="pick">
          <input type="checkbox" name="force" />
          {label}
        </label>
      )}
    </FormDialog>
  );
}
