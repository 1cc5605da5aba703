// The diff and the rollback of a config change. The dialogs load on demand, which keeps the release dialog out of the first load.

import type { ConfigName } from '../api';
import { part } from '../lib/part';
import { useRights } from '../session';

export const ChangeDialog = part(() => import('./change'), 'ChangeDialog');
export const RollBackDialog = part(() => import('./back'), 'RollBackDialog');

export function useCanRollBack(name: ConfigName | undefined): boolean {
  const rights = useRights();
  return name !== undefined && rights.one('w', 'config', name.namespaceId, name.groupName, name.dataId);
}
