// SSO and LDAP on the login page.

import { type ReactNode, useEffect, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useLocation, useNavigate } from 'react-router';
import { base } from '../api';
import { useSessionQuery } from '../session';

/** Above the login form: why SSO and LDAP accounts may not work now. */
export function SilentCompany() {
  const { t } = useTranslation();
  const { data } = useSessionQuery();
  if (!data?.companyIsSilent) return null;
  return (
    <p className="note" role="status">
      {t('The LDAP server is not responding. Local users can still log in.')}
    </p>
  );
}

/** What the server says of a login at the provider, by the word in the address of the page. */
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
 * The outcome of a login at the provider, from the address with which the page was loaded. It is kept here, because the login page may
 * be drawn again before the user has read it.
 */
let said = new URLSearchParams(location.hash.split('?')[1]).get('login');
/** Later a login page has another reason, ms after loading. */
const SAID_MS = 600_000;
setTimeout(() => (said = null), SAID_MS);

/** What became of the last login, and how to end the one at the provider after a logout here. */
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
      {t('You are still logged in at your identity provider.')} <a href={`${base()}v3/auth/oidc/logout`}>{t('Log out of the identity provider')}</a>
    </p>
  );
}

/**
 * The way to the identity provider, and the form for names and passwords. Where people use the provider, the form is only
 * for administrators, and hidden at first. With `keepsPage`, the login opens a tab of its own.
 */
export function Ways({ keepsPage = false, children }: { keepsPage?: boolean; children: ReactNode }) {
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
      <a className={withForm ? 'button' : 'button main'} href={`${base()}v3/auth/oidc/login?page=${encodeURIComponent(page)}`} target={keepsPage ? '_blank' : undefined} rel="noreferrer">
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
