//! Replication of the service registry between nodes. Nacos calls its equivalent protocol Distro. Every node has the
//! instance records of all nodes, and no write waits for replication.
//!
//! - [`responsible_member()`] chooses the member that handles the HTTP writes of a service, because an HTTP client may
//!   send each request to another node. A write over gRPC is handled by the node that the client is connected to.
//! - [`Distro`] is the protocol as a state machine without clock or I/O. Its input is received messages and the time,
//!   its output is messages to send ([`Message`]).
//!
//! **One ordered stream per peer.** Each node numbers the changes of its own instance records and sends them in this
//! order. It tracks only the last number that each peer has acknowledged, and needs no queue per peer. At the start of
//! a stream, each side reports what it has received from the other ([`Message::Hello`]), and the other resumes from
//! there.
//!
//! **Verification.** Every few seconds each node sends digests of its own instance records and of its replicas of other
//! nodes' records: one digest for each group of services (*bucket*) of each node. The receiver fetches all records of a
//! bucket whose digest differs. If a node is unreachable, the others thereby get its newest records from whichever node
//! has them.
//!
//! **Grace period.** The instance records of a failed node are kept for [`GRACE_PERIOD_MS`] after any member last heard
//! from it. The members exchange the time of that last contact. Afterwards a node drops the records only if it is
//! connected to a majority of the members. Otherwise it may itself be partitioned, and would drop healthy instances.
//!
//! This module is independent of sockets, wire formats, and the rules of the registry (`crate::naming`).

mod membership;
mod message;
mod protocol;
mod responsible_node;

pub use membership::Membership;
pub use message::{IncompleteRegistryStatus, Message, OriginDigest};
pub use protocol::{
    CLOCK_START_MS, Distro, DistroStats, ExitEvidence, GRACE_PERIOD_MS, OutgoingMessage,
    REREGISTRATION_WAIT_MS,
};
pub use responsible_node::responsible_member;

#[cfg(test)]
mod tests;
