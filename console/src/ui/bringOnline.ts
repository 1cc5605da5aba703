// Brings instances online without a confirmation, and offers Undo.

import { useTranslation } from 'react-i18next';
import { type ServiceInstance, setInstancesEnabled, summarizeAddresses } from '../lib/services/instanceOverrides';
import { useRefresh } from '../session';
import { useNotify } from './actionNotice';

/** Restore each instance's previous offline deadline. Instances whose deadline has passed stay online. */
async function takeOfflineAgain(all: ServiceInstance[]): Promise<void> {
  for (const untilMs of new Set(all.map(one => one.untilMs))) {
    const seconds = untilMs ? Math.ceil((untilMs - Date.now()) / 1000) : 0;
    if (!untilMs || seconds > 0)
      await setInstancesEnabled(
        all.filter(one => one.untilMs === untilMs),
        false,
        seconds,
      );
  }
}

export function useBringOnline(): (all: ServiceInstance[]) => Promise<void> {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  return async all => {
    try {
      await setInstancesEnabled(all, true);
      // An instance that is gone cannot be taken offline again.
      const canUndo = all.every(one => one.registered !== false);
      notify({
        text: t('Brought online: {{machines}}', { machines: summarizeAddresses(all.map(one => one.ip)) }),
        undo: canUndo ? () => takeOfflineAgain(all) : undefined,
      });
    } finally {
      await refresh();
    }
  };
}
