// Adds and removes persistent instances, and sets their health. An ephemeral instance belongs to its application.

import * as Menu from '@radix-ui/react-dropdown-menu';
import { useTranslation } from 'react-i18next';
import { post, put, remove } from '../../api/requests';
import type { Instance } from '../../api/serviceTypes';
import { formText } from '../../lib/common/formValues';
import { withPort } from '../../lib/services/addressFormat';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import { useRefresh } from '../../session';
import { Dialog, FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Icon } from '../../ui/icons';
import { WriteTarget } from '../../ui/namespaceLabels';
import { Loaded } from '../../ui/queryStates';
import { AffectedCallers } from './dependencies';
import { EditCluster, MetadataField, metadataOf, useServiceDetails } from './settings';

export type PersistentAction = 'health' | 'check' | 'remove';

interface Props {
  service: ServiceName;
  instance: Instance;
  onClose: () => void;
}

const addressOf = ({ ip, port, clusterName }: Instance) => ({ ip, port, clusterName });

/** `instances`: those that the service has now. */
export function AddInstance({
  service,
  instances,
  onClose,
}: {
  service: ServiceName;
  instances: Instance[];
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const add = async (form: FormData): Promise<void> => {
    const address = { ip: formText(form, 'ip'), port: Number(form.get('port')) };
    // A second registration would replace the weight, health and metadata of the first.
    if (instances.some(one => withPort(one).toLowerCase() === withPort(address).toLowerCase()))
      throw new Error(t('The service already has an instance at {{address}}.', { address: withPort(address) }));

    await post('v3/admin/ns/instance', {
      ...service,
      ...address,
      clusterName: formText(form, 'cluster'),
      weight: Number(form.get('weight')),
      metadata: JSON.stringify(metadataOf(form, {}, {})),
      ephemeral: false,
    });
    await refresh();
  };
  return (
    <FormDialog title={t('Add a persistent instance')} action={t('Add instance')} onClose={onClose} onDo={add}>
      <WriteTarget />
      <p className="second">
        {t('Callers get this address immediately. It stays registered until you remove it, and needs no SDK.')}
      </p>
      <Field name={t('IP address or host name')}>
        <input name="ip" className="mono" required autoFocus />
      </Field>
      <Field name={t('Port')}>
        <input name="port" type="number" min={0} max={65535} required />
      </Field>
      <Field name={t('Cluster')} help={t('The instances of a cluster share one health check.')}>
        <input name="cluster" required defaultValue={instances[0]?.clusterName ?? 'DEFAULT'} />
      </Field>
      <Field name={t('Weight')} help={t('Relative share of traffic. 0 means no traffic.')}>
        <input name="weight" type="number" min={0} max={10000} step="any" defaultValue={1} required />
      </Field>
      <MetadataField metadata={{}} />
    </FormDialog>
  );
}

export function PersistentInstanceMenu({ onSelect }: { onSelect: (action: PersistentAction) => void }) {
  const { t } = useTranslation();
  return (
    <Menu.Root modal={false}>
      <Menu.Trigger className="button" aria-label={t('More actions')} title={t('More actions')}>
        <Icon name="more" />
      </Menu.Trigger>
      <Menu.Content className="menu" align="end" sideOffset={4}>
        <Menu.Item onSelect={() => onSelect('check')}>{t('Edit health check…')}</Menu.Item>
        <Menu.Item onSelect={() => onSelect('health')}>{t('Set health…')}</Menu.Item>
        <Menu.Item onSelect={() => onSelect('remove')}>{t('Remove…')}</Menu.Item>
      </Menu.Content>
    </Menu.Root>
  );
}

/** `isLast`: no other instance receives traffic. */
export function PersistentInstanceDialog({
  action,
  isLast,
  ...props
}: Props & { action: PersistentAction; isLast: boolean }) {
  if (action === 'check') return <EditHealthCheck {...props} />;
  if (action === 'health') return <SetHealth {...props} isLast={isLast} />;
  return <RemoveInstance {...props} isLast={isLast} />;
}

function EditHealthCheck({ service, instance: { clusterName }, onClose }: Props) {
  const { t } = useTranslation();
  const query = useServiceDetails(service);
  // The form keeps its first values, so they must not come from the cache.
  const cluster = query.isFetchedAfterMount ? query.data?.clusterMap[clusterName] : undefined;
  if (cluster) return <EditCluster service={service} name={clusterName} set={cluster} onClose={onClose} />;
  if (!query.isFetchedAfterMount) return null;
  return (
    <Dialog title={t('Cluster {{name}}', { name: clusterName })} open onClose={onClose}>
      <Loaded query={query}>{() => <p>{t('The instance is no longer registered.')}</p>}</Loaded>
    </Dialog>
  );
}

function SetHealth({ service, instance, isLast, onClose }: Props & { isLast: boolean }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const save = async (form: FormData): Promise<void> => {
    await put('v3/admin/ns/health/instance', {
      ...service,
      ...addressOf(instance),
      healthy: formText(form, 'healthy'),
    });
    await refresh();
  };
  return (
    <FormDialog
      title={t('Set the health of {{address}}', { address: withPort(instance) })}
      action={t('Set health')}
      onClose={onClose}
      onDo={save}
    >
      <WriteTarget />
      <Field name={t('Status')} help={t('You can set the health only while the cluster has no health check.')}>
        <select name="healthy" defaultValue={String(!instance.healthy)}>
          <option value="true">{t('Healthy')}</option>
          <option value="false">{t('Unhealthy')}</option>
        </select>
      </Field>
      {isLast && instance.healthy && <p className="warn">{t('No other instance receives traffic.')}</p>}
    </FormDialog>
  );
}

function RemoveInstance({ service, instance, isLast, onClose }: Props & { isLast: boolean }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const removeInstance = async (): Promise<void> => {
    await remove('v3/console/ns/instance', { ...service, ...addressOf(instance), ephemeral: false });
    await refresh();
  };
  return (
    <FormDialog
      title={t('Remove {{address}}?', { address: withPort(instance) })}
      action={t('Remove instance')}
      danger
      onClose={onClose}
      onDo={removeInstance}
    >
      <WriteTarget />
      <p className="second">{t('Callers no longer get this address. For maintenance, take it offline instead.')}</p>
      {isLast && <p className="bad">{t('No other instance receives traffic.')}</p>}
      <AffectedCallers service={service} isCutOff={isLast} />
    </FormDialog>
  );
}
