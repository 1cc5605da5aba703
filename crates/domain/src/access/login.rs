//! Decides whether a login still counts. HTTP requests, gRPC requests, pushes and pending writes all use this rule.
//!
//! | after the login | new connection, or HTTP | connection that has already used it |
//! |---|---|---|
//! | nothing, or the same password was set again | accepted | accepted |
//! | a new password, with logins kept | accepted | accepted |
//! | a lock and an unlock | rejected | accepted for a local user |
//! | a new password, a lock, a deletion | rejected | rejected |
//!
//! SDKs log in again only shortly before their token expires, and a subscriber then has no reason to send the new
//! token. So a connection must keep working for as long as its password is right.

use super::user_store::User;

/// What is known about a successful login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Login {
    /// [`User::created`] of the user who logged in.
    pub account: u64,
    /// The log index that the node had applied at the time of the login.
    pub issued: u64,
    /// [`PasswordHash::fingerprint`](super::PasswordHash::fingerprint) of the password that was used. `None` for an
    /// external account, and if it is unknown.
    pub password: Option<u64>,
}

/// Whether a login counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginStatus {
    /// The login counts everywhere.
    Valid,
    /// The login was revoked, but its password is still right. It counts on the connections that have already used it.
    ValidWhereUsed,
    /// The login does not count.
    Invalid,
}

impl User {
    /// The login of this user at the present moment.
    pub fn current_login(&self) -> Login {
        Login {
            account: self.created,
            issued: self.tokens_since,
            password: self.external.is_none().then(|| self.password.fingerprint()),
        }
    }

    /// Decides whether a login of this user counts. The expiry of its token is checked separately.
    pub fn login_status(&self, login: Login) -> LoginStatus {
        if login.account != self.created || !self.is_active() {
            LoginStatus::Invalid
        } else if login.issued >= self.tokens_since {
            LoginStatus::Valid
        } else if self.has_password_of(login) {
            LoginStatus::ValidWhereUsed
        } else {
            LoginStatus::Invalid
        }
    }

    /// Whether the login was made with the local password that this user has now.
    pub fn has_password_of(&self, login: Login) -> bool {
        login.password.is_some() && login.password == self.current_login().password
    }
}

#[cfg(test)]
mod tests;
