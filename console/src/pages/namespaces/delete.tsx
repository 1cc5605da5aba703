// Deleting a namespace, after a look at what is in it.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import type { Namespace } from '../../api/configTypes';
import { get, remove } from '../../api/requests';
import { AI_KINDS } from '../../lib/ai/entries';
import { formText } from '../../lib/common/formValues';
import { APPROVALS, strictest } from '../../lib/namespaces/approvalRules';
import { useRefresh } from '../../session';
import { Loaded } from '../../ui/queryStates';
import { Dialog, FormDialog, STAY } from '../../ui/dialogs';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import { useNotify } from '../../ui/actionNotice';
import { resourceCountsOf } from './resourceCounts';
import { canSkipApprovalIn } from './approvalRulesSummary';

/** Maximum number of names of each kind that are shown. */
const NAMED = 8;

export function Delete({
  namespace,
  onRemoveRules,
  onClose,
}: {
  namespace: Namespace;
  onRemoveRules: () => void;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const notify = useNotify();
  const go = useNavigate();
  const [isEmergency, setIsEmergency] = useState(false);
  const namespaceId = namespace.namespace;
  const namespaceName = useNamespaceName();
  // The namespace is no longer listed when the notice is shown.
  const [name] = useState(namespaceName(namespaceId));
  const query = useQuery({
    queryKey: ['held', namespaceId],
    gcTime: 0,
    queryFn: async () => {
      const [services, configs, held, { rules }, canSkipApproval] = await Promise.all([
        get('v3/console/rnacos/services', {
          namespaceId,
          withInstances: true,
          pageNo: 1,
          pageSize: NAMED,
        }),
        get('v3/console/rnacos/configs', { namespaceId, withoutAi: true, pageNo: 1, pageSize: NAMED }),
        resourceCountsOf(namespaceId),
        get(APPROVALS, { namespaceId }),
        canSkipApprovalIn(namespaceId),
      ]);
      return {
        services,
        configs,
        secrets: held.secret,
        entries: AI_KINDS.reduce((sum, kind) => sum + held[kind], 0),
        isGuarded: strictest(rules) > 0,
        canSkipApproval,
      };
    },
  });
  const title = t('Delete {{name}}?', { name });
  if (query.data?.isGuarded && !isEmergency) {
    return (
      <Dialog title={title} open onClose={onClose}>
        <p>{t('This namespace has an approval rule. Remove the rule first; that requires approval.')}</p>
        <div className="row end">
          <button type="button" className="button" onClick={onClose}>
            {t('Cancel')}
          </button>
          {query.data.canSkipApproval && (
            <button type="button" className="button danger" onClick={() => setIsEmergency(true)}>
              {t('Emergency delete…')}
            </button>
          )}
          <button type="button" className="button main" onClick={onRemoveRules}>
            {t('Remove rule…')}
          </button>
        </div>
      </Dialog>
    );
  }
  return (
    <FormDialog
      title={title}
      action={t('Delete {{name}}', { name })}
      danger
      onClose={onClose}
      onDo={async form => {
        if (!query.data) return STAY;
        await remove('v3/console/core/namespace', {
          namespaceId,
          emergencyReason: formText(form, 'emergency') || undefined,
        }).catch(async (error: unknown) => {
          // An approval rule may have been added in the meantime.
          await query.refetch();
          throw error;
        });
        await go('/namespaces');
        await refresh();
        return notify({ text: t('Deleted {{name}}.', { name }) });
      }}
    >
      {namespace.link && (
        <p className="warn">
          {t('This ends the link to {{parent}}, so applications lose what they inherit.', {
            parent: namespaceName(namespace.link.parent),
          })}
        </p>
      )}
      <Loaded
        query={query}
        empty={({ services, configs, secrets, entries }) =>
          services.totalCount + configs.totalCount + secrets + entries === 0 && (
            <p className="second">{t('The namespace is empty.')}</p>
          )
        }
      >
        {({ services, configs, secrets, entries }) => (
          <>
            {services.totalCount > 0 && (
              <div>
                <p className="bad">
                  {t('The namespace is in use by {{services}} with {{instances}}.', {
                    services: t('{{count}} services', { count: services.totalCount }),
                    instances: t('{{count}} instances', { count: services.instances }),
                  })}
                </p>
                <Names
                  total={services.totalCount}
                  names={services.pageItems.map(one => `${one.groupName} / ${one.name}`)}
                />
                <p className="second">
                  {t(
                    'Applications can still use them, but they are not listed until a namespace with the ID {{id}} exists again.',
                    { id: namespaceId },
                  )}
                </p>
              </div>
            )}
            {configs.totalCount + secrets + entries > 0 && (
              <div>
                {configs.totalCount > 0 && (
                  <p>
                    {t('The namespace contains {{configs}}:', {
                      configs: t('{{count}} configs', { count: configs.totalCount }),
                    })}
                  </p>
                )}
                <Names
                  total={configs.totalCount}
                  names={configs.pageItems.map(one => `${one.groupName} / ${one.dataId}`)}
                />
                {secrets > 0 && <p>{t('Secrets: {{count}}', { count: secrets })}</p>}
                {entries > 0 && <p>{t('MCP servers, agents, prompts and skills: {{count}}', { count: entries })}</p>}
                <p className="second">{t('They are kept, and reappear if you create a namespace with the same ID.')}</p>
              </div>
            )}
            <label className="pick">
              <input type="checkbox" name="sure" required />
              {services.totalCount > 0 ? t('Delete even though it is in use') : t('Delete even though it is not empty')}
            </label>
          </>
        )}
      </Loaded>
      {isEmergency && (
        <Field name={t('Reason for skipping approval')}>
          <input name="emergency" maxLength={300} required pattern=".*\S.*" autoFocus />
        </Field>
      )}
    </FormDialog>
  );
}

function Names({ names, total }: { names: string[]; total: number }) {
  return (
    <ul className="mono bullets">
      {names.map(name => (
        <li key={name}>{name}</li>
      ))}
      {total > names.length && <li>… +{total - names.length}</li>}
    </ul>
  );
}
