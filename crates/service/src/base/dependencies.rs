//! The handles from which most services are built.

use std::sync::Arc;

use super::node::ThisNode;
use super::readiness::Readiness;
use super::replicated_log::ReplicatedLog;
use super::wall_clock::WallClock;
use crate::metrics::Metrics;
use crate::peer_queries::PeerQuerier;
use domain::state::Reader;
use engine::shutdown::Shutdown;

/// Dependencies that most services share.
#[derive(Clone, Debug)]
pub struct SharedDependencies {
    /// The replicated log, for writes and linearizable reads.
    pub log: ReplicatedLog,
    /// The replicated state, for local reads.
    pub state: Arc<Reader>,
    /// Identity and addresses of this node.
    pub node: Arc<ThisNode>,
    /// Sends queries to the other nodes.
    pub peers: PeerQuerier,
    /// Request counters.
    pub metrics: Arc<Metrics>,
    /// Whether replicated data may be served.
    pub readiness: Arc<Readiness>,
    /// The wall clock, checked against those of the peers, for scheduled actions.
    pub clock: Arc<WallClock>,
    /// Memory that this node may use; 0 if it is not known.
    pub memory_bytes: usize,
    /// Signalled when clients must disconnect; waiting requests then complete immediately.
    pub stopping: Shutdown,
}
