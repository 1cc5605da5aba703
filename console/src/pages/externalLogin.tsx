// SSO and LDAP on the login page.

import { type ReactNode, useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useLocation, useNavigate } from 'react-router';
import { base } from '../api/requests';
import { useSessionQuery } from '../session';

/** Warns above the login form that SSO or LDAP is unavailable. */
export function ProviderUnavailable() {
  const { t } = useTranslation();
  const { data } = useSessionQuery();
  if (!data?.companyIsSilent) return null;
  return (
    <p className="note" role="status">
      {t('The LDAP server is not responding. Local users can still log in.')}
    </p>
  );
}

/** Messages for SSO login results, keyed by the code in the URL. */
function useOutcome(word: string | null): string {
  const { t } = useTranslation();
  switch (word) {
    case 'silent':
      return t('The identity provider is unavailable. Local users can still log in. See the server log for details.');
    case 'late':
      return t('The login timed out or was replaced by a newer one. Try again.');
    case 'refused':
      return t('The identity provider rejected the login.');
    case 'invalid':
      return t('The identity provider sent an invalid response. See the server log for details.');
    case 'locked':
      return t('Your account is locked. Contact an administrator.');
    case 'taken':
      return t('Your username is already taken by another user. Ask an administrator to link the accounts.');
    case 'later':
      return t('The server cannot log you in right now. Try again later.');
    case 'stays':
      return t('Your identity provider has no logout page. Close the browser to end that session.');
    default:
      return '';
  }
}

/**
 * The SSO login result from the initial URL. Stored here because the login page may remount before the user has read it.
 */
let said = new URLSearchParams(location.hash.split('?')[1]).get('login');
/** The result expires this long after the page loads, ms. */
const SAID_MS = 600_000;
setTimeout(() => (said = null), SAID_MS);

/** Shows the last SSO login result, and offers to log out of the identity provider. */
export function Outcome() {
  const { t } = useTranslation();
  const { data } = useSessionQuery();
  const go = useNavigate();
  const word = said;
  const outcome = useOutcome(word);
  useEffect(() => {
    // It is reported once, and not again when the user reloads the page.
    if (word !== null) void go('/', { replace: true });
  }, [word, go]);
  if (outcome) {
    return (
      <p className="note" role="alert">
        {outcome}
      </p>
    );
  }
  if (word !== 'out' || !data?.loginOffer.withProvider) return null;
  return (
    <p className="second">
      {t('You are still logged in at your identity provider.')}{' '}
      <a href={`${base()}v3/auth/oidc/logout`}>{t('Log out of the identity provider')}</a>
    </p>
  );
}

/**
 * The SSO button and the password form. With SSO, the form is only for administrators and initially hidden. With `keepsPage`,
 * the login opens in a new tab.
 */
export function LoginMethods({ keepsPage = false, children }: { keepsPage?: boolean; children: ReactNode }) {
  const { t } = useTranslation();
  const { data } = useSessionQuery();
  const { pathname, search } = useLocation();
  const [isOpen, setOpen] = useState(false);
  const offer = data?.loginOffer;
  if (!offer?.withProvider) return children;
  const page = keepsPage || search.includes('login=') ? '/' : pathname + search;
  const withForm = offer.withForm || isOpen;
  return (
    <>
      <a
        className={withForm ? 'button' : 'button main'}
        href={`${base()}v3/auth/oidc/login?page=${encodeURIComponent(page)}`}
        target={keepsPage ? '_blank' : undefined}
        rel="noreferrer"
      >
        {offer.button ?? t('Log in with SSO')}
      </a>
      {withForm ? (
        children
      ) : (
        <button type="button" className="button plain" onClick={() => setOpen(true)}>
          {t('Administrators: log in with a password')}
        </button>
      )}
    </>
  );
}
