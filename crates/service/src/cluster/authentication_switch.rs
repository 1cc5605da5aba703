//! The cluster-wide switch for client authentication. A node whose settings decide otherwise ignores it.

use super::Cluster;
use super::consistency::StateDigests;
use crate::access::ApiArea;
use crate::access::unauthorized_requests::LISTED_REQUESTS_MAX;
use crate::base::caller::Caller;
use crate::peer_queries::PeerQuery;
use engine::clock;
use engine::error::{Error, Result};

/// Authentication cannot be made mandatory if an unauthenticated application request was seen within this window, in
/// milliseconds.
const UNAUTHENTICATED_LOOKBACK_MS: i64 = 6 * 3_600 * 1_000;

impl Cluster {
    /// Sets whether applications must log in. Returns a warning for each node on which that may have no effect.
    ///
    /// # Errors
    /// The settings of this node decide otherwise, or the Raft write fails. Unless `is_forced`, enabling also fails if
    /// another node would stay open, or if applications may be rejected.
    pub async fn set_client_authentication(
        &self,
        is_required: bool,
        is_forced: bool,
        caller: &Caller,
    ) -> Result<Vec<String>> {
        if self
            .access
            .settings
            .client_authentication()
            .is_required(is_required)
            != is_required
        {
            return Err(Error::Invalid(
                "RNACOS_ENABLE_OPEN_API_AUTH is set on this node and overrides the cluster-wide authentication setting: \
                 unset the variable first"
                    .to_owned(),
            ));
        }

        let is_checked = is_required && !is_forced;
        let mut warnings = Vec::new();
        let question = PeerQuery::Points { at: Vec::new() };
        for (member, response) in self.peers.query::<StateDigests>(&question).await {
            let node = member.id.0;
            match response.and_then(|response| response.client_authentication) {
                Some(setting) if setting.is_required(is_required) == is_required => {}
                Some(_) if is_checked => return Err(Error::Invalid(overridden_message(node))),
                Some(_) => warnings.push(overridden_message(node)),
                None => warnings.push(unknown_setting_message(node)),
            }
        }

        if is_checked {
            self.check_no_client_is_rejected().await?;
        }
        self.access
            .accounts
            .set_auth_required(is_required, caller)
            .await?;
        Ok(warnings)
    }

    async fn check_no_client_is_rejected(&self) -> Result<()> {
        let cluster_access = self.access.cluster_wide(&self.peers);
        let observed = cluster_access.cluster_unauthorized_requests().await;
        if let Some(node) = observed.silent.first() {
            return Err(Error::Invalid(format!(
                "the list of clients that would be rejected is incomplete, because node {node} did not respond; try \
                 again, or set force=true"
            )));
        }

        let since_ms = clock::wall_ms() - UNAUTHENTICATED_LOOKBACK_MS;
        // If logins are already required, the switch changes nothing for the clients that were rejected.
        let is_enforced = self.access.requires_auth(ApiArea::Applications);
        let recent = observed.requests.iter().filter(|row| row.last_ms >= since_ms);
        let rejected = recent.filter(|row| !(is_enforced && row.refused)).count();
        if rejected >= LISTED_REQUESTS_MAX {
            return Err(Error::Invalid(format!(
                "the list of clients that would be rejected is incomplete: it has only the latest {rejected} entries; \
                 update these clients, or set force=true"
            )));
        }
        if rejected > 0 {
            return Err(Error::Invalid(format!(
                "requests from the last 6 hours would have been rejected (distinct kinds: {rejected}); see \
                 /v3/console/rnacos/access/observed, or set force=true"
            )));
        }
        Ok(())
    }
}

fn overridden_message(node: u64) -> String {
    format!(
        "RNACOS_ENABLE_OPEN_API_AUTH is set on node {node} and overrides the cluster-wide authentication setting: unset \
         the variable and restart that node"
    )
}

fn unknown_setting_message(node: u64) -> String {
    format!(
        "node {node} did not report its authentication setting: check that RNACOS_ENABLE_OPEN_API_AUTH is not set there"
    )
}
