//! Logouts of console sessions. Each is an entry in the Raft log.

use super::cluster_wide::ClusterAccess;
use super::{Access, AccessDenied};
use crate::base::caller::Caller;
use domain::access::{DirectoryEdit, Logout, TokenError};
use engine::error::Result;

impl ClusterAccess<'_> {
    /// Logs out the console session of a token. Does nothing for any other token.
    ///
    /// # Errors
    /// The logout could not be stored, so the session may still be valid.
    pub async fn log_out(&self, token: &str) -> Result<()> {
        let access = self.access;
        let Some(logout) = access.logout_for_token(token).await? else {
            return Ok(());
        };
        if access.user_directory().logouts().has_ended(logout) {
            return Ok(());
        }

        // A clock that may be ahead must not delete earlier logouts.
        let now_ms = access.tokens.clock.now_ms_if_no_recent_jump();
        let now_s = now_ms.map_or(0, |now_ms| now_ms.unsigned_abs() / 1_000);
        let edit = DirectoryEdit::LogOut { logout, now_s };
        access.accounts.apply_edit(edit, &Caller::default()).await
    }
}

impl Access {
    /// The logout that ends the session of a token; `None` if it is not a valid console token.
    async fn logout_for_token(&self, token: &str) -> Result<Option<Logout>> {
        let verify = || Some(self.current_token_keys()?.verify_token(token, self.now_s()));
        if let Some(Ok(claims)) = verify() {
            return Ok(claims.logout());
        }

        // Another node may have signed the token with a secret that this node does not have yet.
        self.log.catch_up().await?;
        match verify().ok_or(AccessDenied::Starting)? {
            Ok(claims) => Ok(claims.logout()),
            // Only a doubtful clock says so, and other nodes may still accept the token.
            Err(TokenError::Expired) if self.tokens.clock.has_passed(0).is_none() => {
                Err(AccessDenied::Starting.into())
            }
            Err(_) => Ok(None),
        }
    }
}
