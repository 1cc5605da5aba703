// The parent of a namespace, and the dialog that changes it.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Namespace } from '../../api/configTypes';
import { type Params, put, remove } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { formText } from '../../lib/common/formValues';
import { sentence } from '../../lib/common/numberAndTimeFormat';
import { joinList } from '../../lib/common/punctuation';
import { needsApproval } from '../../lib/configs/releases';
import { useLinks } from '../../lib/namespaces/inheritance';
import { useNamespaces, useRefresh } from '../../session';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespaceLabels';

const PATH = 'v3/console/rnacos/namespaces/parent';

type LinkChange = Schemas['LinkChange'];

export function ParentSummary({ namespace: { namespace: id, link } }: { namespace: Namespace }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const children = useLinks().childrenOf(id);
  const parent = link ? placeOf(link.parent) : '';
  return (
    <>
      <p className="second">{t('Applications get from the parent what their own namespace does not have.')}</p>
      {link ? (
        <p>
          {link.services
            ? t('Inherits the configs and services of {{parent}}.', { parent })
            : t('Inherits the configs of {{parent}}.', { parent })}
        </p>
      ) : (
        <p className="quiet">{t('No parent')}</p>
      )}
      {children.length > 0 && <p>{t('Parent of {{names}}.', { names: joinList(children.map(placeOf)) })}</p>}
    </>
  );
}

const changeLink = (params: Params): Promise<LinkChange> =>
  params['parent'] ? put(PATH, params) : remove(PATH, params);

/** Under approval rules, only an emergency can change a link. Any reason will do for a dry run. */
async function fetchPreview(params: Params): Promise<{ change: LinkChange; isEmergency: boolean }> {
  try {
    return { change: await changeLink({ ...params, dryRun: true }), isEmergency: false };
  } catch (error) {
    if (!needsApproval(error)) throw error;
    return { change: await changeLink({ ...params, dryRun: true, emergencyReason: 'dry run' }), isEmergency: true };
  }
}

export function ParentDialog({ namespace, onClose }: { namespace: Namespace; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const namespaceId = namespace.namespace;
  const name = useNamespaceName()(namespaceId);
  const candidates = useNamespaces().data?.filter(one => one.namespace !== namespaceId);
  const [stored] = useState({ parent: '', services: false, ...namespace.link });
  const [parent, setParent] = useState(stored.parent);
  const [services, setServices] = useState(stored.services);
  const [copy, setCopy] = useState(true);

  const params = parent ? { namespaceId, parent, services } : { namespaceId, copy };
  const isChanged = parent !== stored.parent || (parent !== '' && services !== stored.services);
  const preview = useQuery({
    queryKey: ['link preview', params],
    queryFn: () => fetchPreview(params),
    enabled: isChanged,
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  const save = async (form: FormData): Promise<unknown> => {
    if (!isChanged) return;
    // Nothing changes before its effects are shown.
    if (!preview.data) return preview.refetch().then(() => STAY);
    await changeLink({ ...params, emergencyReason: formText(form, 'emergency') || undefined });
    return refresh();
  };
  return (
    <FormDialog title={t('Parent of {{name}}', { name })} action={t('Save')} wide onClose={onClose} onDo={save}>
      <Field name={t('Parent')} help={t('Applications get from the parent what their own namespace does not have.')}>
        <select value={parent} onChange={event => setParent(event.target.value)}>
          <option value="">{t('No parent')}</option>
          <NamespaceOptions of={candidates} />
        </select>
      </Field>
      {parent !== '' && (
        <label className="pick">
          <input type="checkbox" checked={services} onChange={event => setServices(event.target.checked)} />
          {t('Also inherit services')}
        </label>
      )}
      {parent === '' && isChanged && (
        <label className="pick">
          <input type="checkbox" checked={copy} onChange={event => setCopy(event.target.checked)} />
          {t('Copy the inherited configs first, so that applications keep them')}
        </label>
      )}
      {isChanged && preview.isPending && <p className="second">{t('Loading')}</p>}
      {isChanged && preview.error && (
        <p className="bad lines" role="alert">
          {sentence(preview.error.message)}
        </p>
      )}
      {isChanged && preview.data && <Effects change={preview.data.change} />}
      {isChanged && preview.data?.isEmergency && (
        <Field
          name={t('Reason for skipping approval')}
          help={t('Approval rules apply here, and a change of the parent cannot be proposed.')}
        >
          <input name="emergency" maxLength={300} required pattern=".*\S.*" />
        </Field>
      )}
    </FormDialog>
  );
}

function Effects({ change }: { change: LinkChange }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const { configs, services, servicesInBoth, copied, descendants, warnings } = change;
  return (
    <>
      {warnings.map(warning => (
        <p key={warning} className="warn">
          {sentence(localizeMessage(warning))}
        </p>
      ))}
      {copied > 0 && <p>{t('Configs to copy: {{number}}', { number: copied })}</p>}
      {configs.items.length + services.items.length === 0 && <p>{t('Applications gain and lose nothing.')}</p>}
      <SourceChanges title={t('Configs')} changes={configs} />
      <SourceChanges title={t('Services')} changes={services} />
      {servicesInBoth.length > 0 && (
        <p className="warn">
          {t('Whenever these services have no instance of their own, calls go to the parent: {{names}}', {
            names: joinList(servicesInBoth.map(one => `${one.groupName} / ${one.name}`)),
          })}
        </p>
      )}
      {descendants.length > 0 && (
        <p className="second">{t('This also affects {{names}}.', { names: joinList(descendants.map(placeOf)) })}</p>
      )}
    </>
  );
}

/** Names that are listed without a click. */
const OPEN_MAX = 10;

function SourceChanges({ title, changes }: { title: string; changes: Schemas['SourceChanges'] }) {
  const { t } = useTranslation();
  const placeOf = useNamespaceName();
  const { gained, lost, replaced, items } = changes;
  const unlisted = gained + lost + replaced - items.length;
  if (items.length === 0) return null;

  const describe = ({ from, to }: Schemas['SourceChange']): string => {
    if (!to) return t('no longer from {{from}}', { from: placeOf(from ?? '') });
    if (!from) return t('from {{to}}', { to: placeOf(to) });
    return t('from {{to}} instead of {{from}}', { to: placeOf(to), from: placeOf(from) });
  };
  return (
    <details open={items.length <= OPEN_MAX}>
      <summary>
        {t('{{title}}: {{gained}} gained, {{lost}} lost, {{replaced}} from another source', {
          title,
          gained,
          lost,
          replaced,
        })}
      </summary>
      <ul className="bullets">
        {items.map(item => (
          <li key={`${item.groupName} ${item.name}`}>
            <span className="mono">
              {item.groupName} / {item.name}
            </span>{' '}
            <span className={item.to ? 'second' : 'bad'}>{describe(item)}</span>
          </li>
        ))}
        {unlisted > 0 && <li>{t('and {{count}} more', { count: unlisted })}</li>}
      </ul>
    </details>
  );
}
