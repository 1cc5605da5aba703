// Asks before machines are taken out of service: for how long, and what happens to services that would be empty.

import { useTranslation } from 'react-i18next';
import type { MachineInstance } from '../api';
import { named } from '../lib/instances';
import { FormDialog } from './parts';
import { TimeOut, secondsOf } from './timeout';

interface Props {
  /** Instances in service, of one machine or of several. */
  working: MachineInstance[];
  /** How long is proposed. */
  seconds?: number;
  onClose: () => void;
  onDo: (some: MachineInstance[], seconds: number) => Promise<unknown>;
}

export function TakeOut({ working, seconds, onClose, onDo }: Props) {
  const { t } = useTranslation();
  const last = working.filter(one => one.healthy && one.others === 0);
  return (
    <FormDialog
      title={t('Take {{count}} instances out?', { count: working.length })}
      action={t('Take out')}
      danger
      onClose={onClose}
      onDo={async form => {
        const some = form.get('keep') === 'on' ? working.filter(one => !last.includes(one)) : working;
        if (some.length === 0) throw new Error(t('Each of them is the last instance of its service. Clear the tick to take them out.'));
        return onDo(some, secondsOf(form));
      }}
    >
      <p>
        {t('Machines:')} <code>{named(working.map(one => one.ip))}</code>
      </p>
      <TimeOut seconds={seconds} />
      {last.length > 0 ? (
        <>
          <p className="bad">{t('These services would have no instance left:')}</p>
          <ul className="bullets">
            {[...new Set(last.map(one => one.serviceName))].map(name => (
              <li key={name}>{name}</li>
            ))}
          </ul>
          <label className="pick">
            <input type="checkbox" name="keep" defaultChecked />
            {t('Keep their last instances in')}
          </label>
        </>
      ) : (
        <p className="second">{t('Every service has other instances that take over the traffic.')}</p>
      )}
    </FormDialog>
  );
}
