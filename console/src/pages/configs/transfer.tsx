// Configs into and out of files and namespaces: the dialogs for importing a zip file, and for copying.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { type ConfigHit, postJson, upload } from '../../api';
import { inOwnWords } from '../../i18n/server';
import { text } from '../../lib/form';
import { useNamespaces, useRefresh, useRights } from '../../session';
import { NamespaceOptions, useNamespaceName } from '../../ui/namespace';
import { Field, FormDialog, STAY, useFilters } from '../../ui/parts';
import { useTell } from '../../ui/told';
import { FromNacos } from '../import/link';

/** Namespaces into which this user may write: something, or with `whole` everything. `isOpen`: nothing is chosen at first. */
export function NamespaceField({ label, isOpen, whole }: { label: string; isOpen?: boolean; whole?: boolean }) {
  const namespaces = useNamespaces();
  const rights = useRights();
  const [filter] = useFilters();
  const own = (namespaces.data ?? []).filter(one => (whole ? rights.all('w', 'config', one.namespace) : rights.any('w', 'config', one.namespace)));
  const first = own.find(one => one.namespace === (filter('namespaceId') || 'public')) ?? own[0];
  return (
    <Field name={label}>
      <select key={String(namespaces.isSuccess)} name="namespaceId" required defaultValue={isOpen ? '' : first?.namespace}>
        {isOpen && <option value="" />}
        <NamespaceOptions of={own} />
      </select>
    </Field>
  );
}

interface Transferred {
  succCount: number;
  skipCount?: number;
  skipData?: { dataId: string; group: string }[];
  failData?: { dataId: string; group: string; message?: string }[];
  unrecognizedData?: { itemName: string }[];
  plannedData?: { dataId: string; group: string; action?: string }[];
}

function Policy() {
  const { t } = useTranslation();
  return (
    <Field name={t('What exists already')}>
      <select name="policy" defaultValue="SKIP">
        <option value="SKIP">{t('stays as it is')}</option>
        <option value="OVERWRITE">{t('is overwritten')}</option>
        <option value="ABORT">{t('stop at the first one')}</option>
      </select>
    </Field>
  );
}

function Outcome({ done, planned }: { done: Transferred; planned: boolean }) {
  const { t } = useTranslation();
  const named = (all: { dataId: string; group: string }[] | undefined) => (all ?? []).map(one => `${one.group} / ${one.dataId}`);
  const lists = [
    { title: t('Would be written'), items: named(done.plannedData) },
    { title: t('Left as they are'), items: named(done.skipData) },
    { title: planned ? t('Would be refused') : t('Could not be written'), items: (done.failData ?? []).map(one => `${one.group} / ${one.dataId} ${inOwnWords(one.message ?? '')}`) },
    { title: t('Not understood in the file'), items: (done.unrecognizedData ?? []).map(one => one.itemName) },
  ];
  return (
    <div role="status" className="stack">
      {!planned && <p>{t('{{count}} configs were written.', { count: done.succCount })}</p>}
      {lists
        .filter(list => list.items.length > 0)
        .map(list => (
          <details key={list.title} open={list.items.length <= 10}>
            <summary>
              {list.title}: {list.items.length}
            </summary>
            <ul className="mono">
              {list.items.map(item => (
                <li key={item}>{item}</li>
              ))}
            </ul>
          </details>
        ))}
    </div>
  );
}

export function Import({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [plan, setPlan] = useState<Transferred | null>(null);
  const [done, setDone] = useState<Transferred | null>(null);
  return (
    <FormDialog
      title={t('Import configs')}
      action={plan ? t('Import') : t('Preview')}
      isDone={done !== null}
      onClose={onClose}
      onDo={async form => {
        const file = form.get('file') as File;
        const params = { namespaceId: text(form, 'namespaceId'), policy: text(form, 'policy'), dryRun: plan === null };
        const told = await upload<Transferred>('v3/console/cs/config/import', params, file);
        if (plan === null) {
          setPlan(told);
          return STAY;
        }
        setDone(told);
        await refresh();
        return STAY;
      }}
    >
      {/* What was told holds for these choices only. */}
      <fieldset className="stack" disabled={done !== null} onChange={() => setPlan(null)}>
        <Field name={t('Zip file')} help={t('An export of Nacos, r-nacos or rnacos.')}>
          <input name="file" type="file" accept=".zip" required />
        </Field>
        <NamespaceField label={t('Into namespace')} whole />
        <Policy />
      </fieldset>
      {(done ?? plan) && <Outcome done={(done ?? plan)!} planned={done === null} />}
      {!done && <FromNacos isLine />}
    </FormDialog>
  );
}

export function Copy({ chosen, onClose }: { chosen: ConfigHit[]; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const tell = useTell();
  const place = useNamespaceName();
  const [left, setLeft] = useState<Transferred | null>(null);
  return (
    <FormDialog
      title={t('Copy {{count}} configs', { count: chosen.length })}
      action={t('Copy')}
      isDone={left !== null}
      onClose={onClose}
      onDo={async form => {
        const params = { targetNamespaceId: text(form, 'namespaceId'), policy: text(form, 'policy') };
        const done = await postJson<Transferred>('v3/console/cs/config/clone', params, chosen.map(({ id }) => ({ configId: id })));
        await refresh();
        if (done.skipCount || done.failData?.length) {
          setLeft(done);
          return STAY;
        }
        return tell({ text: t('{{count}} configs were copied to {{place}}.', { count: done.succCount, place: place(params.targetNamespaceId) }) });
      }}
    >
      <fieldset className="stack" disabled={left !== null}>
        <NamespaceField label={t('To namespace')} isOpen whole />
        <Policy />
      </fieldset>
      {left && <Outcome done={left} planned={false} />}
    </FormDialog>
  );
}
