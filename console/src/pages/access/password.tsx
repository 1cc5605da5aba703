// Fields for a new password. One that was mistyped unseen would lock its owner out.

import i18next from 'i18next';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Field } from '../../ui/parts';

/** It can be made visible. `isOwn`: it is also typed twice. */
export function NewPassword({ name, isOwn = false }: { name: string; isOwn?: boolean }) {
  const { t } = useTranslation();
  const [isShown, setIsShown] = useState(false);
  const shared = { type: isShown ? 'text' : 'password', autoComplete: 'new-password', spellCheck: false, autoCapitalize: 'off', required: true };
  return (
    <>
      <Field name={name} help={t('At least 8 characters.')}>
        <input name="password" minLength={8} {...shared} />
      </Field>
      {isOwn && (
        <Field name={t('Confirm password')}>
          <input name="again" {...shared} />
        </Field>
      )}
      <label className="pick">
        <input type="checkbox" checked={isShown} onChange={event => setIsShown(event.target.checked)} />
        {t('Show password')}
      </label>
    </>
  );
}

/** What was typed into `NewPassword`. */
export function newPasswordOf(form: FormData): string {
  const password = form.get('password') as string;
  if (form.has('again') && form.get('again') !== password) throw new Error(i18next.t('The passwords do not match.'));
  return password;
}

/** The fields of a dialog that sets a new password. For one's own, the server wants the present one too. */
export function PasswordFields({ isOwn = false }: { isOwn?: boolean }) {
  const { t } = useTranslation();
  return (
    <>
      {isOwn && (
        <Field name={t('Current password')}>
          <input name="current" type="password" autoComplete="current-password" required autoFocus />
        </Field>
      )}
      <NewPassword name={t('New password')} isOwn={isOwn} />
      <label className="pick">
        <input type="checkbox" name="keep" />
        {t('Keep existing sessions until they expire')}
      </label>
      <p className="second">{t('Otherwise all sessions that used the old password end immediately, including those of running applications.')}</p>
    </>
  );
}

/** What the server needs to set the password from these fields. */
export function passwordFrom(user: string, form: FormData) {
  return { username: user, newPassword: newPasswordOf(form), keepTokens: form.has('keep'), oldPassword: form.get('current') as string | null };
}
