//! The parts that most topics are built from.

use std::sync::Arc;

use super::log::ReplicatedLog;
use super::metrics::Metrics;
use super::node::ThisNode;
use super::questions::OtherNodes;
use super::readiness::Readiness;
use super::wall_clock::WallClock;
use domain::state::Reader;
use engine::shutdown::Shutdown;

/// What most parts of the services need.
#[derive(Clone, Debug)]
pub struct Shared {
    /// For writes and linearizable reads.
    pub log: ReplicatedLog,
    /// For local reads.
    pub state: Arc<Reader>,
    /// Names and addresses of this node.
    pub node: Arc<ThisNode>,
    /// For questions to other nodes.
    pub others: OtherNodes,
    /// Counters of requests.
    pub metrics: Arc<Metrics>,
    /// Whether data of the log may be shown.
    pub readiness: Arc<Readiness>,
    /// For actions that are due by the wall clock.
    pub clock: Arc<WallClock>,
    /// Memory that this node may use; 0 if it is not known.
    pub memory_bytes: usize,
    /// Signalled when clients must leave; waiting requests are then answered at once.
    pub stopping: Shutdown,
}
