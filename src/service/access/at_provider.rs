//! Logins at the identity provider of the company: of people, who come with a browser, and of programs with its tokens.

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

/// What the login page offers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LoginOffer {
    /// False if people do not log in with a name and a password. Administrators made here always can.
    pub with_form: bool,
    /// True if there is an identity provider.
    pub with_provider: bool,
    /// Text of its button; `None` for the usual one.
    pub button: Option<String>,
}

/// Reason why somebody comes back from the provider without a login here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoArrival {
    /// There is no login from the provider.
    Provider(OidcError),
    /// The account cannot log in here, or not now.
    Denied(Denied),
}

impl NoArrival {
    /// A word for the login page, which has the sentence in the language of the reader.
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
    /// What the login page offers.
    pub fn login_offer(&self) -> LoginOffer {
        let (settings, oidc) = (&self.settings.company, self.company.oidc.as_ref());
        LoginOffer {
            with_form: settings.with_passwords || settings.ldap.is_some(),
            with_provider: oidc.is_some(),
            button: oidc.and_then(OidcLogins::button).map(str::to_owned),
        }
    }

    /// The address of this server to which the provider sends people back. `None` without a provider.
    pub fn provider_callback(&self) -> Option<&str> {
        self.company.oidc.as_ref().map(OidcLogins::redirect_url)
    }

    /// Begins a login at the provider, after which the browser returns to a page of the console.
    ///
    /// # Errors
    /// The provider does not answer, or this node knows no users yet.
    pub async fn depart(&self, page: &str) -> Result<Departure, NoArrival> {
        // The leader stores the secret soon after the first start.
        self.soon(|access| access.directory().secret().is_some()).await;
        let (oidc, key) = self.provider_with_key()?;
        oidc.begin(&key, page).await.map_err(NoArrival::Provider)
    }

    /// Logs in whoever comes back from the provider. Returns also the page of the console to go on with.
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

    /// The page of the provider that ends the login there; `None` if it has none.
    ///
    /// # Errors
    /// The provider does not answer.
    pub async fn provider_logout(&self) -> Result<Option<String>, NoArrival> {
        match &self.company.oidc {
            Some(oidc) => oidc.logout_url().await.map_err(NoArrival::Provider),
            None => Ok(None),
        }
    }

    /// The program that a token of the provider belongs to. `None` if it is none of them.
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

    /// True for users with a password here who must not work in the console: people use the accounts of the company.
    /// Administrators made here always may, so that a silent provider locks nobody out.
    pub fn is_only_for_applications(&self, who: &Identity) -> bool {
        let Identity::User(name) = who else { return false };
        if self.settings.company.with_passwords {
            return false;
        }
        let directory = self.directory();
        directory.source_of(name).is_none() && !directory.is_given(name, ADMINISTRATOR)
    }
}
