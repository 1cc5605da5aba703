// User settings: language, row spacing and password.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { login, put } from '../api/requests';
import { type Language, setLanguage } from '../i18n';
import { setAppearance, isCompact } from '../lib/browser/themeAndDensity';
import { useRefresh, useSession } from '../session';
import { useNotify } from '../ui/actionNotice';
import { FormDialog } from '../ui/dialogs';
import { Field } from '../ui/formField';
import { PageHeader } from '../ui/pageHeader';
import { useFilters } from '../ui/urlFilters';
import { PasswordFields, passwordFrom } from './access/passwordFields';

export function Settings() {
  const { t, i18n } = useTranslation();
  const session = useSession();
  const refresh = useRefresh();
  const notify = useNotify();
  const [compact, setCompact] = useState(isCompact());
  // The palette leads straight to the dialog.
  const [filter, setFilters] = useFilters();
  const isChangingPassword = filter('change') === 'password' && session.user !== null;
  const setIsChangingPassword = (isOpen: boolean): void => setFilters({ change: isOpen ? 'password' : '' });
  return (
    <>
      <PageHeader title={t('Settings')} about={t('Language and row spacing are stored in this browser.')} />
      <div className="pad stack" style={{ maxWidth: 420 }}>
        <Field name={t('Language')}>
          <select value={i18n.language} onChange={event => setLanguage(event.target.value as Language)}>
            <option value="en">English</option>
            <option value="zh-CN">中文</option>
          </select>
        </Field>
        <label className="pick">
          <input
            type="checkbox"
            checked={compact}
            onChange={event => {
              setAppearance('density', event.target.checked ? 'compact' : 'normal');
              setCompact(event.target.checked);
            }}
          />
          {t('Compact rows')}
        </label>
        {session.user !== null && (
          <div>
            <button type="button" className="button" onClick={() => setIsChangingPassword(true)}>
              {t('Change your password…')}
            </button>
          </div>
        )}
      </div>
      {isChangingPassword && (
        <FormDialog
          title={t('Change your password')}
          action={t('Change password')}
          onClose={() => setIsChangingPassword(false)}
          onDo={async form => {
            const user = session.user ?? '';
            const changed = passwordFrom(user, form);
            await put('v3/auth/user', changed);
            await login(user, changed.newPassword);
            await refresh();
            notify({ text: t('Changed your password.') });
          }}
        >
          <PasswordFields isOwn />
        </FormDialog>
      )}
    </>
  );
}
