//! Aggregates the login history and the unauthorized request log that each node keeps for its own clients.

use std::cmp::Reverse;

use serde::Serialize;

use super::Access;
use super::login_history::{self, LoginRecord};
use super::unauthorized_requests::{UnauthorizedRequestSummary, sort_newest_and_truncate};
use crate::peer_queries::{PeerQuerier, PeerQuery};
pub use domain::api::clients::ClusterUnauthorizedRequests;

/// Logins on all nodes since each node started.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterLogins {
    /// IDs of members that did not respond.
    pub silent: Vec<u64>,
    /// Logins, newest first, limited to the number that a page can show.
    pub logins: Vec<LoginRecord>,
}

/// Access control operations that query the other nodes.
#[derive(Clone, Copy, Debug)]
pub struct ClusterAccess<'a> {
    pub(super) access: &'a Access,
    pub(super) peers: &'a PeerQuerier,
}

impl Access {
    /// Returns a handle for access control operations that also query the other nodes.
    pub fn cluster_wide<'a>(&'a self, peers: &'a PeerQuerier) -> ClusterAccess<'a> {
        ClusterAccess { access: self, peers }
    }
}

impl ClusterAccess<'_> {
    /// The unauthorized requests on all nodes, and the writes of applications that an approval rule has rejected.
    pub async fn cluster_rejected_requests(&self) -> ClusterUnauthorizedRequests {
        let local_writes = self.access.unapproved_writes.log.recent_summaries();
        let (mut all, (writes, _silent)) = tokio::join!(
            self.cluster_unauthorized_requests(),
            self.collect_summaries(local_writes, PeerQuery::UnapprovedWrites {}),
        );

        all.requests
            .extend(writes.into_iter().map(|write| UnauthorizedRequestSummary {
                needs_approval: true,
                ..write
            }));
        all.requests.sort_by_key(|request| Reverse(request.last_ms));
        all
    }

    /// Requests on all nodes that would be rejected if logins were required.
    pub async fn cluster_unauthorized_requests(&self) -> ClusterUnauthorizedRequests {
        let local = self.access.unauthorized_requests.recent_summaries();
        let (requests, silent) = self.collect_summaries(local, PeerQuery::Observed {}).await;
        ClusterUnauthorizedRequests {
            observing: self.access.is_recording_unauthorized_requests(),
            silent,
            requests,
        }
    }

    /// Adds the summaries of the other nodes to the local `requests`. Also returns the nodes that did not respond.
    async fn collect_summaries(
        &self,
        mut requests: Vec<UnauthorizedRequestSummary>,
        query: PeerQuery,
    ) -> (Vec<UnauthorizedRequestSummary>, Vec<u64>) {
        let mut silent = Vec::new();
        for (member, seen) in self.peers.query::<Vec<UnauthorizedRequestSummary>>(&query).await {
            match seen {
                Some(seen) => requests.extend(seen),
                None => silent.push(member.id.0),
            }
        }
        sort_newest_and_truncate(&mut requests);

        let directory = self.access.user_directory();
        for request in &mut requests {
            if let Some(source) = directory.login_source(&request.user) {
                request.source = source.to_string();
            }
        }
        (requests, silent)
    }

    /// Successful and failed logins on all nodes.
    pub async fn cluster_logins(&self) -> ClusterLogins {
        let here = self.peers.own_id();
        let of_node =
            |node: u64, rows: Vec<LoginRecord>| rows.into_iter().map(move |row| LoginRecord { node, ..row });
        let mut all: Vec<_> = of_node(here, self.access.logins()).collect();
        let mut silent = Vec::new();
        for (member, rows) in self.peers.query::<Vec<LoginRecord>>(&PeerQuery::Logins {}).await {
            match rows {
                Some(rows) => all.extend(of_node(member.id.0, rows)),
                None => silent.push(member.id.0),
            }
        }
        login_history::sort_newest_and_truncate(&mut all);
        ClusterLogins { silent, logins: all }
    }
}
