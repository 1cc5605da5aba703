// A plan skips the configs that store MCP servers and agents. The clone route of Nacos and the command line can copy them.

import { useTranslation } from 'react-i18next';
import { postJson } from '../../api/requests';
import { type PlanItem, type PlanRequest, targetNameOf } from '../../lib/environments/promotionPlan';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Transfer } from '../configs/transfer';
import { KeyList } from './keyList';

/** `onClone` opens `AiEntryClone`; it is missing if the user cannot clone them. */
export function SkippedAiEntries({ items, to, onClone }: { items: PlanItem[]; to: string; onClone?: () => void }) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const [first] = items;
  if (!first) return null;
  const names = new Set(items.map(item => item.source.appName || targetNameOf(item)));
  return (
    <>
      <p className="warn">
        {onClone
          ? t('MCP servers and agents are cloned separately:')
          : t('MCP servers and agents are skipped, because a copy would replace their settings in {{to}}:', {
              to: place(to),
            })}{' '}
        <KeyList keys={[...names]} />
      </p>
      {onClone ? (
        <p>
          <button type="button" className="button" onClick={onClone}>
            {t('Clone MCP servers and agents…')}
          </button>
        </p>
      ) : (
        <p className="second">
          {t('Promote them with this command:')}{' '}
          <code>{`rnacos config promote ${first.source.namespaceId || 'public'} ${to} NAME`}</code>
        </p>
      )}
    </>
  );
}

export function AiEntryClone({
  items,
  request: { targetNamespaceId, onlyNew },
  onClose,
}: {
  items: PlanItem[];
  request: PlanRequest;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const place = useNamespaceName()(targetNamespaceId);
  const params = { targetNamespaceId, policy: onlyNew ? 'SKIP' : 'OVERWRITE', withRelease: true };
  const ids = items.map(item => ({ configId: item.source.id }));
  return (
    <Transfer
      title={t('Clone MCP servers and agents')}
      action={t('Clone')}
      send={route => postJson('v3/console/cs/config/clone', { ...params, ...route }, ids)}
      namespaces={[targetNamespaceId]}
      done={({ succCount: count }) => t('Cloned {{count}} configs to {{place}}.', { count, place })}
      onClose={onClose}
    />
  );
}
