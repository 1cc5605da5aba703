import { useQuery } from '@tanstack/react-query';
import i18next from 'i18next';
import { type FormEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { ApiError, get, put, remove } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { Instance } from '../../api/serviceTypes';
import { formText } from '../../lib/common/formValues';
import type { ServiceName } from '../../lib/services/instanceOverrides';
import * as together from '../../lib/common/concurrentEdits';
import { useRefresh, useSession } from '../../session';
import { Empty, Loaded } from '../../ui/queryStates';
import { WriteTarget } from '../../ui/namespaceLabels';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { AffectedCallers } from './dependencies';
import { useWithSelection } from '../../lib/navigation/selectedNamespace';

type ClusterSet = Schemas['ServiceCluster'];

type Described = Schemas['ServiceDetail'];

/** Formats metadata as `name=value` lines. */
const lines = (metadata: Record<string, string>): string =>
  Object.entries(metadata)
    .map(([name, value]) => `${name}=${value}`)
    .join('\n');

const LINE_END = /\r\n?|\n/;

const fromLines = (typed: string): Record<string, string> =>
  Object.fromEntries(
    typed
      .split(LINE_END)
      .filter(line => line.trim() !== '')
      .map(line => {
        const at = line.indexOf('=');
        return at < 0 ? [line.trim(), ''] : [line.slice(0, at).trim(), line.slice(at + 1)];
      }),
  );

/**
 * Applies the edits in `MetadataField` to the latest metadata. The line format is lossy, so the input is compared with a round
 * trip of the original.
 */
export function metadataOf(
  form: FormData,
  shown: Record<string, string>,
  now: Record<string, string>,
): Record<string, string> {
  const typed = form.get('metadata') as string;
  const untouched = lines(shown).split(LINE_END);
  const wrong = typed
    .split(LINE_END)
    .findIndex(line => line.trim() !== '' && line.trim().indexOf('=') < 1 && !untouched.includes(line));
  if (wrong >= 0)
    throw new Error(
      i18next.t('Line {{number}} of the metadata is not name=value. Nothing was saved.', { number: wrong + 1 }),
    );
  return together.mergeMetadata(fromLines(lines(shown)), fromLines(typed), now);
}

export function MetadataField({ metadata }: { metadata: Record<string, string> }) {
  const { t } = useTranslation();
  return (
    <Field name={t('Metadata')} help={t('One name=value per line.')}>
      <textarea name="metadata" rows={5} className="mono" defaultValue={lines(metadata)} />
    </Field>
  );
}

/** The effective health check, which may differ from the configured one. */
function useCheckText(): (kind: string, ephemeral: boolean) => string {
  const { t } = useTranslation();
  const { healthChecks = 'all' } = useSession();
  return (kind, ephemeral) => {
    if (ephemeral) return t('No health check: health is based on heartbeats or connections');
    if (kind !== 'TCP' && kind !== 'HTTP') return t('No health check');
    const isOff = healthChecks === 'off' || (kind === 'HTTP' && healthChecks === 'tcp');
    return isOff
      ? t('No health check: {{kind}} checks are off on this server (RNACOS_NAMING_HEALTH_CHECKS)', { kind })
      : t('Health check: {{kind}}', { kind });
  };
}

export const useServiceDetails = (service: ServiceName) =>
  useQuery({
    queryKey: ['service', service],
    queryFn: () => get('v3/console/ns/service', { ...service }),
    refetchOnMount: 'always',
  });

export function ServiceSettings({
  service,
  instances,
  canWrite,
}: {
  service: ServiceName;
  instances: Instance[];
  canWrite: boolean;
}) {
  const { t } = useTranslation();
  const checkText = useCheckText();
  const refresh = useRefresh();
  const go = useNavigate();
  const withSelection = useWithSelection();
  const [deleting, setDeleting] = useState(false);
  const [cluster, setCluster] = useState<string | null>(null);
  const query = useServiceDetails(service);
  const isEmpty = instances.length === 0;
  const forbiddenChecks = (name: string): number =>
    instances.filter(one => one.clusterName === name && one.isCheckForbidden).length;
  if (query.error instanceof ApiError && query.error.status === 404) {
    return (
      <Empty
        title={t('This service no longer exists')}
        about={t('A service without settings is removed one minute after its last instance.')}
      />
    );
  }
  return (
    <Loaded query={query}>
      {found => (
        <div className="pad stack" style={{ maxWidth: 560 }}>
          <Values service={service} found={found} canWrite={canWrite} />
          <h2>{t('Clusters')}</h2>
          {Object.keys(found.clusterMap).length === 0 && (
            <p className="second">{t('A cluster and its health check appear with the first instance.')}</p>
          )}
          <table>
            <tbody>
              {Object.entries(found.clusterMap).map(([name, set]) => (
                <tr key={name}>
                  <th scope="row">{name}</th>
                  <td className="second">
                    {checkText(set.healthChecker.type, found.ephemeral)}
                    {forbiddenChecks(name) > 0 && (
                      <span className="under warn lines">
                        {t(
                          'Instances that this server is not allowed to check: {{number}}. See RNACOS_NAMING_HEALTH_CHECKS, RNACOS_NAMING_HEALTH_CHECK_NETWORKS and RNACOS_NAMING_HEALTH_CHECK_PORTS.',
                          { number: forbiddenChecks(name) },
                        )}
                      </span>
                    )}
                  </td>
                  <td className="n nowrap">
                    {canWrite && (
                      <button type="button" className="button" onClick={() => setCluster(name)}>
                        {t('Edit…')}
                      </button>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
          {canWrite && (
            <div>
              <button
                type="button"
                className="button danger"
                aria-disabled={!isEmpty}
                onClick={() => isEmpty && setDeleting(true)}
              >
                {t('Delete service…')}
              </button>
              {!isEmpty && <p className="help">{t('Only a service without instances can be deleted.')}</p>}
            </div>
          )}
          {cluster !== null && (
            <EditCluster
              service={service}
              name={cluster}
              set={found.clusterMap[cluster]!}
              onClose={() => setCluster(null)}
            />
          )}
          {deleting && (
            <FormDialog
              title={t('Delete {{name}}?', { name: service.serviceName })}
              action={t('Delete {{name}}', { name: service.serviceName })}
              danger
              onClose={() => setDeleting(false)}
              onDo={async () => {
                await remove('v3/console/ns/service', { ...service });
                await go(withSelection('/services'));
                await refresh();
              }}
            >
              <WriteTarget />
              <p className="second">{t('Its settings are also deleted.')}</p>
              <AffectedCallers service={service} isCutOff />
            </FormDialog>
          )}
        </div>
      )}
    </Loaded>
  );
}

export function EditCluster({
  service,
  name,
  set,
  onClose,
}: {
  service: ServiceName;
  name: string;
  set: ClusterSet;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const checkText = useCheckText();
  const [kind, setKind] = useState(set.healthChecker.type);
  const [usesInstancePort, setUsesInstancePort] = useState(set.useInstancePortForCheck);
  const kinds = new Set([set.healthChecker.type, 'TCP', 'HTTP', 'NONE']);
  return (
    <FormDialog
      title={t('Cluster {{name}}', { name })}
      action={t('Save')}
      onClose={onClose}
      onDo={async form => {
        // Keep the expected status if the type is unchanged.
        const kept = kind === set.healthChecker.type ? set.healthChecker : { type: kind };
        const headers = formText(form, 'headers')
          .split(LINE_END)
          .filter(line => line.trim() !== '');
        const healthChecker =
          kind === 'HTTP' ? { ...kept, path: formText(form, 'path'), headers: headers.join('|') } : kept;
        await put('v3/console/ns/service/cluster', {
          ...service,
          clusterName: name,
          healthChecker: JSON.stringify(healthChecker),
          checkPort: usesInstancePort ? set.healthyCheckPort : formText(form, 'port'),
          useInstancePort4Check: usesInstancePort,
          metadata: JSON.stringify(set.metadata),
        });
        await refresh();
      }}
    >
      <WriteTarget />
      <Field name={t('Health check for persistent instances')} help={checkText(kind, false)}>
        <select value={kind} onChange={event => setKind(event.target.value)}>
          {[...kinds].map(one => (
            <option key={one}>{one}</option>
          ))}
        </select>
      </Field>
      {kind === 'NONE' && <p className="second">{t('Instances keep their current health until you set it.')}</p>}
      {kind === 'HTTP' && (
        <>
          <Field name={t('Path')}>
            <input name="path" className="mono" placeholder="/actuator/health" defaultValue={set.healthChecker.path} />
          </Field>
          <Field name={t('Request headers')} help={t('One name:value per line.')}>
            <textarea
              name="headers"
              className="mono"
              rows={2}
              defaultValue={set.healthChecker.headers?.replaceAll('|', '\n')}
            />
          </Field>
        </>
      )}
      <label className="pick">
        <input
          type="checkbox"
          checked={usesInstancePort}
          onChange={event => setUsesInstancePort(event.target.checked)}
        />
        {t('Use the instance port')}
      </label>
      <Field name={t('Custom port')}>
        <input
          name="port"
          type="number"
          min={1}
          max={65535}
          required
          disabled={usesInstancePort}
          defaultValue={set.healthyCheckPort}
        />
      </Field>
    </FormDialog>
  );
}

function Values({ service, found, canWrite }: { service: ServiceName; found: Described; canWrite: boolean }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  /** Initial form values, for merging concurrent changes. */
  const [{ shown, count }, show] = useState({ shown: found, count: 0 });
  const [result, setResult] = useState('');
  const save = async (form: FormData): Promise<void> => {
    const now = await get('v3/console/ns/service', { ...service });
    const protectThreshold = together.mergeField(
      shown.protectThreshold,
      Number(form.get('threshold')),
      now.protectThreshold,
    );
    const metadata = metadataOf(form, shown.metadata, now.metadata);
    // The server removes a selector that is not sent. It adds `contextType` by itself.
    const selector =
      now.selector?.type === 'label' ? JSON.stringify({ ...now.selector, contextType: undefined }) : undefined;
    await put('v3/console/ns/service', { ...service, protectThreshold, selector, metadata: JSON.stringify(metadata) });
    show({ shown: { ...now, protectThreshold, metadata }, count: count + 1 });
    await refresh();
  };
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault();
    save(new FormData(event.currentTarget)).then(
      () => setResult(t('Saved.')),
      (error: Error) => setResult(error.message),
    );
  };
  return (
    <form key={count} onSubmit={submit} onInput={() => setResult('')}>
      <fieldset className="stack" disabled={!canWrite}>
        <Field
          name={t('Protection threshold')}
          help={t(
            'If the ratio of healthy instances is at or below this value, callers get all instances, including unhealthy ones. 0 disables protection.',
          )}
        >
          <input name="threshold" type="number" min={0} max={1} step="any" defaultValue={shown.protectThreshold} />
        </Field>
        <MetadataField metadata={shown.metadata} />
        {canWrite && (
          <div className="row">
            <button type="submit" className="button main">
              {t('Save')}
            </button>
            <span role="status">{result}</span>
          </div>
        )}
      </fieldset>
    </form>
  );
}
