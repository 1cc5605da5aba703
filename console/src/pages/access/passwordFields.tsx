// Fields for a new password. One that was mistyped unseen would lock its owner out.

import i18next from 'i18next';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Field } from '../../ui/formField';

/** A password field with a visibility toggle. `isOwn` adds a confirmation field. */
export function NewPassword({ name, isOwn = false }: { name: string; isOwn?: boolean }) {
  const { t } = useTranslation();
  const [isShown, setIsShown] = useState(false);
  const shared = {
    type: isShown ? 'text' : 'password',
    autoComplete: 'new-password',
    spellCheck: false,
    autoCapitalize: 'off',
    required: true,
  };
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

/** Reads the value of `NewPassword`. */
export function newPasswordOf(form: FormData): string {
  const password = form.get('password') as string;
  if (form.has('again') && form.get('again') !== password) throw new Error(i18next.t('The passwords do not match.'));
  return password;
}

/** Fields for changing a password. Changing your own also requires the current password. */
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
      <p className="second">
        {t(
          'Otherwise all sessions that used the old password end immediately, including those of running applications.',
        )}
      </p>
    </>
  );
}

/** Builds the request parameters for a password change. */
export function passwordFrom(user: string, form: FormData) {
  return {
    username: user,
    newPassword: newPasswordOf(form),
    keepTokens: form.has('keep'),
    oldPassword: form.get('current') as string | null,
  };
}
