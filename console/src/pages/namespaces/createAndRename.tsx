// Name and description of a namespace, and a new one, which may begin with the configs of another.

import i18next from 'i18next';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Namespace } from '../../api/configTypes';
import { get, post, postJson, put } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { formText } from '../../lib/common/formValues';
import { mergeField } from '../../lib/common/concurrentEdits';
import { useReadable, useRefresh } from '../../session';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespaceLabels';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';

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
  /** If copying fails, the next try only copies. */
  const [made, setMade] = useState<string | null>(null);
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
  return (
    <FormDialog
      title={t('New namespace')}
      action={made ? t('Retry cloning') : t('Create')}
      onClose={onClose}
      onDo={async form => {
        const id = made ?? (await create(form));
        try {
          if (formText(form, 'from')) await copy(formText(form, 'from'), id);
        } catch (error) {
          setMade(id);
          throw error;
        } finally {
          await refresh();
        }
        onCreated?.(id);
      }}
    >
      {made ? (
        <p>{t('The namespace was created, but some configs were not cloned.')}</p>
      ) : (
        <>
          <Field
            name="ID"
            help={t(
              'The ID that applications use, such as prod. Letters, digits, _ and -. Leave empty to generate one.',
            )}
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
        </>
      )}
      <Field name={t('Clone configs from')} help={t('Services are not cloned, because applications register them.')}>
        <select name="from" defaultValue="">
          <option value="">{t('none')}</option>
          <NamespaceOptions of={namespaces} />
        </select>
      </Field>
    </FormDialog>
  );
}

/** Clone in batches to stay within the server's limit. */
const AT_ONCE = 1_000;

async function copy(from: string, to: string): Promise<void> {
  const find = (pageSize: number) => get('v3/console/rnacos/configs', { namespaceId: from, pageNo: 1, pageSize });
  const first = await find(AT_ONCE);
  const ids = (first.totalCount > AT_ONCE ? await find(first.totalCount) : first).pageItems.map(one => ({
    configId: one.id,
  }));
  const failed: Schemas['TransferredConfig'][] = [];
  for (let at = 0; at < ids.length; at += AT_ONCE) {
    const { failData } = await postJson(
      'v3/console/cs/config/clone',
      { targetNamespaceId: to, policy: 'SKIP' },
      ids.slice(at, at + AT_ONCE),
    );
    failed.push(...(failData ?? []));
  }
  if (failed[0])
    throw new Error(
      i18next.t('Not cloned: {{count}}. {{name}}: {{reason}}', {
        count: failed.length,
        name: failed[0].dataId,
        reason: localizeMessage(failed[0].message ?? ''),
      }),
    );
}
