// The secrets of the selected namespaces.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../i18n/serverMessages';
import { sentence } from '../lib/common/numberAndTimeFormat';
import { referenceTo } from '../lib/secrets/references';
import { useNamespaces, useRights } from '../session';
import { Columns } from '../ui/tableColumns';
import { Command, CopyButton } from '../ui/copyButton';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName, NamespaceOptions } from '../ui/namespaceLabels';
import { BreakableText } from '../ui/breakableText';
import { Field } from '../ui/formField';
import { PageHeader } from '../ui/pageHeader';
import { Time } from '../ui/timestamp';
import { useFilters } from '../ui/urlFilters';
import { type Secret, isInUse, listSecretsIn } from './secrets/api';
import { Delete, SetValue, UsedBy } from './secrets/dialogs';

const CREATE_KEY =
  '(umask 077; rnacos secret new-key > /etc/rnacos/secrets.key)\nexport RNACOS_SECRETS_KEY_FILE=/etc/rnacos/secrets.key';

export function Secrets() {
  const { t } = useTranslation();
  const rights = useRights();
  const [filter] = useFilters();
  /** The namespace of the new secret, while its dialog is open. */
  const [target, setTarget] = useState<string>();
  const { data: namespaces = [], isPending } = useNamespaces();
  const selected = filter('namespaceId') ? [filter('namespaceId')] : namespaces.map(one => one.namespace);
  const listed = selected.filter(id => rights.listsSecrets(id));
  const writable = listed.filter(id => rights.any('w', 'secret', id));
  const query = useQuery({
    queryKey: ['secrets', listed],
    queryFn: () => listSecretsIn(listed),
    enabled: listed.length > 0,
  });
  return (
    <>
      <PageHeader
        title={t('Secrets')}
        about={t(
          'Configs contain only a reference to a secret. Applications with read permission for the secret get its value.',
        )}
      >
        {query.data?.hasKey && writable.length > 0 && (
          <button type="button" className="button main" onClick={() => setTarget(writable[0])}>
            {t('New secret')}
          </button>
        )}
      </PageHeader>
      {listed.length === 0 && !isPending ? (
        <Empty
          title={t('You have no permission for the secrets of this namespace')}
          about={t('An administrator can grant it under Access, with the resource type Secrets.')}
        />
      ) : (
        <Loaded query={query}>
          {({ rows, hasKey, warnings }) => (
            <>
              {warnings.map(warning => (
                <div key={warning} className="note warn" role="status">
                  <p>{sentence(localizeMessage(warning))}</p>
                </div>
              ))}
              {!hasKey && (
                <Empty
                  title={t('This node has no encryption key')}
                  about={t(
                    'To use secrets, create a key file, copy it to all nodes, and restart each node with this setting.',
                  )}
                />
              )}
              {!hasKey && <Command text={CREATE_KEY} />}
              {hasKey && rows.length === 0 && (
                <Empty
                  title={t('No secrets yet')}
                  about={t('Create one here, or convert a password in the config editor.')}
                />
              )}
              {rows.length > 0 && (
                <div className="scroll">
                  <table>
                    <Columns
                      names={[
                        t('Name'),
                        [t('Version'), 'no-phone'],
                        [t('Last modified'), 'no-phone'],
                        t('Used by'),
                        [t('Actions'), 'hidden'],
                      ]}
                    />
                    <tbody>
                      {rows.map(row => (
                        <Row key={`${row.namespaceId} ${row.secret.name}`} {...row} />
                      ))}
                    </tbody>
                  </table>
                </div>
              )}
            </>
          )}
        </Loaded>
      )}
      {target !== undefined && (
        <SetValue namespaceId={target} onClose={() => setTarget(undefined)}>
          {writable.length > 1 && (
            <Field name={t('Target namespace')}>
              <select value={target} onChange={event => setTarget(event.target.value)}>
                <NamespaceOptions of={namespaces.filter(one => writable.includes(one.namespace))} />
              </select>
            </Field>
          )}
        </SetValue>
      )}
    </>
  );
}

function Row({ namespaceId, secret }: { namespaceId: string; secret: Secret }) {
  const { t } = useTranslation();
  const [dialog, setDialog] = useState<'set' | 'delete' | null>(null);
  const canWrite = useRights().one('w', 'secret', namespaceId, 'DEFAULT_GROUP', secret.name);
  const released = secret.versions.find(one => one.version === secret.version);
  const newest = secret.versions.at(-1)?.version ?? 0;
  const props = { namespaceId, secret, onClose: () => setDialog(null) };
  return (
    <tr className="two">
      <th scope="row">
        <BreakableText text={secret.name} dots />
        <span className="under">
          <NamespaceName id={namespaceId} />
        </span>
      </th>
      <td className="no-phone">
        {secret.version}
        {newest > secret.version && (
          <span className="under">{t('Version {{version}} is not released', { version: newest })}</span>
        )}
      </td>
      <td className="no-phone">
        <Time ms={released?.createdMs ?? 0} />
        <span className="under">{released?.user}</span>
      </td>
      <td>{isInUse(secret) ? <UsedBy namespaceId={namespaceId} secret={secret} /> : '–'}</td>
      <td className="n nowrap">
        <CopyButton text={referenceTo(secret.name)} label={t('Copy reference')} />
        {canWrite && (
          <button type="button" className="button" onClick={() => setDialog('set')}>
            {t('Set value…')}
          </button>
        )}
        {canWrite && (
          <button type="button" className="button danger" onClick={() => setDialog('delete')}>
            {t('Delete…')}
          </button>
        )}
        {dialog === 'set' && <SetValue {...props} />}
        {dialog === 'delete' && <Delete {...props} />}
      </td>
    </tr>
  );
}
