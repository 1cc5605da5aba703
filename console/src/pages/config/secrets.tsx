// Secrets in the config editor: converting a password, and resolving references that are still literal text.

import { useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Config, ConfigName, GrayVersion } from '../../api/configTypes';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/text/lineEndings';
import { joinList } from '../../lib/common/punctuation';
import { referencedNames } from '../../lib/secrets/references';
import { changeOf, deniesListeners } from '../../lib/configs/releases';
import { conversionOf } from '../../lib/secrets/passwordConversion';
import { passwordsIn, suggestName } from '../../lib/secrets/convertiblePasswords';
import { useRefresh, useRights } from '../../session';
import { WriteTarget, useNamespaceName } from '../../ui/namespaceLabels';
import { useNotify } from '../../ui/actionNotice';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { ForceField, Release } from '../../ui/release';
import { createSecret, useSecrets } from '../secrets/api';
import { NameField } from '../secrets/dialogs';
import type { DraftState } from './editorState';

/** Stores a password as a secret, and replaces it in the draft. `line` has the cursor. */
export function ConvertToSecret({
  name,
  writing,
  line,
  onClose,
}: {
  name: ConfigName;
  writing: DraftState;
  line: number;
  onClose: () => void;
}) {
  const { t } = useTranslation();
  const [refresh, notify] = [useRefresh(), useNotify()];
  // A value with several lines must have the line endings of the published content.
  const content = useMemo(() => restoreLineEndings(writing.base.text, writing.text), [writing.base.text, writing.text]);
  const passwords = useMemo(() => passwordsIn(content, writing.fields.type), [content, writing.fields.type]);
  const [selected, select] = useState(() =>
    Math.max(
      0,
      passwords.findIndex(one => one.lines.includes(line)),
    ),
  );
  const [force, setForce] = useState<boolean | null>(null);
  const { namespaceId, groupName, dataId } = name;
  const listed = useSecrets(namespaceId).data;
  const existing = listed?.secrets.map(one => one.name) ?? [];
  const password = passwords[selected];
  const conversion = useMemo(
    () => password && conversionOf(content, writing.fields.type, dataId, password),
    [content, writing.fields.type, dataId, password],
  );
  const convert = async (form: FormData): Promise<void> => {
    const secret = form.get('name') as string;
    const { warnings } = await createSecret(
      { namespaceId, name: secret, value: conversion!.value, convert: { groupName, dataId } },
      force ?? false,
    ).catch((error: unknown) => {
      if (deniesListeners(error)) setForce(false);
      throw error;
    });
    writing.write(normalizeLineEndings(conversion!.contentWith(secret)));
    notify({ text: t('Created secret {{name}}. Publish the draft to use it.', { name: secret }), warnings });
    void refresh();
  };
  return (
    <FormDialog
      title={t('Convert to secret')}
      action={t('Convert to secret')}
      isDone={!password}
      onClose={onClose}
      onDo={convert}
    >
      {!password && <p>{t('The draft contains no password.')}</p>}
      {password && (
        <>
          <WriteTarget />
          <Field name={t('Password to convert')}>
            <select autoFocus value={selected} onChange={event => select(Number(event.target.value))}>
              {passwords.map(({ key, lines }, at) => (
                <option key={at} value={at}>
                  {t('{{key}} in lines {{lines}}', { key, lines: joinList(lines.map(String)), count: lines.length })}
                </option>
              ))}
            </select>
          </Field>
          <NameField suggestion={suggestName(dataId, password.key, existing)} />
          <p>
            {t(
              'A reference replaces the password in your draft. Applications read the same value as before, but need a login with read permission for the config and the secret.',
            )}
          </p>
          {!conversion?.isEscaped && (
            <p className="warn">
              {t(
                'The reference cannot be escaped in this place, so a later value with special characters may break the config.',
              )}
            </p>
          )}
          <p className="warn">
            {t(
              'The history of this config still contains the password. Change the password afterwards, and set the new value under Secrets.',
            )}
          </p>
          {force !== null && <ForceField isForced={force} onChange={setForce} />}
        </>
      )}
    </FormDialog>
  );
}

/** A reference that is older than its secret stays literal text until the config is published again. */
export function LiteralReferences({ name, source }: { name: ConfigName; source: Config | GrayVersion }) {
  const { t } = useTranslation();
  const [isOpen, setIsOpen] = useState(false);
  const rights = useRights();
  const facts = { name: name.dataId, place: useNamespaceName()(name.namespaceId) };
  const names = source.secretVersions ? [] : referencedNames(source.content);
  const isPermitted =
    names.length > 0 && names.every(one => rights.one('w', 'secret', name.namespaceId, 'DEFAULT_GROUP', one));
  const { data } = useSecrets(name.namespaceId, isPermitted);
  return (
    <>
      {isPermitted && names.every(one => data?.secrets.some(secret => secret.name === one)) && (
        <div className="note warn" role="status">
          <p>
            {t(
              'Applications get the secret references in this config as literal text, because it is older than the secrets.',
            )}
          </p>
          <button type="button" className="button" onClick={() => setIsOpen(true)}>
            {t('Resolve references…')}
          </button>
        </div>
      )}
      {isOpen && (
        <Release
          title={t('Publish {{name}} in {{place}}', facts)}
          action={t('Publish to {{place}}', facts)}
          changes={[changeOf(name, source, source.content)]}
          reason={t('Resolve secret references')}
          done={t('Published to {{place}}.', facts)}
          onClose={() => setIsOpen(false)}
        />
      )}
    </>
  );
}
