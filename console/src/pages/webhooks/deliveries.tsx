// The latest attempts to send a message to a webhook.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { punct } from '../../lib/common/punctuation';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { Dialog } from '../../ui/dialogs';
import { Time } from '../../ui/timestamp';
import { HOOKS, type Hook } from './queries';

type Delivery = Schemas['WebhookDelivery'];

export function Deliveries({ hook, onClose }: { hook: Hook; onClose: () => void }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['deliveries', hook.number],
    queryFn: () => get(`${HOOKS}/deliveries`, { number: hook.number }),
    refetchInterval: 5_000,
    gcTime: 0,
  });
  const contentOf = ({ changes, troubles }: Delivery): string =>
    [
      changes > 0 && t('{{count}} changes', { count: changes }),
      troubles > 0 && t('{{count}} alarms', { count: troubles }),
    ]
      .filter(Boolean)
      .join(punct(', ')) || t('Send test');
  return (
    <Dialog title={t('Deliveries of {{name}}', { name: hook.name || hook.host })} open wide onClose={onClose}>
      <p className="second">{t('Recent delivery attempts. A node clears this list when it restarts.')}</p>
      <Loaded query={query} empty={found => found.length === 0 && <Empty title={t('No deliveries yet')} />}>
        {found => (
          <table className="flush">
            <Columns names={[t('Time'), t('Event'), t('Result'), [t('Latency'), 'n no-phone']]} />
            <tbody>
              {found.map((one, at) => (
                <tr key={at}>
                  <td className="moment">
                    <Time ms={one.atMs} isExact />
                  </td>
                  <td>{contentOf(one)}</td>
                  <td className={one.isAccepted ? 'second' : 'bad'}>
                    {one.isAccepted ? t('Delivered') : t('Failed')}
                    <span className="under">{one.error ? localizeMessage(one.error) : one.status}</span>
                  </td>
                  <td className="n no-phone second">{one.tookMs} ms</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
      <div className="row end">
        <button type="button" className="button main" onClick={onClose}>
          {t('Close')}
        </button>
      </div>
    </Dialog>
  );
}
