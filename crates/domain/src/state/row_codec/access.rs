//! Rows of users, roles, permissions and API tokens. Each row corresponds to the [`DirectoryChange`] that creates the
//! item.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use proto::tables as wire;
use storage::Table;

use super::{RowError, row_error};
use crate::access::{
    Actions, ApiToken, DirectoryChange, ExternalUser, LogoutChange, PasswordHash, RetiredSecret, TokenHash,
    TokenSecrets, User,
};
use crate::state::command::{account_from_wire, account_to_wire};

pub(in crate::state) use crate::kinds::tables::{AUTH_SETTINGS, LOGOUTS, PERMISSIONS, ROLES, TOKENS, USERS};

/// The tables that store users, roles, permissions, API tokens, logouts and authentication settings.
pub(in crate::state) const TABLES: [Table; 6] = [USERS, ROLES, PERMISSIONS, AUTH_SETTINGS, TOKENS, LOGOUTS];

const INITIALIZED_KEY: &str = "begun";
pub(in crate::state) const CLUSTER_SECRET_KEY: &str = "secret";
/// Key of the row with the token signing secrets other than the cluster-generated one. Since feature level 3.
pub(in crate::state) const ADDITIONAL_SECRETS_KEY: &str = "secrets";
pub(in crate::state) const AUTH_REQUIRED_KEY: &str = "logins";
/// Key of the row with the log index of the last user or permission change. Since feature level 5.
const ACCESS_REVISION_KEY: &str = "revision";

/// Table, key and new value of the row affected by a change; `None` to remove the row.
pub(in crate::state) fn encode_change(change: &DirectoryChange) -> (Table, Vec<u8>, Option<Bytes>) {
    let there = |there: &bool| there.then(Bytes::new);
    let setting = |value: &str| {
        let row = wire::AccessSettingRow { value: value.into() };
        Some(row.encode_to_vec().into())
    };
    match change {
        DirectoryChange::User(name, user) => (USERS, name.as_bytes().to_vec(), user.as_ref().map(user_row)),
        DirectoryChange::Binding {
            role,
            user,
            exists: is,
        } => (ROLES, join_key_parts(&[role, user]), there(is)),
        DirectoryChange::Permission {
            role,
            resource,
            actions,
            exists: is,
        } => (
            PERMISSIONS,
            join_key_parts(&[role, resource, actions.as_str()]),
            there(is),
        ),
        DirectoryChange::Initialized => (AUTH_SETTINGS, INITIALIZED_KEY.into(), setting("")),
        DirectoryChange::Secret(secret) => (AUTH_SETTINGS, CLUSTER_SECRET_KEY.into(), setting(secret)),
        DirectoryChange::Revision(index) => (
            AUTH_SETTINGS,
            ACCESS_REVISION_KEY.into(),
            setting(&index.to_string()),
        ),
        DirectoryChange::Secrets(secrets) => (
            AUTH_SETTINGS,
            ADDITIONAL_SECRETS_KEY.into(),
            Some(encode_token_secrets(secrets)),
        ),
        DirectoryChange::LoginsRequired(required) => {
            let row = if *required { setting("") } else { None };
            (AUTH_SETTINGS, AUTH_REQUIRED_KEY.into(), row)
        }
        DirectoryChange::Token(name, token) => {
            let row = token.as_ref().map(|token| {
                let row = wire::ApiTokenRow {
                    hash: token.hash.0.to_vec().into(),
                    role: token.role.to_string(),
                    expires_ms: token.expires_ms,
                    created_ms: token.created_ms,
                    creator: token.creator.to_string(),
                };
                row.encode_to_vec().into()
            });
            (TOKENS, name.as_bytes().to_vec(), row)
        }
        DirectoryChange::Logout(change) => {
            let row = change
                .until_s
                .map(|until_s| wire::LogoutRow { until_s }.encode_to_vec().into());
            (LOGOUTS, change.session.to_string().into_bytes(), row)
        }
    }
}

fn user_row(user: &User) -> Bytes {
    let company = user.external.as_ref().map(|company| wire::CompanyRow {
        account: Some(account_to_wire(&company.account)),
        roles: company.roles.iter().map(ToString::to_string).collect(),
        lacks_groups: company.groups_missing,
        login_ms: company.login_ms,
        has_left: company.is_deactivated,
        login_disabled: company.is_login_disabled,
    });
    let row = wire::UserRow {
        password: user.password.expose().into(),
        created: user.created,
        tokens_since: user.tokens_since,
        company,
        locked: user.locked,
    };
    row.encode_to_vec().into()
}

fn read_user(row: Bytes) -> Result<User, RowError> {
    let row = wire::UserRow::decode(row).map_err(row_error("users"))?;
    let external = match row.company {
        Some(external) => Some(Arc::new(ExternalUser {
            account: account_from_wire(external.account).map_err(row_error("users"))?,
            roles: external.roles.into_iter().map(Arc::from).collect(),
            groups_missing: external.lacks_groups,
            login_ms: external.login_ms,
            is_deactivated: external.has_left,
            is_login_disabled: external.login_disabled,
        })),
        None => None,
    };
    Ok(User {
        password: PasswordHash::from_stored_hash(&row.password),
        created: row.created,
        tokens_since: row.tokens_since,
        external,
        locked: row.locked,
    })
}

/// Removes the password hash from a user row.
pub(in crate::state) fn strip_password(row: Bytes) -> Result<Bytes, RowError> {
    let mut row = wire::UserRow::decode(row).map_err(row_error("users"))?;
    row.password.clear();
    Ok(row.encode_to_vec().into())
}

pub(in crate::state) fn encode_token_secrets(secrets: &TokenSecrets) -> Bytes {
    let former = secrets.former.iter().map(|former| wire::FormerSecret {
        secret: former.secret.to_string(),
        until_s: former.until_s,
        salt: former.salt.to_string(),
    });
    let row = wire::TokenSecretsRow {
        cluster: secrets.cluster.to_string(),
        since: secrets.since,
        set: secrets.configured.iter().map(ToString::to_string).collect(),
        former: former.collect(),
        salt: secrets.salt.to_string(),
    };
    row.encode_to_vec().into()
}

pub(in crate::state) fn read_token_secrets(row: Bytes) -> Result<TokenSecrets, RowError> {
    let row = wire::TokenSecretsRow::decode(row).map_err(row_error("token secrets"))?;
    let former = row.former.into_iter().map(|former| RetiredSecret {
        secret: former.secret.into(),
        salt: former.salt.into(),
        until_s: former.until_s,
    });
    Ok(TokenSecrets {
        cluster: row.cluster.into(),
        since: row.since,
        configured: row.set.into_iter().map(Arc::from).collect(),
        former: former.collect(),
        salt: row.salt.into(),
    })
}

/// Decodes a stored row into the directory change that recreates it.
pub(in crate::state) fn read(table: Table, key: &[u8], row: Bytes) -> Result<DirectoryChange, RowError> {
    let malformed = || row_error("access")("malformed row key");
    let key = std::str::from_utf8(key).map_err(row_error("access"))?;
    let mut parts = key.split('\0').map(Arc::<str>::from);
    let mut part = || parts.next().ok_or_else(malformed);
    Ok(match table {
        USERS => DirectoryChange::User(part()?, Some(read_user(row)?)),
        ROLES => DirectoryChange::Binding {
            role: part()?,
            user: part()?,
            exists: true,
        },
        PERMISSIONS => DirectoryChange::Permission {
            role: part()?,
            resource: part()?,
            actions: Actions::parse(&part()?).ok_or_else(malformed)?,
            exists: true,
        },
        TOKENS => {
            let row = wire::ApiTokenRow::decode(row).map_err(row_error("API tokens"))?;
            let token = ApiToken {
                hash: TokenHash::from_stored_bytes(&row.hash)
                    .ok_or_else(|| row_error("API tokens")("invalid hash length"))?,
                role: row.role.into(),
                expires_ms: row.expires_ms,
                created_ms: row.created_ms,
                creator: row.creator.into(),
            };
            DirectoryChange::Token(part()?, Some(token))
        }
        LOGOUTS => {
            let row = wire::LogoutRow::decode(row).map_err(row_error("logouts"))?;
            DirectoryChange::Logout(LogoutChange {
                session: key.parse().map_err(row_error("logouts"))?,
                until_s: Some(row.until_s),
            })
        }
        AUTH_SETTINGS if key == ADDITIONAL_SECRETS_KEY => {
            DirectoryChange::Secrets(Arc::new(read_token_secrets(row)?))
        }
        _ => {
            let row = wire::AccessSettingRow::decode(row).map_err(row_error("access settings"))?;
            match key {
                INITIALIZED_KEY => DirectoryChange::Initialized,
                CLUSTER_SECRET_KEY => DirectoryChange::Secret(row.value.into()),
                ACCESS_REVISION_KEY => {
                    DirectoryChange::Revision(row.value.parse().map_err(row_error("access settings"))?)
                }
                AUTH_REQUIRED_KEY => DirectoryChange::LoginsRequired(true),
                _ => {
                    return Err(row_error("access settings")("unknown authentication setting"));
                }
            }
        }
    })
}

/// Joins names with a zero byte, which no name contains.
fn join_key_parts(names: &[&str]) -> Vec<u8> {
    names.join("\0").into_bytes()
}
