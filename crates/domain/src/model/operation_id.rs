//! IDs that let the state machine deduplicate retried commands.

use raft::{Boot, Incarnation, NodeId};

/// Identifies an operation for its proposer and for the state machine. Commands sent several times with the same ID are
/// applied once. The node ID, incarnation ID and boot counter together identify a deduplication *session*, which a node
/// opens through the Raft log at each start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct OperationId {
    /// ID of the node that proposed the operation.
    pub node: NodeId,
    /// Incarnation ID of the proposing node.
    pub incarnation: Incarnation,
    /// Boot counter of the node within the incarnation. The storage layer persists this counter.
    pub boot: Boot,
    /// Sequence number of the command within the session, starting at 1; 0 identifies the session itself.
    pub counter: u64,
}

impl OperationId {
    /// Returns whether both operations belong to the same deduplication session.
    pub fn is_same_session(&self, other: &OperationId) -> bool {
        OperationId {
            counter: other.counter,
            ..*self
        } == *other
    }
}
