//! Refusals of requests.

use super::TokenError;

/// Reason why a request is refused. The texts are those of Nacos, because tools compare them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    /// There are no credentials, the user does not exist, or the password is wrong.
    #[error("user not found!")]
    NoUser,
    /// The cluster has no administrator yet, so nobody can log in.
    #[error(
        "no administrator exists yet: create one on the setup page of the web console, or set \
         RNACOS_INIT_ADMIN_PASSWORD"
    )]
    NoAdministrator,
    /// The token is what a login without a valid password gives while applications need no login.
    #[error("login failed because of an incorrect username or password: log in again!")]
    NotLoggedIn,
    /// The token is not valid.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The user may not do this.
    #[error("authorization failed!")]
    NotAllowed,
    /// There were too many failed logins from the same address.
    #[error("too many failed logins: try again in a minute")]
    TooManyFailures,
    /// An administrator has locked the user.
    #[error("the user is locked: contact an administrator")]
    Locked,
    /// An account of the company has the name of another user.
    #[error("another user has the same name as your external account: ask an administrator to link them")]
    NameTaken,
    /// The directory or provider of the company does not answer.
    #[error("the LDAP server or identity provider is not responding: try again later")]
    CompanySilent,
    /// People must log in with accounts of the company, and the user has a password here.
    #[error("local passwords are for applications only: log in with your SSO or LDAP account")]
    OnlyForApplications,
    /// What an account of the company may do has changed, and cannot be stored now.
    #[error("the cluster cannot store your login right now: try again later")]
    NotStored,
    /// The node is starting and has not loaded the users yet.
    #[error("server is STARTING now: users are not loaded yet, please try again later!")]
    Starting,
}

impl Denied {
    /// True if the same request may succeed later, or on another node.
    pub fn is_temporary(self) -> bool {
        matches!(self, Denied::Starting | Denied::CompanySilent | Denied::NotStored)
    }
}
