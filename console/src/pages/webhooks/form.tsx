// The form that adds a webhook or changes one. A change sends only what was changed in it.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { get, post, put } from '../../api/requests';
import { formText } from '../../lib/common/formValues';
import { mergeField } from '../../lib/common/concurrentEdits';
import { useNamespaces, useRefresh } from '../../session';
import { NamespaceOptions } from '../../ui/namespaceLabels';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { HOOKS, type Hook, useFormNames, useKindNames } from './queries';

type Filter = Pick<Hook, 'namespaceId' | 'groupName' | 'dataId'> & { kinds: string[] };

const changed = <Value,>(shown: Value, entered: Value): Value | undefined => (entered === shown ? undefined : entered);

/** A signing secret in the format of Standard Webhooks. */
const newSecret = (): string => `whsec_${btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32))))}`;

/** The server takes a filter as a whole, so what was left alone gets its newest value. */
async function filterAfter(shown: Hook, entered: Filter): Promise<Filter> {
  const before: Filter = shown;
  const now: Filter = (await get(HOOKS)).find(one => one.number === shown.number) ?? shown;
  const of = <Name extends keyof Filter>(name: Name): Filter[Name] =>
    mergeField<Filter[Name]>(before[name], entered[name], now[name]);
  return { kinds: of('kinds'), namespaceId: of('namespaceId'), groupName: of('groupName'), dataId: of('dataId') };
}

/** `hook`: as it was when the form was opened; `null` for a new one. `onSecret` gets a secret that was generated. */
export function HookForm({
  hook,
  onSecret,
  onClose,
}: {
  hook: Hook | null;
  onSecret: (secret: string) => void;
  onClose: () => void;
}) {
  const { t, i18n } = useTranslation();
  const formNames = useFormNames();
  const refresh = useRefresh();
  const [format, setFormat] = useState<string>(hook?.form ?? 'plain');
  /** `null` if nothing is selected, because the server treats an empty list as all kinds. */
  const [kinds, setKinds] = useState<string[] | null>(hook?.kinds ?? []);
  // Generated here, so that it is not lost with a response. The server recognizes a repeated request by it.
  const [generatedSecret] = useState(newSecret);
  const needsSecret = format === 'plain' && hook?.form !== 'plain';
  const save = async (form: FormData): Promise<void> => {
    if (!kinds) throw new Error(t('Select at least one event type.'));
    const given = (name: string): string | undefined => formText(form, name) || undefined;
    const [name, language, on] = [formText(form, 'name'), given('language'), form.has('on')];
    const filter = {
      kinds,
      namespaceId: formText(form, 'namespace'),
      groupName: formText(form, 'group'),
      dataId: formText(form, 'dataId'),
    };
    const hidden = { url: given('url'), secret: given('secret') ?? (needsSecret ? generatedSecret : undefined) };
    if (hook) {
      const changes = {
        name: changed(hook.name, name),
        form: changed(hook.form, format),
        language: changed(hook.language ?? 'en', language),
        on: changed(hook.isOn, on),
      };
      await put(HOOKS, {
        number: hook.number,
        ...hidden,
        ...changes,
        filter: JSON.stringify(await filterAfter(hook, filter)),
      });
    } else {
      await post(HOOKS, { ...hidden, name, form: format, language, on, filter: JSON.stringify(filter) });
    }
    if (hidden.secret === generatedSecret) onSecret(generatedSecret);
    await refresh();
  };
  return (
    <FormDialog
      title={hook ? t('Edit {{name}}', { name: hook.name }) : t('New webhook')}
      action={hook ? t('Save') : t('Create')}
      onClose={onClose}
      onDo={save}
    >
      <Field name={t('Name')}>
        <input name="name" defaultValue={hook?.name} autoFocus />
      </Field>
      <Field name={t('Address')} help={hook ? t('Leave empty to keep the current value.') : 'https://…'}>
        <input name="url" type="url" required={!hook} className="mono" />
      </Field>
      <Field name={t('Message format')}>
        <select value={format} onChange={event => setFormat(event.target.value)}>
          {Object.entries(formNames).map(([value, name]) => (
            <option key={value} value={value}>
              {name}
            </option>
          ))}
        </select>
      </Field>
      {/* The JSON format has no localized text. */}
      {format !== 'plain' && (
        <Field name={t('Message language')}>
          <select name="language" defaultValue={hook ? hook.language : i18n.language.slice(0, 2)}>
            <option value="en">English</option>
            <option value="zh">中文</option>
          </select>
        </Field>
      )}
      <Field
        name={t('Secret')}
        help={
          hook && !needsSecret
            ? t('Leave empty to keep the current value.')
            : t('For the JSON format, leave empty to generate one.')
        }
      >
        <input name="secret" className="mono" autoComplete="off" />
      </Field>
      <Kinds chosen={kinds} onChoose={setKinds} />
      <ResourceFilters hook={hook} />
      <label className="pick">
        <input type="checkbox" name="on" defaultChecked={hook?.isOn ?? true} />
        {t('Enabled')}
      </label>
      {hook && (
        <p className="help">
          {t(
            'Changes that are made while the webhook is disabled are not sent. Pending events are sent when it is enabled again.',
          )}
        </p>
      )}
    </FormDialog>
  );
}

/** If all are selected, send an empty list, which includes event kinds added in later versions. */
function Kinds({ chosen, onChoose }: { chosen: string[] | null; onChoose: (kinds: string[] | null) => void }) {
  const { t } = useTranslation();
  const names = useKindNames();
  const all = [...new Set([...Object.keys(names), ...(chosen ?? [])])];
  const selected = chosen?.length === 0 ? all : (chosen ?? []);
  const toggle = (kind: string): void => {
    const after = all.filter(one => selected.includes(one) !== (one === kind));
    onChoose(after.length === 0 ? null : after.length === all.length ? [] : after);
  };
  return (
    <fieldset className="stack boxes">
      <legend>{t('Events')}</legend>
      {all.map(kind => (
        <label key={kind} className="pick">
          <input type="checkbox" checked={selected.includes(kind)} onChange={() => toggle(kind)} />
          {names[kind] ?? kind}
        </label>
      ))}
    </fieldset>
  );
}

/** The filter for the configs and services of a webhook. */
function ResourceFilters({ hook }: { hook: Hook | null }) {
  const { t } = useTranslation();
  const { data: namespaces = [] } = useNamespaces();
  const chosen = hook?.namespaceId ?? '';
  // Scripts can set a pattern, or a namespace that was deleted since.
  const isOther = chosen !== '' && !namespaces.some(one => one.namespace === chosen);
  return (
    <>
      <Field
        name={t('Namespace filter')}
        help={t('Cluster-wide events, such as those for nodes and users, are still sent.')}
      >
        <select name="namespace" key={namespaces.length} defaultValue={chosen}>
          <option value="">{t('All namespaces')}</option>
          {isOther && <option value={chosen}>{chosen}</option>}
          <NamespaceOptions of={namespaces} />
        </select>
      </Field>
      <Field name={t('Group filter')} help={t('Leave empty for all. * matches any text.')}>
        <input name="group" className="mono" defaultValue={hook?.groupName} />
      </Field>
      <Field name={t('Name filter')} help={t('Leave empty for all. * matches any text.')}>
        <input name="dataId" className="mono" defaultValue={hook?.dataId} />
      </Field>
    </>
  );
}
