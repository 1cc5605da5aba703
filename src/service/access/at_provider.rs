//! Single sign-on at the identity provider: browser logins of users, and authentication of programs with the provider's
//! tokens.

use std::net::IpAddr;
use std::sync::Arc;

pub use identity::oidc::{COOKIE_S, Return};
use identity::oidc::{Departure, OidcError, OidcLogins, ProgramError, flow_key};
use serde::Serialize;

use super::logins::LoginResult;
use super::users::Welcome;
use super::{Access, Denied, Identity};
use crate::service::caller::Program;
use domain::access::{ADMINISTRATOR, Account, TokenError};

/// Login methods that the login page offers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LoginOffer {
    /// False if password login is disabled for console users. Local administrators can always use it.
    pub with_form: bool,
    /// True if there is an identity provider.
    pub with_provider: bool,
    /// Label of the SSO button; `None` for the default.
    pub button: Option<String>,
}

/// Reason why an SSO login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoArrival {
    /// The provider did not authenticate the user.
    Provider(OidcError),
    /// The account is denied access, permanently or temporarily.
    Denied(Denied),
}

impl NoArrival {
    /// Error code for the login page, which shows the localized message.
    pub fn code(self) -> &'static str {
        match self {
            NoArrival::Provider(OidcError::Silent) => "silent",
            NoArrival::Provider(OidcError::Late) => "late",
            NoArrival::Provider(OidcError::Refused) => "refused",
            NoArrival::Provider(OidcError::Invalid) => "invalid",
            NoArrival::Denied(Denied::Locked) => "locked",
            NoArrival::Denied(Denied::NameTaken) => "taken",
            NoArrival::Denied(_) => "later",
        }
    }
}

impl Access {
    /// Returns the login methods that the login page offers.
    pub fn login_offer(&self) -> LoginOffer {
        let (settings, oidc) = (&self.settings.company, self.company.oidc.as_ref());
        LoginOffer {
            with_form: settings.with_passwords || settings.ldap.is_some(),
            with_provider: oidc.is_some(),
            button: oidc.and_then(OidcLogins::button).map(str::to_owned),
        }
    }

    /// The callback URL of this server, to which the provider redirects the browser. `None` without a provider.
    pub fn provider_callback(&self) -> Option<&str> {
        self.company.oidc.as_ref().map(OidcLogins::redirect_url)
    }

    /// Starts an SSO login, after which the browser returns to the given console page.
    ///
    /// # Errors
    /// The provider does not respond, or this node has not loaded any users yet.
    pub async fn depart(&self, page: &str) -> Result<Departure, NoArrival> {
        // The leader stores the secret soon after the first start.
        self.soon(|access| access.directory().secret().is_some()).await;
        let (oidc, key) = self.provider_with_key()?;
        oidc.begin(&key, page).await.map_err(NoArrival::Provider)
    }

    /// Completes an SSO login when the browser returns from the provider. Also returns the console page to redirect to.
    ///
    /// # Errors
    /// See [`NoArrival`].
    pub async fn arrive(&self, back: &Return<'_>, from: IpAddr) -> Result<(Welcome, String), NoArrival> {
        let (oidc, key) = self.provider_with_key()?;
        let arrival = oidc.finish(&key, back).await.map_err(NoArrival::Provider)?;
        // The user may have been locked or linked through another node a moment ago.
        self.catch_up().await;
        let user = self.enter(arrival.login, from).await;
        let user = user.map_err(NoArrival::Denied)?;
        self.logins.note(LoginResult::LoggedIn, &user, from);
        let token = self.issue(&user, true);
        let (token, ttl_s) = token.ok_or(NoArrival::Denied(Denied::Starting))?;
        let welcome = Welcome {
            is_administrator: self.directory().is_administrator(&user),
            user: user.to_string(),
            token,
            ttl_s,
        };
        Ok((welcome, arrival.page))
    }

    /// The provider, and the key with which any node of the cluster can finish a login.
    fn provider_with_key(&self) -> Result<(&OidcLogins, identity::oidc::FlowKey), NoArrival> {
        let unknown = NoArrival::Denied(Denied::Starting);
        let oidc = self.company.oidc.as_ref().ok_or(unknown)?;
        let directory = self.directory();
        let secret = directory.secret().ok_or(unknown)?;
        Ok((oidc, flow_key(secret)))
    }

    /// The logout URL of the provider; `None` if it has none.
    ///
    /// # Errors
    /// The provider does not respond.
    pub async fn provider_logout(&self) -> Result<Option<String>, NoArrival> {
        match &self.company.oidc {
            Some(oidc) => oidc.logout_url().await.map_err(NoArrival::Provider),
            None => Ok(None),
        }
    }

    /// Authenticates a program by a token of the provider. `None` if the token was not issued by the provider.
    pub(super) async fn program(&self, token: &str) -> Option<Result<Identity, Denied>> {
        let oidc = self.company.oidc.as_ref()?;
        Some(match oidc.program(token).await? {
            Ok(found) => {
                let name = match &found.person {
                    Some(person) => format!("person {} via {}", person.name, found.name),
                    None => format!("client {}", found.name),
                };
                let account = found.person.map(|person| Account {
                    source: oidc.source().into(),
                    id: person.id,
                    name: person.name,
                });
                let program = Program {
                    name: name.into(),
                    account: account.map(Arc::new),
                    roles: found.roles,
                    ends_s: found.ends_s,
                };
                match program.is_locked(&self.directory()) {
                    true => Err(Denied::Locked),
                    false => Ok(Identity::Program(program)),
                }
            }
            Err(ProgramError::Silent) => Err(Denied::CompanySilent),
            Err(ProgramError::Expired) => Err(TokenError::Expired.into()),
            Err(ProgramError::Refused) => Err(TokenError::Signature.into()),
        })
    }

    /// True for local users who may not use the console because it requires an external account. Local administrators
    /// are always allowed, so that a provider outage does not lock everyone out.
    pub fn is_only_for_applications(&self, who: &Identity) -> bool {
        let Identity::User(name) = who else { return false };
        if self.settings.company.with_passwords {
            return false;
        }
        let directory = self.directory();
        directory.source_of(name).is_none() && !directory.is_given(name, ADMINISTRATOR)
    }
}
