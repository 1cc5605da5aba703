//! Whether a node's copy of the replicated state is up to date.

use serde::{Deserialize, Serialize};

/// Whether a node's copy of the replicated state is up to date (docs/operations.md, "A degraded cluster").
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReplicaState {
    /// It has not caught up with a leader since its start.
    Starting,
    /// It follows the leader, or is the leader.
    Current,
    /// It applies nothing, while a current peer is ahead of it.
    Lagging,
    /// It has no leader, and knows of no better peer.
    Isolated,
}

impl ReplicaState {
    /// All states.
    pub const ALL: [ReplicaState; 4] = [
        ReplicaState::Starting,
        ReplicaState::Current,
        ReplicaState::Lagging,
        ReplicaState::Isolated,
    ];

    /// The name in JSON, metrics and the peer protocol.
    pub fn as_str(self) -> &'static str {
        match self {
            ReplicaState::Starting => "starting",
            ReplicaState::Current => "current",
            ReplicaState::Lagging => "lagging",
            ReplicaState::Isolated => "isolated",
        }
    }

    /// The state with this name; `None` for a name of a later version.
    pub fn parse(name: &str) -> Option<ReplicaState> {
        ReplicaState::ALL.into_iter().find(|state| state.as_str() == name)
    }
}
