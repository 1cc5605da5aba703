// The diff and the rollback of a config change. The dialogs load on demand, which keeps the release dialog out of the first load.

import type { ConfigName } from '../api/configTypes';
import { lazyComponent } from '../lib/browser/lazyImport';
import { useRights } from '../session';

export const ChangeDialog = lazyComponent(() => import('./changeDiffDialog'), 'ChangeDialog');
export const RollBackDialog = lazyComponent(() => import('./rollbackDialog'), 'RollBackDialog');

export function useCanRollBack(name: ConfigName | undefined): boolean {
  const rights = useRights();
  return name !== undefined && rights.one('w', 'config', name.namespaceId, name.groupName, name.dataId);
}
