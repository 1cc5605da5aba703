// Name and description of a namespace, and a new one, which may begin with the configs of another.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Namespace } from '../../api/configTypes';
import { get, post, put } from '../../api/requests';
import { formText } from '../../lib/common/formValues';
import { mergeField } from '../../lib/common/concurrentEdits';
import { useReadable, useRefresh } from '../../session';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespaceLabels';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { PromotionDialog } from '../promotion/promotionDialog';

const PATH = 'v3/console/core/namespace';

const listed = (): Promise<Namespace[]> => get(`${PATH}/list`);

function Names({ of }: { of?: Namespace }) {
  const { t } = useTranslation();
  return (
    <>
      <Field name={t('Name')}>
        <input name="name" required defaultValue={of?.namespaceShowName} />
      </Field>
      <Field name={t('Description')}>
        <input name="about" defaultValue={of?.namespaceDesc ?? ''} />
      </Field>
    </>
  );
}

export function EditNames({ namespace, onClose }: { namespace: Namespace; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const namespaceName = useNamespaceName();
  const [shown] = useState(namespace);
  return (
    <FormDialog
      title={t('Edit {{name}}', { name: namespaceName(shown.namespace) })}
      action={t('Save')}
      onClose={onClose}
      onDo={async form => {
        const now = (await listed()).find(one => one.namespace === shown.namespace) ?? shown;
        await put(PATH, {
          namespaceId: shown.namespace,
          namespaceName: mergeField(shown.namespaceShowName, formText(form, 'name'), now.namespaceShowName),
          namespaceDesc: mergeField(shown.namespaceDesc ?? '', formText(form, 'about'), now.namespaceDesc ?? ''),
        });
        await refresh();
      }}
    >
      <Names of={shown} />
    </FormDialog>
  );
}

export function NewNamespace({
  suggestedId,
  onCreated,
  onClose,
}: {
  suggestedId?: string;
  onCreated?: (id: string) => void;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const namespaces = useReadable('config');
  const [source, setSource] = useState('');
  const [createdId, setCreatedId] = useState<string | null>(null);
  const create = async (form: FormData): Promise<string> => {
    const [id, namespaceName] = [formText(form, 'id'), formText(form, 'name')];
    const known = new Set(id ? [] : (await listed()).map(one => one.namespace));
    await post(PATH, { customNamespaceId: id, namespaceName, namespaceDesc: formText(form, 'about') });
    // The response does not include the generated ID.
    return (
      id ||
      (await listed()).find(one => !known.has(one.namespace) && one.namespaceShowName === namespaceName)!.namespace
    );
  };
  if (createdId !== null)
    return (
      <PromotionDialog request={{ sourceNamespaceId: source, targetNamespaceId: createdId }} isClone onClose={onClose}>
        <p role="status">{t('The namespace was created. It stays empty until you clone the configs.')}</p>
      </PromotionDialog>
    );
  return (
    <FormDialog
      title={t('New namespace')}
      action={source ? t('Create and review configs…') : t('Create')}
      onClose={onClose}
      onDo={async form => {
        const id = await create(form);
        await refresh();
        onCreated?.(id);
        if (!source) return;

        setCreatedId(id);
        return STAY;
      }}
    >
      <Field
        name="ID"
        help={t('The ID that applications use, such as prod. Letters, digits, _ and -. Leave empty to generate one.')}
      >
        <input
          name="id"
          className="mono"
          defaultValue={suggestedId}
          autoFocus
          pattern="[\w\-]*"
          title={t('Letters, digits, _ and -')}
        />
      </Field>
      <Names />
      <Field name={t('Clone configs from')} help={t('Services are not cloned, because applications register them.')}>
        <select value={source} onChange={event => setSource(event.target.value)}>
          <option value="">{t('none')}</option>
          <NamespaceOptions of={namespaces} />
        </select>
      </Field>
    </FormDialog>
  );
}
