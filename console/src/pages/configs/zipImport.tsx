// The dialog that imports configs from a zip file.

import { useQuery } from '@tanstack/react-query';
import { useId, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { upload } from '../../api/requests';
import { encryptedConfigsWithoutKey } from '../../lib/configs/zipArchive';
import { joinList } from '../../lib/common/punctuation';
import { inNamespace } from '../../lib/navigation/paths';
import { useSession } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import { NewNamespace } from '../namespaces/createAndRename';
import { type Goal, GoalFields, useWritable } from './targetFields';
import { Transfer } from './transfer';

/** Client plugins decrypt every config whose Data ID starts with `cipher-`. */
function MissingDataKeys({ zip }: { zip: File }) {
  const { t } = useTranslation();
  const id = useId();
  const { data: names = [] } = useQuery({
    queryKey: ['without data keys', id],
    queryFn: () => encryptedConfigsWithoutKey(zip),
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  if (names.length === 0) return null;
  return (
    <p className="warn">
      {t(
        'These configs look encrypted, but the file has no data key for them, so clients may be unable to decrypt them: {{names}}',
        { names: joinList(names) },
      )}
    </p>
  );
}

/** Imports a zip file. Without `zip`, the dialog asks for one. */
export function Import({ zip, preset, onClose }: { zip?: File; preset?: Goal; onClose: () => void }) {
  const { t } = useTranslation();
  const { own, first = '' } = useWritable(true);
  const [chosen, setGoal] = useState<Goal>();
  /** `turn` distinguishes files with the same name. */
  const [{ file, turn }, setFile] = useState<{ file?: File; turn: number }>({ file: zip, turn: 0 });
  const isDump = file !== undefined && /\.sql$/i.test(file.name);
  const presetNamespace = own.find(one => one.namespace === preset?.namespaceId)?.namespace;
  /** An ID that was typed must not become another namespace. */
  const unknownId = presetNamespace === undefined ? preset?.namespaceId : undefined;
  const { isAdministrator } = useSession();
  const [creates, setCreates] = useState(false);
  const goal = chosen ?? { namespaceId: presetNamespace ?? (unknownId ? '' : first), policy: preset?.policy ?? 'SKIP' };
  const place = useNamespaceName();
  const [excluded, setExcluded] = useState<string[]>([]);
  const exclusions = goal.policy === 'OVERWRITE' ? { names: excluded, onChange: setExcluded } : undefined;
  const exclude = exclusions?.names.join(',') || undefined;
  if (creates)
    return (
      <NewNamespace
        suggestedId={unknownId}
        onCreated={namespaceId => setGoal({ ...goal, namespaceId })}
        onClose={() => setCreates(false)}
      />
    );
  return (
    <Transfer
      title={t('Import configs')}
      action={t('Import')}
      send={route => upload('v3/console/cs/config/import', { ...goal, ...route, exclude, withRelease: true }, file!)}
      namespaceId={goal.namespaceId}
      asked={[turn, goal, exclude]}
      exclusions={exclusions}
      overwrites={goal.policy === 'OVERWRITE'}
      nextPath={inNamespace('/configs', goal.namespaceId)}
      isReady={file !== undefined && !isDump && goal.namespaceId !== ''}
      done={({ succCount: count }) =>
        t('Imported {{count}} configs into {{place}}.', { count, place: place(goal.namespaceId) })
      }
      onClose={onClose}
    >
      {zip ? (
        <p className="mono">{zip.name}</p>
      ) : (
        <Field
          name={t('Zip file')}
          help={t('An export from Nacos, r-nacos or rnacos.')}
          error={isDump ? t('Only an administrator can import an SQL dump.') : undefined}
        >
          <input
            type="file"
            accept=".zip"
            required
            onChange={event => setFile({ file: event.target.files?.[0], turn: turn + 1 })}
          />
        </Field>
      )}
      <GoalFields label={t('Target namespace')} among={own} canStop goal={goal} onChange={setGoal} />
      {unknownId && goal.namespaceId === '' && (
        <p className="warn">{t('No namespace has the ID “{{id}}”.', { id: unknownId })}</p>
      )}
      {isAdministrator && zip && (
        <p>
          <button type="button" className="button" onClick={() => setCreates(true)}>
            {t('New namespace')}
          </button>
        </p>
      )}
      {file && !isDump && <MissingDataKeys key={turn} zip={file} />}
    </Transfer>
  );
}
