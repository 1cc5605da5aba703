// Asks before machines are taken offline: for how long, and what happens to services that would be empty.

import { useTranslation } from 'react-i18next';
import type { MachineInstance } from '../api/serviceTypes';
import { summarizeAddresses } from '../lib/services/instanceOverrides';
import { WriteTarget } from './namespaceLabels';
import { FormDialog } from './dialogs';
import { OfflineDurationField, secondsOf } from './offlineDuration';

interface Props {
  /** Instances in service, of one machine or of several. */
  working: MachineInstance[];
  /** The default duration. */
  seconds?: number;
  onClose: () => void;
  onDo: (some: MachineInstance[], seconds: number) => Promise<unknown>;
}

export const isLastInstance = (one: MachineInstance): boolean => one.healthy && one.others === 0;

export function TakeOffline({ working, seconds, onClose, onDo }: Props) {
  const { t } = useTranslation();
  const last = working.filter(isLastInstance);
  return (
    <FormDialog
      title={t('Take {{count}} instances offline?', { count: working.length })}
      action={t('Take offline')}
      danger
      onClose={onClose}
      onDo={async form => {
        const some = form.get('keep') === 'on' ? working.filter(one => !last.includes(one)) : working;
        if (some.length === 0)
          throw new Error(
            t('Each of these is the last instance of its service. Uncheck the option to take them offline.'),
          );
        return onDo(some, secondsOf(form));
      }}
    >
      <WriteTarget ids={working.map(one => one.namespaceId)} />
      <p>
        {t('Machines:')} <code>{summarizeAddresses(working.map(one => one.ip))}</code>
      </p>
      <OfflineDurationField seconds={seconds} />
      {last.length > 0 ? (
        <>
          <p className="bad">{t('These services would have no instances left:')}</p>
          <ul className="bullets">
            {[...new Set(last.map(one => one.serviceName))].map(name => (
              <li key={name}>{name}</li>
            ))}
          </ul>
          <label className="pick">
            <input type="checkbox" name="keep" defaultChecked />
            {t('Keep the last instance online')}
          </label>
        </>
      ) : (
        <p className="second">{t('Every service has other instances that will receive the traffic.')}</p>
      )}
    </FormDialog>
  );
}
