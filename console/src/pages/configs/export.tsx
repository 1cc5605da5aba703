// Exports configs as one zip file. The format has no place for namespaces, so a file contains only one.

import { type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigHit } from '../../api/configTypes';
import { formText } from '../../lib/common/formValues';
import { useSession } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { useNotify } from '../../ui/actionNotice';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { exportConfigs } from '../config/bulkActions';

interface Exporting {
  exportNamespace: (namespaceId: string) => Promise<void>;
  /** Asks for a namespace if the configs are in several. */
  exportHits: (hits: ConfigHit[]) => Promise<void>;
  dialog: ReactNode;
}

export function useExport(): Exporting {
  const { t } = useTranslation();
  const notify = useNotify();
  const place = useNamespaceName();
  const [offered, setOffered] = useState<Map<string, ConfigHit[]> | null>(null);
  const save = async (namespaceId: string, only?: ConfigHit[]): Promise<void> => {
    const { count, aiCount, hasSkipped } = await exportConfigs(namespaceId, only);
    const sentences = [t('Exported {{count}} configs from {{place}}.', { count, place: place(namespaceId) })];
    if (aiCount > 0) sentences.push(t('{{number}} of them store MCP servers and agents.', { number: aiCount }));
    const skipped = [
      t('Configs that use secrets were not exported.'),
      t('The zip file lists them in not-exported.txt, with the command that exports them.'),
    ];
    notify({ text: sentences.join(' '), warnings: hasSkipped ? skipped : undefined });
  };
  const exportHits = async (hits: ConfigHit[]): Promise<void> => {
    const byNamespace = new Map(hits.map(hit => [hit.namespaceId, [] as ConfigHit[]]));
    for (const hit of hits) byNamespace.get(hit.namespaceId)!.push(hit);
    if (byNamespace.size > 1) setOffered(byNamespace);
    else if (hits[0]) await save(hits[0].namespaceId, hits);
  };
  const dialog = offered && (
    <ChooseNamespace offered={offered} onExport={id => save(id, offered.get(id))} onClose={() => setOffered(null)} />
  );
  return { exportNamespace: save, exportHits, dialog };
}

interface ChoiceProps {
  offered: Map<string, ConfigHit[]>;
  onExport: (namespaceId: string) => Promise<void>;
  onClose: () => void;
}

function ChooseNamespace({ offered, onExport, onClose }: ChoiceProps) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const { isAdministrator } = useSession();
  const ids = [...offered.keys()].sort((one, other) =>
    place(one).localeCompare(place(other), undefined, { numeric: true }),
  );
  return (
    <FormDialog
      title={t('Export configs')}
      action={t('Export')}
      onClose={onClose}
      onDo={form => onExport(formText(form, 'namespaceId'))}
    >
      <p>
        {t('These configs are in {{number}} namespaces. A zip file contains one namespace.', { number: offered.size })}
      </p>
      <Field name={t('Namespace')}>
        <select name="namespaceId">
          {ids.map(id => (
            <option key={id} value={id}>
              {place(id)} ({offered.get(id)!.length})
            </option>
          ))}
        </select>
      </Field>
      {isAdministrator && (
        <p className="second">
          <Link className="in-text" to="/backups">
            {t('To save all namespaces, download a backup.')}
          </Link>
        </p>
      )}
    </FormDialog>
  );
}
