//! API tokens for scripts and tools, which cannot log in again every few hours.

use std::sync::Arc;

use super::accounts::{Accounts, check_name};
use super::{Access, AccessDenied, Identity};
use crate::base::caller::Caller;
use domain::access::{ADMINISTRATOR_ROLE, ApiToken, DirectoryEdit, TokenHash, new_token};
pub use domain::api::access::ListedApiToken;
use domain::model::format_date_time;
use domain::proposal::EMERGENCY_ROLE;
use engine::clock::{self, Validity};
use engine::error::{Error, Result};

/// Maximum validity period of an API token, in days.
pub const VALIDITY_DAYS_MAX: u32 = 3_650;

const DAY_MS: i64 = 24 * 3_600 * 1_000;

/// Validity period of an API token.
pub fn validity_period(token: &ListedApiToken) -> Validity {
    Validity {
        from_ms: token.created_ms,
        until_ms: token.expires_ms,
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
    /// The name is taken, the name or the role is invalid, the validity is too long, or the Raft write fails.
    pub async fn create_api_token(
        &self,
        name: &str,
        role: &str,
        days: u32,
        caller: &Caller,
    ) -> Result<String> {
        check_name("name", name)?;
        check_name("role", role)?;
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

    /// A warning if the role of a new API token grants nothing, because its name may be mistyped.
    pub fn empty_role_warning(&self, role: &str) -> Option<String> {
        let is_built_in = [ADMINISTRATOR_ROLE, EMERGENCY_ROLE].contains(&role);
        let has_permissions = self
            .state
            .access_directory()
            .role_permissions(role)
            .next()
            .is_some();
        (!is_built_in && !has_permissions).then(|| format!("role {role} has no permissions yet"))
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
