// The secrets of a namespace.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../i18n/server';
import { sentence } from '../lib/format';
import { referenceTo } from '../lib/references';
import { useNamespaces, useRights } from '../session';
import { Columns } from '../ui/columns';
import { Command, CopyButton } from '../ui/copy';
import { Empty, Loaded } from '../ui/loaded';
import { NamespaceOptions } from '../ui/namespace';
import { Colons, Head, Time, useFilters } from '../ui/parts';
import { useLastNamespace } from './configs';
import { type Secret, isInUse, useSecrets } from './secrets/api';
import { Delete, SetValue, UsedBy } from './secrets/dialogs';

const CREATE_KEY = '(umask 077; rnacos secret new-key > /etc/rnacos/secrets.key)\nexport RNACOS_SECRETS_KEY_FILE=/etc/rnacos/secrets.key';

export function Secrets() {
  const { t } = useTranslation();
  const rights = useRights();
  const [filter, setFilters] = useFilters();
  const [last] = useLastNamespace();
  const [isCreating, setIsCreating] = useState(false);
  const namespaces = useNamespaces();
  const permitted = (namespaces.data ?? []).filter(one => rights.listsSecrets(one.namespace));
  const namespaceId = filter('namespaceId') || ((permitted.find(one => one.namespace === last) ?? permitted[0])?.namespace ?? 'public');
  const isPermitted = rights.listsSecrets(namespaceId);
  const query = useSecrets(namespaceId, isPermitted && !namespaces.isPending);
  return (
    <>
      <Head title={t('Secrets')} about={t('Configs contain only a reference to a secret. Applications with read permission for the secret get its value.')}>
        {query.data?.hasKey && rights.any('w', 'secret', namespaceId) && (
          <button type="button" className="button main" onClick={() => setIsCreating(true)}>
            {t('New secret')}
          </button>
        )}
      </Head>
      {permitted.length > 0 && (
        <div className="bar row">
          <select aria-label={t('Namespace')} value={namespaceId} onChange={event => setFilters({ namespaceId: event.target.value })}>
            {!permitted.some(one => one.namespace === namespaceId) && <option>{namespaceId}</option>}
            <NamespaceOptions of={permitted} />
          </select>
        </div>
      )}
      {!isPermitted && !namespaces.isPending ? (
        <Empty title={t('You have no permission for the secrets of this namespace')} about={t('An administrator can grant it under Access, with the resource type Secrets.')} />
      ) : (
        <Loaded query={query}>
          {({ secrets, hasKey, warnings }) => (
            <>
              {warnings.map(warning => <div key={warning} className="note warn" role="status"><p>{sentence(localizeMessage(warning))}</p></div>)}
              {!hasKey && <Empty title={t('This node has no encryption key')} about={t('To use secrets, create a key file, copy it to all nodes, and restart each node with this setting.')} />}
              {!hasKey && <Command text={CREATE_KEY} />}
              {hasKey && secrets.length === 0 && <Empty title={t('No secrets yet')} about={t('Create one here, or convert a password in the config editor.')} />}
              {secrets.length > 0 && (
                <div className="scroll">
                  <table>
                    <Columns names={[t('Name'), [t('Version'), 'no-phone'], [t('Last modified'), 'no-phone'], t('Used by'), [t('Actions'), 'hidden']]} />
                    <tbody>{secrets.map(secret => <Row key={secret.name} namespaceId={namespaceId} secret={secret} />)}</tbody>
                  </table>
                </div>
              )}
            </>
          )}
        </Loaded>
      )}
      {isCreating && <SetValue namespaceId={namespaceId} onClose={() => setIsCreating(false)} />}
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
      <th scope="row"><Colons text={secret.name} dots /></th>
      <td className="no-phone">
        {secret.version}
        {newest > secret.version && <span className="under">{t('Version {{version}} is not released', { version: newest })}</span>}
      </td>
      <td className="no-phone">
        <Time ms={released?.createdMs ?? 0} />
        <span className="under">{released?.user}</span>
      </td>
      <td>{isInUse(secret) ? <UsedBy namespaceId={namespaceId} secret={secret} /> : '–'}</td>
      <td className="n nowrap">
        <CopyButton text={referenceTo(secret.name)} label={t('Copy reference')} />
        {canWrite && <button type="button" className="button" onClick={() => setDialog('set')}>{t('Set value…')}</button>}
        {canWrite && <button type="button" className="button danger" onClick={() => setDialog('delete')}>{t('Delete…')}</button>}
        {dialog === 'set' && <SetValue {...props} />}
        {dialog === 'delete' && <Delete {...props} />}
      </td>
    </tr>
  );
}
