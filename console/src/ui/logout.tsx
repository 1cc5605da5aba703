// Logging out. Drafts may hold passwords, so they leave the browser with their author.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { remove } from '../api/requests';
import { PROMPT_DRAFTS, aiPath } from '../lib/ai/entries';
import { draftsOf, forgetDrafts } from '../lib/configs/drafts';
import { configPath } from '../lib/navigation/paths';
import { punct } from '../lib/common/punctuation';
import { useBackgroundAction } from './backgroundAction';
import { NamespaceName } from './namespaceLabels';
import { FormDialog } from './dialogs';

/** The next user starts on the overview, because they may not have access to this page. */
async function logOut(user: string): Promise<void> {
  await remove('v3/console/rnacos/session');
  forgetDrafts(user);
  history.replaceState(null, '', '#/?login=out');
  location.reload();
}

export function LogOut({ user }: { user: string }) {
  const { t } = useTranslation();
  const attempt = useBackgroundAction();
  const [drafts, setDrafts] = useState<ReturnType<typeof draftsOf>>([]);
  const close = (): void => setDrafts([]);
  const begin = (): void => {
    const found = draftsOf(user);
    if (found.length > 0) setDrafts(found);
    else void attempt(() => logOut(user));
  };
  return (
    <>
      <button type="button" onClick={begin}>
        {t('Log out')}
      </button>
      {drafts.length > 0 && (
        <FormDialog
          title={t('Log out and discard {{count}} drafts?', { count: drafts.length })}
          action={t('Discard and log out')}
          danger
          onClose={close}
          onDo={() => logOut(user)}
        >
          <p className="second">
            {t('Unpublished drafts are removed from this browser, so that the next user cannot read them.')}
          </p>
          <ul className="stack">
            {drafts.map(one => (
              <li key={configPath(one)}>
                <Link
                  to={one.groupName === PROMPT_DRAFTS ? aiPath('prompt', one.namespaceId, one.dataId) : configPath(one)}
                  onClick={close}
                >
                  {one.dataId}
                </Link>
                <span className="under">
                  <NamespaceName id={one.namespaceId} />
                  {punct(', ')}
                  {one.groupName === PROMPT_DRAFTS ? t('Prompt') : one.groupName}
                </span>
              </li>
            ))}
          </ul>
        </FormDialog>
      )}
    </>
  );
}
