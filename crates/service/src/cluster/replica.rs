//! Updates the [`ReplicaState`] of this node after each round of peer queries, and logs each change.

use raft::{DiskSpaceLevel, Index, NodeId};

use super::Cluster;
use crate::base::readiness::staleness::{PeerObservation, StalenessDetector};
use domain::seeded::{self, Bug};
use engine::clock;
use engine::cluster::ReplicaState;
use engine::metrics::{MetricsWriter, names};

/// Tracks the replica state: holds the staleness detector and the last logged state.
#[derive(Debug, Default)]
pub(super) struct ReplicaMonitor {
    detector: StalenessDetector,
    logged: Option<ReplicaState>,
}

impl Cluster {
    /// Updates the replica state after a round of peer queries. `best_peer` is the up-to-date peer with the highest
    /// applied index.
    pub(super) fn update_replica_state(
        &self,
        monitor: &mut ReplicaMonitor,
        best_peer: Option<(NodeId, Index)>,
    ) {
        if seeded::is_enabled(Bug::NeverLagging) {
            return;
        }
        let (status, applied) = (self.log.consensus().status(), self.log.consensus().applied());
        let has_leader = status.raft.leader.is_some();
        let seen = PeerObservation {
            applied,
            has_leader,
            best_peer,
        };
        self.readiness
            .set_staleness(monitor.detector.observe(clock::now(), seen));
        let state = self.readiness.state();
        let before = monitor.logged.replace(state).unwrap_or(ReplicaState::Starting);
        match state {
            _ if state == before => {}
            ReplicaState::Lagging => tracing::warn!(
                applied = applied.0,
                peer = best_peer.map(|(peer, _)| peer.0),
                peer_applied = best_peer.map(|(_, index)| index.0),
                "this node is lagging: {}. It rejects writes and HTTP config reads, and asks gRPC clients to \
                 reconnect to another node",
                self.lag_cause()
            ),
            ReplicaState::Isolated => tracing::warn!(
                applied = applied.0,
                "this node is isolated: it has no leader and knows of no peer that is more up to date. It rejects \
                 writes and serves data that may be stale. Start the other nodes, or check the network"
            ),
            // Do not log the transition from `Starting`: `Readiness::run` has already logged it.
            ReplicaState::Current if before != ReplicaState::Starting => {
                tracing::info!(
                    applied = applied.0,
                    "this node has caught up with the leader and is up to date again"
                );
            }
            ReplicaState::Current | ReplicaState::Starting => {}
        }
    }

    /// The most likely reason why this node is not applying entries.
    pub(super) fn lag_cause(&self) -> &'static str {
        let status = self.log.consensus().status();
        let raft = &status.raft;
        if raft.conflict.is_some() {
            "the local Raft log conflicts with the leader's log"
        } else if status.space != DiskSpaceLevel::Ample {
            "the data volume is low on space"
        } else if raft.leader.is_none() {
            "the node cannot reach the leader"
        } else if raft.durable < raft.last || raft.applied < raft.committed {
            "local disk writes are stalled"
        } else {
            "the node receives no log entries from the leader, or is receiving a snapshot"
        }
    }

    pub(crate) fn render_replica_metrics(&self, page: &mut MetricsWriter) {
        let present = self.readiness.state();
        for state in ReplicaState::ALL {
            page.add_integer(
                &names::REPLICA_STATE,
                &[("state", state.as_str())],
                u64::from(state == present),
            );
        }
        page.add_integer(&names::CLOCK_MISMATCH, &[], self.clock().status().severity());
    }
}
