//! Members of the cluster, their health and their load, as this node sees them.

pub mod access_notices;
mod authentication_switch;
pub mod capacity;
pub(super) mod consistency;
pub mod health;
pub mod load_history;
pub mod member_load;
pub mod members;
pub mod notices;
pub mod operation_notices;
pub mod outages;
mod replica;
pub mod server_list;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use self::consistency::ConsistencyCheck;
use self::load_history::Trends;
use self::notices::Notices;
use self::outages::MemberOutages;
use self::server_list::ServerList;
use super::access::Access;
use super::base::dependencies::SharedDependencies;
use super::base::node::ThisNode;
use super::base::readiness::{Readiness, use_another_node_error};
use super::base::replicated_log::ReplicatedLog;
use super::clients::Clients;
use super::metrics::Metrics;
use super::peer_queries::PeerQuerier;
use domain::state::Reader;
use engine::clock;
use engine::cluster::{ReplicaState, Transport};
use engine::error::Result;

/// The cluster as this node sees it.
#[derive(Debug)]
pub struct Cluster {
    pub(super) log: ReplicatedLog,
    state: Arc<Reader>,
    node: Arc<ThisNode>,
    access: Arc<Access>,
    /// Sends queries to the other members.
    pub peers: PeerQuerier,
    /// Sends membership changes to the leader.
    transport: Transport,
    clients: Arc<Clients>,
    metrics: Arc<Metrics>,
    /// Whether replicated data may be served.
    pub readiness: Arc<Readiness>,
    /// Warnings that require operator action, such as expiring certificates.
    pub notices: Notices,
    /// Comparison of this node's state with that of other members.
    consistency: ConsistencyCheck,
    /// Load of this node over time.
    pub(super) trends: Trends,
    /// Periods during which other members were unreachable.
    outages: MemberOutages,
    /// Addresses of the members for clients.
    server_list: ServerList,
}

impl Cluster {
    /// Creates the cluster service.
    pub fn new(
        shared: &SharedDependencies,
        clients: Arc<Clients>,
        notices: Notices,
        server_list: ServerList,
    ) -> Cluster {
        Cluster {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            node: Arc::clone(&shared.node),
            peers: shared.peers.clone(),
            transport: notices.transport.clone(),
            clients,
            metrics: Arc::clone(&shared.metrics),
            readiness: Arc::clone(&shared.readiness),
            access: Arc::clone(&notices.access.access),
            notices,
            consistency: ConsistencyCheck::new(Arc::clone(&shared.clock)),
            trends: Trends::default(),
            outages: MemberOutages::default(),
            server_list,
        }
    }

    /// Checks that this node follows a leader. With `is_linearizable`, it must also catch up without a long wait.
    ///
    /// # Errors
    /// Another node may serve the request better.
    pub async fn check_current(&self, is_linearizable: bool) -> Result<()> {
        const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);
        let consensus = self.log.consensus();
        let is_current = self.readiness.state() == ReplicaState::Current
            && consensus.status().raft.leader.is_some()
            && (!is_linearizable
                || consensus
                    .read_index(clock::now() + CATCH_UP_TIMEOUT)
                    .await
                    .is_ok());
        is_current.then_some(()).ok_or_else(use_another_node_error)
    }

    /// Checks that a heartbeat reaches the consumers on a majority of the nodes, if there can be one. An instance times out
    /// on every node that its heartbeats do not reach.
    ///
    /// Call this after the heartbeat was counted, so that a client that knows only this node stays listed here.
    ///
    /// # Errors
    /// The client should send its heartbeats to another node.
    pub fn check_heartbeats_replicate(&self) -> Result<()> {
        let may_have_better_node =
            self.readiness.is_lagging() || self.readiness.may_majority_run_elsewhere.load(Relaxed);
        if may_have_better_node && !self.peers.discovery.is_connected_to_majority() {
            return Err(use_another_node_error());
        }
        Ok(())
    }

    /// Catches up with the leader after startup; see [`Readiness::run`].
    pub async fn catch_up_after_start(&self) {
        self.readiness
            .run(self.log.consensus(), self.log.write_timeout())
            .await;
    }
}
