import { useTranslation } from 'react-i18next';
import { Field } from '../../ui/formField';

interface Typed {
  user: string;
  password: string;
  choose: (change: { user?: string; password?: string }) => void;
  error: string;
  /** The server never returns the stored password, and would replace it with an empty one. */
  isAgain?: boolean;
}

/** Name and password at another registry. */
export function Login({ user, password, choose, error, isAgain = false }: Typed) {
  const { t } = useTranslation();
  return (
    <>
      <Field
        name={t('Source username')}
        help={t('An administrator account. Leave empty if no login is required.')}
        error={error}
      >
        <input
          autoComplete="off"
          value={user}
          aria-invalid={error !== ''}
          onChange={event => choose({ user: event.target.value })}
        />
      </Field>
      <Field
        name={t('Source password')}
        help={isAgain ? t('Enter it again. The stored password is never shown.') : undefined}
      >
        <input
          type="password"
          autoComplete="new-password"
          required={isAgain}
          value={password}
          onChange={event => choose({ password: event.target.value })}
        />
      </Field>
    </>
  );
}
