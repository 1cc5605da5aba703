//! Users, roles and permissions.
//!
//! This module contains plain values without I/O or clock. `state` keeps a [`Directory`] in the replicated state, and
//! `service::access` uses it to check each request. A user has roles, a role has permissions, and a permission allows
//! reading or writing all resources that match a pattern such as `dev:*:config/*`. The role [`ADMINISTRATOR_ROLE`] has
//! all permissions.

mod api_token;
mod auth_errors;
mod constant_time;
mod external;
mod jwt;
mod login;
mod logouts;
mod missing_permission;
mod password;
mod renewal;
mod resource;
mod signing_secrets;
mod token;
mod user_store;
mod visibility;

pub use api_token::{ApiToken, TokenHash, new_token, token_name_from_user_name as token_name_of};
pub use auth_errors::AccessDenied;
pub use constant_time::constant_time_eq;
pub use external::{Account, ExternalLogin, ExternalUser, LDAP_LOGIN_SOURCE, MAPPED_ROLES_MAX};
pub use jwt::{Jwt, JwtHeader};
pub use login::{Login, LoginStatus};
pub use logouts::{LOGOUTS_MAX, Logout, LogoutChange, Logouts};
pub use missing_permission::{MissingPermission, ResourceName};
pub use password::{PasswordError, PasswordHash};
pub use renewal::ConsoleSessionClaims;
pub use resource::{Action, Actions, Kind, Resource, is_secret_pattern, normalize_pattern, patterns_overlap};
pub use signing_secrets::{
    CONFIGURED_SIGNING_SECRETS_MAX, RetiredSecret, SECRET_LENGTH_MAX, SigningSecretsChange, TokenSecrets,
};
pub use token::{Claims, KeyError, TokenError, TokenKeys, encode_base64};
pub use user_store::{
    ADMINISTRATOR_ROLE, Directory, DirectoryChange, DirectoryEdit, DirectoryError, NAME_BYTES_MAX,
    USER_DIRECTORY_ENTRIES_MAX, User,
};
pub use visibility::VisibilityFilter;
