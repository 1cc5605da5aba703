// Dialogs that create a secret, set its value and delete it. A value is only in memory, and only while its dialog is open.

import { type ClipboardEvent, type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { configPath } from '../../lib/navigation/paths';
import { useRefresh } from '../../session';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { useNotify } from '../../ui/actionNotice';
import { BreakableText } from '../../ui/breakableText';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Release } from '../../ui/release';
import { type Secret, createSecret, deleteSecret, isInUse, setSecret } from './api';

interface Props {
  namespaceId: string;
  secret: Secret;
  onClose: () => void;
}

export function UsedBy({ namespaceId, secret }: Omit<Props, 'onClose'>) {
  const { t } = useTranslation();
  return (
    <ul>
      {secret.configs.map(({ groupName, dataId, grayName, version }) => (
        <li key={[groupName, dataId, grayName].join('/')}>
          <Link className="in-text" to={configPath({ namespaceId, groupName, dataId })}>
            <BreakableText text={dataId} dots />
          </Link>
          <span className="under">
            {[
              groupName,
              grayName && t('gray version {{name}}', { name: grayName }),
              version !== secret.version && t('Version {{version}}', { version }),
            ]
              .filter(Boolean)
              .join(' · ')}
          </span>
        </li>
      ))}
      {secret.hiddenConfigs > 0 && (
        <li className="second">{t('{{count}} configs that you cannot read', { count: secret.hiddenConfigs })}</li>
      )}
    </ul>
  );
}

export function NameField({ suggestion }: { suggestion?: string }) {
  const { t } = useTranslation();
  return (
    <Field name={t('Secret name')} help={t('Letters, digits and . _ - without spaces')}>
      <input
        key={suggestion}
        name="name"
        className="mono"
        required
        autoFocus={!suggestion}
        autoComplete="off"
        maxLength={128}
        pattern="[\w.\-]+"
        defaultValue={suggestion}
      />
    </Field>
  );
}

/** Without `secret`, creates one. A new value of a secret that configs use is a release. */
export function SetValue({
  namespaceId,
  secret,
  children,
  onClose,
}: Omit<Props, 'secret'> & { secret?: Secret; children?: ReactNode }) {
  const { t } = useTranslation();
  const [refresh, notify] = [useRefresh(), useNotify()];
  const [value, setValue] = useState('');
  const [error, setError] = useState('');
  const facts = { name: secret?.name, place: useNamespaceName()(namespaceId) };
  const title = secret ? t('Set a new value for {{name}} in {{place}}', facts) : t('New secret in {{place}}', facts);
  const needsRelease = secret !== undefined && isInUse(secret);
  const submit = async (form: FormData): Promise<unknown> => {
    const entered = {
      namespaceId,
      name: secret?.name ?? (form.get('name') as string),
      value: form.get('value') as string,
    };
    if (needsRelease) {
      setValue(entered.value);
      return STAY;
    }
    const { warnings } = await (secret ? setSecret(entered) : createSecret(entered));
    await refresh();
    return notify({ text: t('Saved secret {{name}}.', { name: entered.name }), warnings });
  };
  // A password field would silently remove the line breaks.
  const rejectLineBreaks = (event: ClipboardEvent): void => {
    if (!/[\r\n]/.test(event.clipboardData.getData('text').trimEnd())) return;
    event.preventDefault();
    setError(t('The pasted value has several lines. Set it with the command “rnacos secret set”.'));
  };
  if (secret && value) {
    return (
      <Release
        title={title}
        action={t('Publish to {{place}}', facts)}
        send={route => setSecret({ namespaceId, name: secret.name, value }, route)}
        reason={t('Set secret {{name}}', facts)}
        done={t('Published the new value of {{name}}.', facts)}
        onClose={onClose}
      >
        <p>{t('Applications that read these configs get the new value:')}</p>
        <UsedBy namespaceId={namespaceId} secret={secret} />
      </Release>
    );
  }
  return (
    <FormDialog title={title} action={needsRelease ? t('Continue') : t('Save secret')} onClose={onClose} onDo={submit}>
      {children}
      {!secret && <NameField />}
      <Field
        name={t('Value')}
        error={error}
        help={t(
          'It is never shown again. Enter it without escapes: a reference with |json, |properties or |xml adds them.',
        )}
      >
        <input
          name="value"
          type="password"
          required
          autoFocus={Boolean(secret)}
          autoComplete="new-password"
          onPaste={rejectLineBreaks}
          onInput={() => setError('')}
        />
      </Field>
    </FormDialog>
  );
}

export function Delete({ namespaceId, secret, onClose }: Props) {
  const { t } = useTranslation();
  const [refresh, notify] = [useRefresh(), useNotify()];
  const facts = { name: secret.name, place: useNamespaceName()(namespaceId) };
  const submit = async (): Promise<void> => {
    await deleteSecret(namespaceId, secret.name);
    await refresh();
    notify({ text: t('Deleted {{name}} in {{place}}.', facts) });
  };
  return (
    <FormDialog
      title={t('Delete {{name}} in {{place}}?', facts)}
      action={t('Delete {{name}}', facts)}
      danger
      isDone={isInUse(secret)}
      onClose={onClose}
      onDo={submit}
    >
      <p>
        {isInUse(secret)
          ? t('A secret that is in use cannot be deleted. Remove the reference from these configs first:')
          : t('All versions of this secret are deleted. This cannot be undone.')}
      </p>
      {isInUse(secret) && <UsedBy namespaceId={namespaceId} secret={secret} />}
    </FormDialog>
  );
}
