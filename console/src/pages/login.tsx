// The login and initial setup pages.

import { type FormEvent, type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { ApiError, login, post } from '../api/requests';
import { setLanguage } from '../i18n';
import { useRefresh } from '../session';
import { Dialog } from '../ui/dialogs';
import { Field } from '../ui/formField';
import { NewPassword, newPasswordOf } from './access/passwordFields';
import { Outcome, ProviderUnavailable, LoginMethods } from './externalLogin';
import { formText } from '../lib/common/formValues';

type Work = (form: FormData) => Promise<unknown>;

/** A form that leads into the console. */
function Entrance({ action, onDo, children }: { action: string; onDo: Work; children: ReactNode }) {
  const refresh = useRefresh();
  const [state, setState] = useState({ busy: false, error: '' });
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault();
    event.stopPropagation();
    setState({ busy: true, error: '' });
    onDo(new FormData(event.currentTarget))
      .then(refresh)
      .catch((error: unknown) =>
        setState({ busy: false, error: error instanceof Error ? error.message : String(error) }),
      );
  };
  return (
    <form onSubmit={submit} className="stack">
      {children}
      {state.error && (
        <p className="bad" role="alert">
          {state.error}
        </p>
      )}
      <button type="submit" className="button main" disabled={state.busy}>
        {action}
      </button>
    </form>
  );
}

function LoginLayout({ title, about, children }: { title: string; about?: string; children: ReactNode }) {
  const { i18n } = useTranslation();
  const isChinese = i18n.language === 'zh-CN';
  return (
    <div className="door">
      <main>
        <div className="row between">
          <h1>{title}</h1>
          <button
            type="button"
            className="button plain"
            lang={isChinese ? 'en' : 'zh-CN'}
            onClick={() => setLanguage(isChinese ? 'en' : 'zh-CN')}
          >
            {isChinese ? 'English' : '中文'}
          </button>
        </div>
        {about && <p className="second">{about}</p>}
        {children}
      </main>
    </div>
  );
}

function LoginForm({ user = '' }: { user?: string }) {
  const { t } = useTranslation();
  const logIn = async (form: FormData): Promise<void> => {
    try {
      await login(formText(form, 'username'), form.get('password') as string);
    } catch (error) {
      throw error instanceof ApiError && error.needsLogin ? new Error(t('Incorrect username or password.')) : error;
    }
  };
  return (
    <Entrance action={t('Log in')} onDo={logIn}>
      <Field name={t('User')}>
        <input name="username" autoComplete="username" required autoFocus={user === ''} defaultValue={user} />
      </Field>
      <Field name={t('Password')}>
        <input name="password" type="password" autoComplete="current-password" required autoFocus={user !== ''} />
      </Field>
    </Entrance>
  );
}

export function Login() {
  const { t } = useTranslation();
  return (
    <LoginLayout title={t('Log in to rnacos')}>
      <ProviderUnavailable />
      <Outcome />
      <LoginMethods>
        <LoginForm />
      </LoginMethods>
    </LoginLayout>
  );
}

/** A login dialog for an expired session. The page below keeps its state. */
export function LoginAgain({ user }: { user: string | null }) {
  const { t } = useTranslation();
  return (
    <Dialog title={t('Log in again')} open onClose={() => {}}>
      <p className="second">{t('Your session has expired. Your input is kept.')}</p>
      <LoginMethods keepsPage>
        <LoginForm user={user ?? ''} />
      </LoginMethods>
    </Dialog>
  );
}

export function Setup() {
  const { t } = useTranslation();
  const create = async (form: FormData): Promise<void> => {
    const password = newPasswordOf(form);
    const made = await post('v3/auth/user/admin', {
      setupCode: formText(form, 'code'),
      password,
    });
    await login(made.username, password);
  };
  return (
    <LoginLayout title={t('Initial setup')} about={t('Create the first administrator. The username is nacos.')}>
      <Entrance action={t('Create administrator')} onDo={create}>
        <Field name={t('Setup code')} help={t('Every node prints this code in its log.')}>
          <input
            name="code"
            className="mono"
            autoComplete="off"
            required
            autoFocus
            defaultValue={new URLSearchParams(location.hash.split('?')[1]).get('code') ?? ''}
          />
        </Field>
        <NewPassword name={t('Password')} isOwn />
      </Entrance>
    </LoginLayout>
  );
}
