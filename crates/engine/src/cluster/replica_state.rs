//! Whether a node's copy of the replicated state is up to date.

use serde::{Deserialize, Serialize};

/// Whether a node's copy of the replicated state is up to date (docs/operations/degraded-cluster.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReplicaState {
    /// The node has not caught up with a leader since it started.
    Starting,
    /// The node follows the leader, or is the leader.
    Current,
    /// The node is not applying entries, while an up-to-date peer is ahead of it.
    Lagging,
    /// The node has no leader, and knows of no peer that is more up to date.
    Isolated,
}

impl ReplicaState {
    /// All replica states.
    pub const ALL: [ReplicaState; 4] = [
        ReplicaState::Starting,
        ReplicaState::Current,
        ReplicaState::Lagging,
        ReplicaState::Isolated,
    ];

    /// Name of the state in JSON, metrics and the peer protocol.
    pub fn as_str(self) -> &'static str {
        match self {
            ReplicaState::Starting => "starting",
            ReplicaState::Current => "current",
            ReplicaState::Lagging => "lagging",
            ReplicaState::Isolated => "isolated",
        }
    }

    /// Parses a state name; `None` for a name added by a later version.
    pub fn parse(name: &str) -> Option<ReplicaState> {
        ReplicaState::ALL.into_iter().find(|state| state.as_str() == name)
    }
}
