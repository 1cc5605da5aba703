//! Single sign-on at the identity provider: browser logins of users, and authentication of programs with the provider's
//! tokens.

use std::net::IpAddr;
use std::sync::Arc;

use identity::oidc::{AccessTokenError, LoginRedirect, OidcAuthenticator, OidcError, derive_flow_key};
pub use identity::oidc::{CallbackParams, LOGIN_COOKIE_TTL_S};
use serde::Serialize;

use super::login_history::LoginResult;
use super::password_login::LoginGrant;
use super::{Access, AccessDenied, Identity};
use crate::base::caller::OidcClient;
use domain::access::{ADMINISTRATOR_ROLE, Account, TokenError};

/// Login methods that the login page offers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoginMethods {
    /// False if password login is disabled for console users. Local administrators can always use it.
    pub with_form: bool,
    /// True if there is an identity provider.
    pub with_provider: bool,
    /// Label of the SSO button; `None` for the default.
    pub button: Option<String>,
}

/// Reason why an SSO login failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SsoLoginError {
    /// The identity provider did not authenticate the user.
    Provider(OidcError),
    /// The account is denied access, permanently or temporarily.
    Denied(AccessDenied),
}

impl SsoLoginError {
    /// Error code for the login page, which shows the localized message.
    pub fn code(&self) -> &'static str {
        match self {
            SsoLoginError::Provider(OidcError::Unavailable) => "silent",
            SsoLoginError::Provider(OidcError::TimedOut) => "late",
            SsoLoginError::Provider(OidcError::Refused) => "refused",
            SsoLoginError::Provider(OidcError::Invalid) => "invalid",
            SsoLoginError::Denied(AccessDenied::Locked) => "locked",
            SsoLoginError::Denied(AccessDenied::NameTaken) => "taken",
            SsoLoginError::Denied(_) => "later",
        }
    }
}

impl Access {
    /// Returns the login methods that the login page offers.
    pub fn login_methods(&self) -> LoginMethods {
        let settings = &self.settings.external_auth;
        let oidc = self.external_auth.oidc.as_ref();
        LoginMethods {
            with_form: settings.with_passwords || settings.ldap.is_some(),
            with_provider: oidc.is_some(),
            button: oidc.and_then(OidcAuthenticator::button_label).map(str::to_owned),
        }
    }

    /// The callback URL of this server, to which the provider redirects the browser. `None` without a provider.
    pub fn sso_callback_url(&self) -> Option<&str> {
        self.external_auth
            .oidc
            .as_ref()
            .map(OidcAuthenticator::redirect_url)
    }

    /// Starts an SSO login, after which the browser returns to the given console page.
    ///
    /// # Errors
    /// The provider does not respond, or this node has not loaded any users yet.
    pub async fn start_sso_login(&self, page: &str) -> Result<LoginRedirect, SsoLoginError> {
        // Wait for the token signing secret, which the leader stores soon after the first start.
        self.wait_for_bootstrap_condition(|access| {
            access.user_directory().generated_signing_secret().is_some()
        })
        .await;
        let (oidc, key) = self.provider_and_state_signing_key()?;
        oidc.begin_login(&key, page)
            .await
            .map_err(SsoLoginError::Provider)
    }

    /// Completes an SSO login when the browser returns from the provider. Also returns the console page to redirect to.
    ///
    /// # Errors
    /// See [`SsoLoginError`].
    pub async fn finish_sso_login(
        &self,
        back: &CallbackParams<'_>,
        from: IpAddr,
    ) -> Result<(LoginGrant, String), SsoLoginError> {
        let (oidc, key) = self.provider_and_state_signing_key()?;
        let arrival = oidc
            .finish_login(&key, back)
            .await
            .map_err(SsoLoginError::Provider)?;
        // Catch up first: the user may have just been locked or linked through another node.
        self.catch_up().await;
        let user = self.record_external_login(arrival.login, from).await;
        let user = user.map_err(SsoLoginError::Denied)?;
        self.logins.record(LoginResult::LoggedIn, &user, from);
        let token = self.issue_token(&user, true);
        let (token, ttl_s) = token.ok_or(SsoLoginError::Denied(AccessDenied::Starting))?;
        let welcome = LoginGrant {
            is_administrator: self.user_directory().is_administrator(&user),
            user: user.to_string(),
            token,
            ttl_s,
        };
        Ok((welcome, arrival.page))
    }

    /// Returns the identity provider, and the shared key that lets any node complete an SSO login.
    fn provider_and_state_signing_key(
        &self,
    ) -> Result<(&OidcAuthenticator, identity::oidc::FlowKey), SsoLoginError> {
        let unknown = || SsoLoginError::Denied(AccessDenied::Starting);
        let oidc = self.external_auth.oidc.as_ref().ok_or_else(unknown)?;
        let directory = self.user_directory();
        let secret = directory.generated_signing_secret().ok_or_else(unknown)?;
        Ok((oidc, derive_flow_key(secret)))
    }

    /// The logout URL of the identity provider; `None` if it has none.
    ///
    /// # Errors
    /// The provider does not respond.
    pub async fn sso_logout_url(&self) -> Result<Option<String>, SsoLoginError> {
        match &self.external_auth.oidc {
            Some(oidc) => oidc.logout_url().await.map_err(SsoLoginError::Provider),
            None => Ok(None),
        }
    }

    /// Authenticates a program by an OIDC token. `None` if the token was not issued by the identity provider.
    pub(super) async fn authenticate_provider_token(
        &self,
        token: &str,
    ) -> Option<Result<Identity, AccessDenied>> {
        let oidc = self.external_auth.oidc.as_ref()?;
        Some(match oidc.authenticate_application(token).await? {
            Ok(found) => {
                let name = match &found.user {
                    Some(person) => format!("person {} via {}", person.name, found.name),
                    None => format!("client {}", found.name),
                };
                let account = found.user.map(|person| Account {
                    source: oidc.account_source().into(),
                    id: person.id,
                    name: person.name,
                });
                let program = OidcClient {
                    name: name.into(),
                    account: account.map(Arc::new),
                    roles: found.roles,
                    expires_s: found.expires_s,
                };
                if program.is_locked(&self.user_directory()) {
                    Err(AccessDenied::Locked)
                } else {
                    Ok(Identity::OidcClient(program))
                }
            }
            Err(AccessTokenError::Unavailable) => Err(AccessDenied::ProviderUnavailable),
            Err(AccessTokenError::Expired) => Err(TokenError::Expired.into()),
            Err(AccessTokenError::Refused) => Err(TokenError::Signature.into()),
        })
    }

    /// True for local users who may not use the console because it requires an external account. Local administrators
    /// are always allowed, so that a provider outage does not lock everyone out.
    pub fn is_console_login_denied(&self, who: &Identity) -> bool {
        let Identity::User(name) = who else { return false };
        if self.settings.external_auth.with_passwords {
            return false;
        }
        let directory = self.user_directory();
        directory.login_source(name).is_none() && !directory.has_binding(name, ADMINISTRATOR_ROLE)
    }
}
