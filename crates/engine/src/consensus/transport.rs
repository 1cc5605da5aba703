//! The network interface used by the raft event loop.

use raft::{Configuration, Message, NodeId};
use tokio::time::Instant;

/// Sends messages to the other members. No method blocks: a message that cannot be sent is dropped, and raft resends
/// it.
pub trait Transport: Send + Sync + 'static {
    /// Sends a message without waiting. Messages to one member keep their order within one connection.
    fn send(&self, to: NodeId, message: Message);

    /// Replaces the members, and their addresses, to which messages are sent.
    fn set_members(&self, configuration: &Configuration);

    /// The latest time at which messages to this member were being delayed, as by a network outage.
    fn last_stall(&self, _member: NodeId) -> Option<Instant> {
        None
    }
}
