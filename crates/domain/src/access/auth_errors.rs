//! Authentication and authorization errors.

use super::MissingPermission;
use super::TokenError;
use crate::model::Reason;

/// Reason why a request is denied. The messages match those of Nacos, because tools compare them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    /// There are no credentials, the user does not exist, or the password is wrong.
    #[error("user not found!")]
    NoUser,
    /// The cluster has no administrator yet, so no user can log in.
    #[error(
        "no administrator exists yet: create one on the setup page of the web console, or set \
         RNACOS_INIT_ADMIN_PASSWORD"
    )]
    NoAdministrator,
    /// The token is the placeholder that is returned for a login with an invalid password while client authentication
    /// is disabled.
    #[error("login failed because of an incorrect username or password: log in again!")]
    NotLoggedIn,
    /// The token is not valid.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The user does not have the required permission.
    #[error("authorization failed!")]
    NotAllowed,
    /// Like [`AccessDenied::NotAllowed`], if one permission would allow the request.
    #[error("authorization failed!")]
    Missing(Box<MissingPermission>),
    /// The config uses secrets, and the client is not logged in or may not read all of them.
    #[error(
        "the config uses secrets: log in as a user with read permission for the config and for each of its secrets"
    )]
    NoSecretReadPermission,
    /// The user may not change a secret or add a reference to it.
    #[error(
        "changing a secret, or adding a reference to it, requires a login with write permission for the secret"
    )]
    NoSecretWritePermission,
    /// There were too many failed logins from the same address.
    #[error("too many failed logins: try again in a minute")]
    TooManyFailures,
    /// An administrator has locked the user.
    #[error("the user is locked: contact an administrator")]
    Locked,
    /// The username of an external account belongs to another user.
    #[error(
        "another user has the same name as your external account: ask an administrator to link the two accounts"
    )]
    NameTaken,
    /// The LDAP directory or identity provider is unresponsive.
    #[error("the LDAP server or identity provider is not responding: try again later")]
    ProviderUnavailable,
    /// Human users must log in with external accounts, and this user has a local password.
    #[error("local passwords are for applications only: log in with your SSO or LDAP account")]
    OnlyForApplications,
    /// The roles of an external account have changed, and the change cannot be committed to the Raft log
    /// right now.
    #[error("login failed because the cluster cannot update your account right now: try again later")]
    NotStored,
    /// The node is starting and has not loaded the users yet.
    #[error("server is STARTING now: users are not loaded yet, please try again later!")]
    Starting,
}

impl AccessDenied {
    /// The stable code, if programs handle this error.
    pub fn reason(&self) -> Option<Reason> {
        match self {
            AccessDenied::NoUser => Some(Reason::LoginRequired),
            AccessDenied::NoAdministrator => Some(Reason::NoAdministrator),
            AccessDenied::NotLoggedIn => Some(Reason::InvalidCredentials),
            AccessDenied::Token(_) => Some(Reason::InvalidToken),
            AccessDenied::NotAllowed | AccessDenied::Missing(_) => Some(Reason::PermissionDenied),
            AccessDenied::NoSecretReadPermission | AccessDenied::NoSecretWritePermission => {
                Some(Reason::SecretPermissionDenied)
            }
            _ => None,
        }
    }

    /// True if the same request may succeed later, or on another node.
    pub fn is_temporary(&self) -> bool {
        matches!(
            self,
            AccessDenied::Starting | AccessDenied::ProviderUnavailable | AccessDenied::NotStored
        )
    }
}

impl From<MissingPermission> for AccessDenied {
    fn from(permission: MissingPermission) -> AccessDenied {
        AccessDenied::Missing(Box::new(permission))
    }
}
