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
        "there is no administrator yet: create one on the first page of the web console, or set RNACOS_INIT_ADMIN_PASSWORD"
    )]
    NoAdministrator,
    /// The token is what a login without a valid password gives while applications need no login.
    #[error("user or password were wrong at the login: log in again!")]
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
    #[error("the user is locked: ask an administrator")]
    Locked,
    /// An account of the company has the name of another user.
    #[error("another user has the name of your account: an administrator can link them")]
    NameTaken,
    /// The directory or provider of the company does not answer.
    #[error("the company's directory of accounts does not answer: try again later")]
    CompanySilent,
    /// People must log in with accounts of the company, and the user has a password here.
    #[error("passwords of this server are only for applications: log in with your company account")]
    OnlyForApplications,
    /// What an account of the company may do has changed, and cannot be stored now.
    #[error("the cluster cannot store your login now: try again later")]
    NotStored,
    /// The node is starting and has not loaded the users yet.
    #[error("server is STARTING now: it does not know the users yet, please try again later!")]
    Starting,
}

impl Denied {
    /// True if the same request may succeed later, or on another node.
    pub fn is_temporary(self) -> bool {
        matches!(self, Denied::Starting | Denied::CompanySilent | Denied::NotStored)
    }
}
