//! The cluster-wide switch for client authentication. A node requires logins if its setting or the switch says so.

use super::Cluster;
use super::consistency::StateDigests;
use crate::access::ApiArea;
use crate::access::unauthorized_requests::LISTED_REQUESTS_MAX;
use crate::base::caller::Caller;
use crate::peer_queries::PeerQuery;
use engine::clock;
use engine::error::{Error, Result};
use settings::ClientAuthentication;

/// Authentication cannot be made mandatory if an unauthenticated application request was seen within this window, in
/// milliseconds.
const UNAUTHENTICATED_LOOKBACK_MS: i64 = 6 * 3_600 * 1_000;

/// Each member's ID, with its report if it has responded. This node comes first.
type Reports = Vec<(u64, Option<StateDigests>)>;

impl Cluster {
    /// Sets whether applications must log in. Returns a warning for each node on which that may have no effect.
    ///
    /// # Errors
    /// The change would leave the cluster unprotected, or the Raft write fails. Unless `is_forced`, it also fails if a
    /// node does not respond, or if applications may be rejected.
    pub async fn set_client_authentication(
        &self,
        is_required: bool,
        is_forced: bool,
        caller: &Caller,
    ) -> Result<Vec<String>> {
        let mut reports = vec![(self.node.id(), Some(self.digests_at_indexes(&[])))];
        let responses = self.peers.query(&PeerQuery::Points { at: Vec::new() }).await;
        reports.extend(
            responses
                .into_iter()
                .map(|(member, report)| (member.id.0, report)),
        );

        let warnings = if is_required {
            self.check_turning_on(&reports, is_forced).await?;
            Vec::new()
        } else {
            self.check_turning_off(&reports, is_forced)?
        };
        self.access
            .accounts
            .set_auth_required(is_required, caller)
            .await?;
        Ok(warnings)
    }

    async fn check_turning_on(&self, reports: &Reports, is_forced: bool) -> Result<()> {
        if reports.len() > 1 && !self.peers.credentials.token.is_set() {
            return Err(Error::Invalid(
                "a cluster of several nodes that requires logins also needs a cluster token: stop all nodes, set the \
                 same RNACOS_CLUSTER_TOKEN on each, and start them again"
                    .to_owned(),
            ));
        }

        if is_forced {
            return Ok(());
        }

        for (node, report) in reports {
            if report
                .as_ref()
                .is_some_and(|report| report.ignores_anonymous_clients)
            {
                return Err(Error::Invalid(format!(
                    "node {node} cannot tell which clients would be rejected: create an administrator, and set \
                     RNACOS_ENABLE_OPEN_API_AUTH=observe instead of false; or force the change (force=true)"
                )));
            }
        }
        self.check_no_client_is_rejected().await
    }

    fn check_turning_off(&self, reports: &Reports, is_forced: bool) -> Result<Vec<String>> {
        let mut warnings = Vec::new();
        for (node, report) in reports {
            match report {
                Some(report) if report.depends_on_switch => {
                    return Err(Error::Invalid(format!(
                        "node {node} serves other machines only while the switch is on: set \
                         RNACOS_ENABLE_OPEN_API_AUTH=false on it and restart it first"
                    )));
                }
                Some(report) if report.client_authentication == ClientAuthentication::Required => {
                    if *node == self.node.id() {
                        return Err(Error::Invalid(required_message(*node)));
                    }
                    warnings.push(required_message(*node));
                }
                Some(_) => {}
                None if is_forced => warnings.push(silent_node_message(*node)),
                None => return Err(Error::Invalid(silent_node_message(*node))),
            }
        }
        Ok(warnings)
    }

    async fn check_no_client_is_rejected(&self) -> Result<()> {
        let cluster_access = self.access.cluster_wide(&self.peers);
        let observed = cluster_access.cluster_unauthorized_requests().await;
        if let Some(node) = observed.silent.first() {
            return Err(Error::Invalid(format!(
                "the list of clients that would be rejected is incomplete, because node {node} did not respond; try \
                 again, or force the change (force=true)"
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
                 update these clients, or force the change (force=true)"
            )));
        }
        if rejected > 0 {
            return Err(Error::Invalid(format!(
                "requests from the last 6 hours would have been rejected (distinct kinds: {rejected}); update \
                 the clients that the console lists under Client authentication, or force the change (force=true)"
            )));
        }
        Ok(())
    }
}

fn required_message(node: u64) -> String {
    format!(
        "node {node} requires logins by RNACOS_ENABLE_OPEN_API_AUTH=true: set it to false and restart that node"
    )
}

fn silent_node_message(node: u64) -> String {
    format!(
        "node {node} did not respond: if you force the switch off (force=true), that node stops unless it has RNACOS_ENABLE_OPEN_API_AUTH"
    )
}
