// The dialogs about one namespace. Both the list and its own page open them.

import type { Namespace } from '../../api/configTypes';
import { ApprovalsDialog } from './approvalRulesDialog';
import { Delete } from './delete';
import { EditNames } from './createAndRename';
import { ParentDialog } from './parent';
import { SyntaxDialog } from './syntaxCheckSettings';

/** `no rules`: the dialog of the rules, with all of them removed. `with AI`: with one for the AI registry added. */
export type Asked = 'names' | 'parent' | 'approvals' | 'no rules' | 'with AI' | 'syntax' | 'delete';

export function Dialogs({
  namespace,
  what,
  onAsk,
}: {
  namespace: Namespace;
  what: Asked;
  onAsk: (what: Asked | null) => void;
}) {
  const props = { namespace, onClose: () => onAsk(null) };
  if (what === 'names') return <EditNames {...props} />;
  if (what === 'parent') return <ParentDialog {...props} />;
  if (what === 'syntax') return <SyntaxDialog {...props} />;
  if (what === 'delete') return <Delete {...props} onRemoveRules={() => onAsk('no rules')} />;
  return <ApprovalsDialog {...props} begin={what === 'approvals' ? undefined : what} />;
}
