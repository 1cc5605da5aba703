//! Logouts of console sessions. Each is an entry in the Raft log.
//!
//! Below feature level 9, the log cannot have such entries. The nodes then keep logouts in memory and exchange them,
//! and store them once the level is raised.

use std::time::Duration;

use super::cluster_wide::ClusterAccess;
use super::{Access, AccessDenied};
use crate::base::caller::Caller;
use crate::base::failure_log::FailureLog;
use crate::peer_queries::PeerQuery;
use domain::access::{Directory, DirectoryEdit, Logout, TokenError};
use domain::state::Feature;
use engine::clock;
use engine::error::Result;

/// Interval at which a node polls its peers for unstored logouts, in case it missed any during a restart or partition.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

/// Interval at which a node checks whether it can store its unstored logouts, and polls until a peer responds.
const STORE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

impl ClusterAccess<'_> {
    /// Logs out the console session of a token. Does nothing for any other token.
    ///
    /// # Errors
    /// The logout could not be stored, so the session may still be valid.
    pub async fn log_out(&self, token: &str) -> Result<()> {
        let Some(logout) = self.access.logout_for_token(token).await? else {
            return Ok(());
        };
        if !self.access.can_store_logouts() {
            let logins = vec![(logout.session, logout.until_s)];
            self.access.record_unstored_logouts(&logins);
            self.peers.broadcast(&PeerQuery::EndLogins { logins }).await;
        }
        // IMPORTANT: check again. If the level has just been raised, the unstored logouts may have been stored already.
        if self.access.can_store_logouts() {
            self.access.store_logout(logout).await?;
        }
        Ok(())
    }

    /// Fetches the logouts of the other nodes until the cluster can store logouts. Then stores them, and returns.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn exchange_logouts_until_stored(&self) {
        let mut next_poll = clock::now();
        while !self.access.can_store_logouts() {
            if next_poll <= clock::now() && self.fetch_unstored_logouts().await {
                next_poll = clock::now() + POLL_INTERVAL;
            }
            tokio::time::sleep(STORE_CHECK_INTERVAL).await;
        }

        let failures = FailureLog::new("storing the logouts of console sessions");
        let logouts: Vec<Logout> = self.access.unstored_logouts.lock().iter().collect();
        for logout in logouts {
            while failures
                .record_result(self.access.store_logout(logout).await)
                .is_none()
            {
                tokio::time::sleep(STORE_CHECK_INTERVAL).await;
            }
        }
    }

    /// Returns whether a peer has responded.
    async fn fetch_unstored_logouts(&self) -> bool {
        let query = PeerQuery::EndedLogins {};
        let responses = self.peers.query_connected::<Vec<(u64, u64)>>(&query).await;
        for logouts in &responses {
            self.access.record_unstored_logouts(logouts);
        }
        !responses.is_empty()
    }
}

impl Access {
    /// Whether the session of this logout has ended.
    pub(super) fn is_logged_out(&self, logout: Logout, directory: &Directory) -> bool {
        directory.logouts().has_ended(logout) || self.unstored_logouts.lock().has_ended(logout)
    }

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

    fn can_store_logouts(&self) -> bool {
        self.state.has_feature(Feature::Logouts)
    }

    async fn store_logout(&self, logout: Logout) -> Result<()> {
        if self.user_directory().logouts().has_ended(logout) {
            return Ok(());
        }
        // A clock that may be ahead must not delete earlier logouts.
        let now_ms = self.tokens.clock.now_ms_if_no_recent_jump();
        let now_s = now_ms.map_or(0, |now_ms| now_ms.unsigned_abs() / 1_000);
        let edit = DirectoryEdit::LogOut { logout, now_s };
        self.accounts.apply_edit(edit, &Caller::default()).await
    }

    /// Records logouts in memory, in the format of [`PeerQuery::EndLogins`].
    pub(crate) fn record_unstored_logouts(&self, logouts: &[(u64, u64)]) {
        let now_s = self.now_s();
        let mut unstored = self.unstored_logouts.lock();
        for &(session, until_s) in logouts {
            unstored.record(Logout { session, until_s }, now_s);
        }
    }

    /// The logouts in memory, in the format of [`PeerQuery::EndLogins`].
    pub(crate) fn list_unstored_logouts(&self) -> Vec<(u64, u64)> {
        let unstored = self.unstored_logouts.lock();
        unstored
            .iter()
            .map(|logout| (logout.session, logout.until_s))
            .collect()
    }
}
