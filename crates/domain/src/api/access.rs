//! API tokens, and the caller's own identity.

use serde::{Deserialize, Serialize};

use super::parameters::client_parameters;

/// An API token as shown in lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedApiToken {
    /// Name of the API token.
    pub name: String,
    /// The role whose permissions the token has.
    pub role: String,
    /// The user who created the token.
    pub creator: String,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// Expiry time, as Unix time in milliseconds.
    pub expires_ms: i64,
    /// Expiry time as a human-readable string, in UTC.
    pub expires: String,
    /// True if the token has expired.
    pub is_expired: bool,
}

/// A new API token.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct CreatedApiTokenJson {
    /// Name of the API token.
    pub name: String,
    /// The role whose permissions the token has.
    pub role: String,
    /// The secret value, which cannot be retrieved later.
    pub token: String,
}

/// The client of a request.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CallerJson {
    /// How the client has authenticated.
    pub kind: CallerKind,
    /// Name of the user, the API token or the OIDC client; empty for an anonymous client.
    pub name: String,
    /// Expiry of an API token, as Unix time in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<i64>,
    /// Whether the client has the role `ROLE_ADMIN`.
    pub is_administrator: bool,
    /// Roles of the client.
    pub roles: Vec<String>,
    /// The permissions of these roles.
    pub permissions: Vec<PermissionRule>,
}

/// How a client has authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CallerKind {
    /// The client has no valid credentials, and the route requires none.
    Anonymous,
    /// A user has logged in.
    User,
    /// The client has an API token.
    Token,
    /// The client has a token of the identity provider.
    OidcClient,
    /// The client has the server identity, or can write to the data directory of the node.
    Operator,
}

/// A permission of a role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "PermissionRule")]
pub struct PermissionRule {
    /// The role that has the permission.
    pub role: String,
    /// The resource, with `*` as a wildcard.
    pub resource: String,
    /// `r`, `w` or `rw`; an administrator's permission covers everything.
    pub action: String,
}

client_parameters! {
    /// A new API token.
    pub struct CreateTokenParams {
        /// The name of the API token.
        Required name "name": String,
        /// The role whose permissions the API token has.
        Required role "role": String,
        /// Lifetime of the API token in days. The default is 90.
        Optional days "days": Option<u32>,
    }

    /// Selects an API token.
    pub struct TokenParams {
        /// The name of the API token.
        Required name "name": String,
    }
}
