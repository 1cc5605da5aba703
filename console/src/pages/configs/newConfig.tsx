// The dialog that asks for the name and type of a new config.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { ApiError } from '../../api/requests';
import { formText } from '../../lib/common/formValues';
import { fetchNewestVersion } from '../../lib/configs/publishedVersions';
import { configPath } from '../../lib/navigation/paths';
import { TYPES } from '../../lib/syntax/workerClient';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { NamespaceField } from './targetFields';

interface NameProblem {
  field: 'groupName' | 'dataId';
  message: string;
  /** The config that already has the name. */
  existing?: ConfigName;
}

/** The message with which the server rejects a name, or whether a config has it. */
async function lookUp(name: ConfigName): Promise<{ rejection?: string; exists?: boolean }> {
  try {
    return { exists: (await fetchNewestVersion(name)) !== null };
  } catch (error) {
    if (error instanceof ApiError && error.status === 400) return { rejection: error.message };
    throw error;
  }
}

export function NewConfig({ onClose }: { onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const [dataId, setDataId] = useState('');
  const [problem, setProblem] = useState<NameProblem | null>(null);
  /** Until the user selects a type, it follows the extension of the Data ID. */
  const [selected, setSelected] = useState<string | null>(null);
  const byExtension = TYPES.find(type =>
    dataId
      .toLowerCase()
      .replace(/\.txt$/, '.text')
      .endsWith(`.${type}`),
  );

  const findProblem = async (name: ConfigName): Promise<NameProblem | null> => {
    // The address of the config's page cannot contain these names.
    const dotted = (['groupName', 'dataId'] as const).find(field => ['.', '..'].includes(name[field]));
    if (dotted) return { field: dotted, message: t('A name cannot be “.” or “..”.') };

    const { rejection, exists } = await lookUp(name);
    if (exists) return { field: 'dataId', message: t('This config already exists.'), existing: name };
    if (rejection === undefined) return null;

    const groupRejection = (await lookUp({ ...name, dataId: 'a' }).catch(() => null))?.rejection;
    return groupRejection ? { field: 'groupName', message: groupRejection } : { field: 'dataId', message: rejection };
  };
  const errorOf = (field: NameProblem['field']): string | undefined =>
    problem?.field === field ? problem.message : undefined;

  return (
    <FormDialog
      title={t('New config')}
      action={t('Continue')}
      onClose={onClose}
      onDo={async form => {
        const name = {
          namespaceId: formText(form, 'namespaceId'),
          groupName: formText(form, 'group'),
          dataId: formText(form, 'dataId'),
        };
        const found = await findProblem(name);
        setProblem(found);
        return found ? STAY : go(`${configPath(name)}?type=${formText(form, 'type')}`);
      }}
    >
      <div className="stack" onChange={() => setProblem(null)}>
        <NamespaceField label={t('Namespace')} />
        <Field name={t('Group')} error={errorOf('groupName')}>
          <input
            name="group"
            required
            defaultValue="DEFAULT_GROUP"
            aria-invalid={problem?.field === 'groupName'}
            pattern="[\w.:\-]+"
            title={t('Letters, digits and . : _ - without spaces')}
          />
        </Field>
        <Field
          name={t('Data ID')}
          help={t('The name that applications request, such as shop.yaml.')}
          error={errorOf('dataId')}
        >
          <input
            name="dataId"
            required
            autoFocus
            aria-invalid={problem?.field === 'dataId'}
            onChange={event => setDataId(event.target.value)}
            pattern="[\w.:\-]+"
            title={t('Letters, digits and . : _ - without spaces')}
          />
        </Field>
      </div>
      {problem?.existing && (
        <div className="row">
          <Link className="button" to={configPath(problem.existing)}>
            {t('Open existing config')}
          </Link>
        </div>
      )}
      <Field name={t('Type')}>
        <select
          name="type"
          value={selected ?? byExtension ?? 'yaml'}
          onChange={event => setSelected(event.target.value)}
        >
          {TYPES.map(type => (
            <option key={type}>{type}</option>
          ))}
        </select>
      </Field>
    </FormDialog>
  );
}
