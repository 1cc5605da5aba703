//! Status of the node, for health checks, metrics and the console.

use raft::{Boot, DiskSpaceLevel, Identity, LogConflict, NodeId, RoleKind, Status};

/// Point-in-time status of the node, replaced on every role change and every tick.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// ID, incarnation and boot number (restart counter) of this node.
    pub identity: Identity,
    /// Status of the raft core.
    pub raft: Status,
    /// Free space on the data volume.
    pub space: DiskSpaceLevel,
    /// The reason for the node's failure, if any. A failed node serves only reads and is about to stop.
    pub failure: Option<String>,
    /// Counters of raft events since the process started.
    pub counts: Counts,
}

/// Event counters of a node since its process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Elections that this node started.
    pub elections: u64,
    /// Elections that this node won.
    pub elections_won: u64,
    /// Changes of leader that this node saw.
    pub leader_changes: u64,
    /// Ticks (of 20 ms) during which this node knew no leader.
    pub leaderless_ticks: u64,
    /// Snapshots that this node created.
    pub snapshots_made: u64,
    /// Snapshots that this node installed.
    pub snapshots_installed: u64,
    /// Received snapshots that this node rejected as corrupt.
    pub snapshots_refused: u64,
}

impl NodeStatus {
    /// Status of a node that has just started.
    pub fn of(identity: Identity) -> NodeStatus {
        NodeStatus {
            identity,
            raft: Status::default(),
            space: DiskSpaceLevel::Ample,
            failure: None,
            counts: Counts::default(),
        }
    }

    /// True if this node is the leader.
    pub fn leads(&self) -> bool {
        self.raft.role == RoleKind::Leader
    }

    /// True if this node is the only member of its cluster.
    pub fn is_only_member(&self) -> bool {
        self.raft.configuration.members.keys().eq([&self.identity.id])
    }

    /// True if this node has too little disk space to append any entry.
    pub fn is_full(&self) -> bool {
        self.space == DiskSpaceLevel::Critical
    }

    /// Leader of the current term, if known.
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.leader
    }
}

/// Logs changes in two conditions: this node may have lost data, or its data conflicts with the leader's.
pub(super) fn log_data_loss_changes(before: &Status, now: &Status) {
    log_possible_data_loss(before.suspicion, now.suspicion);
    log_data_conflict_change(before.conflict, now.conflict);
}

/// Logs when the node detects possible data loss, or recovers from it. Possible data loss at startup is logged by
/// the code that opens the data directory instead.
fn log_possible_data_loss(before: Option<Boot>, now: Option<Boot>) {
    match (before, now) {
        (None, Some(since)) => tracing::error!(
            since_boot = since.0,
            "this node may have lost acknowledged writes: the leader reports log entries that this node no longer \
             has. The end of its log was corrupted, or its data directory was replaced by an outdated copy. Its votes \
             do not count until it has caught up with the leader. Check the disk"
        ),
        (Some(_), None) => tracing::warn!(
            "this node has recovered all entries that it had acknowledged: its votes count again"
        ),
        _ => {}
    }
}

fn log_data_conflict_change(before: Option<LogConflict>, now: Option<LogConflict>) {
    match now {
        Some(conflict) if before != now => tracing::error!(
            index = conflict.index.0,
            own_term = conflict.own_term.0,
            leader_term = conflict.leader_term.0,
            leader = conflict.leader.0,
            "the committed data of this node differs from that of the leader: one of their data directories was \
             replaced by an outdated copy, or `rnacos recover accept-loss` was run on it. Acknowledged writes may \
             exist only on this node. This node keeps its data and rejects new entries from that leader. Export any \
             data that only this node has, remove the node with `rnacos cluster remove`, and start it on an empty data \
             directory with RNACOS_RAFT_JOIN_ADDR"
        ),
        None if before.is_some() => {
            tracing::warn!("the committed data of this node matches that of the leader again");
        }
        _ => {}
    }
}
