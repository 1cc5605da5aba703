//! API tokens for scripts and tools, which cannot log in again every few hours.

use std::sync::Arc;

use serde::Serialize;

use super::accounts::{Accounts, check_name};
use super::{Access, AccessDenied, Identity};
use crate::base::caller::Caller;
use domain::access::{ApiToken, DirectoryEdit, TokenHash, new_token};
use domain::model::format_date_time;
use engine::clock::{self, Validity};
use engine::error::{Error, Result};

/// Maximum validity period of an API token, in days.
pub const VALIDITY_DAYS_MAX: u32 = 3_650;

const DAY_MS: i64 = 24 * 3_600 * 1_000;

/// An API token as shown in lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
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

impl ListedApiToken {
    /// Validity period of the token.
    pub fn validity_period(&self) -> Validity {
        Validity {
            from_ms: self.created_ms,
            until_ms: self.expires_ms,
        }
    }
}

impl Access {
    /// The identity of a client that has sent an API token with this hash.
    pub(super) fn api_token_identity(&self, hash: &TokenHash) -> std::result::Result<Identity, AccessDenied> {
        let directory = self.user_directory();
        let (name, token) = directory.token_by_hash(hash).ok_or(AccessDenied::NoUser)?;
        self.check_not_expired(token.expires_ms)?;
        Ok(Identity::Token(Arc::clone(name)))
    }
}

impl Accounts {
    /// Creates an API token and returns it. Only its hash is stored, so it cannot be read again.
    ///
    /// # Errors
    /// The name is taken or invalid, the role does not exist, the validity is too long, or the Raft write
    /// fails.
    pub async fn create_api_token(
        &self,
        name: &str,
        role: &str,
        days: u32,
        caller: &Caller,
    ) -> Result<String> {
        check_name("name", name)?;
        if !(1..=VALIDITY_DAYS_MAX).contains(&days) {
            return Err(Error::Invalid(format!(
                "the API token lifetime must be 1 to {VALIDITY_DAYS_MAX} days"
            )));
        }
        let text = new_token();
        let hash = TokenHash::from_token(&text)
            .ok_or_else(|| Error::Internal("failed to hash the new API token".to_owned()))?;
        let now_ms = clock::wall_ms();
        let token = ApiToken {
            hash,
            role: role.into(),
            expires_ms: now_ms + i64::from(days) * DAY_MS,
            created_ms: now_ms,
            creator: caller.user().into(),
        };
        let edit = DirectoryEdit::CreateToken {
            name: name.into(),
            token,
        };
        self.apply_edit(edit, caller).await?;
        Ok(text)
    }

    /// All API tokens, sorted by name.
    pub fn api_tokens(&self) -> Vec<ListedApiToken> {
        let directory = self.state.access_directory();
        let now_ms = clock::wall_ms();
        let listed = |(name, token): (&str, &ApiToken)| ListedApiToken {
            name: name.to_owned(),
            role: token.role.to_string(),
            creator: token.creator.to_string(),
            created_ms: token.created_ms,
            expires_ms: token.expires_ms,
            expires: format_date_time(token.expires_ms),
            is_expired: token.expires_ms <= now_ms,
        };
        directory.tokens().map(listed).collect()
    }
}
