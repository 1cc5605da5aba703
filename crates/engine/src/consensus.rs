//! Runs the raft core. One task owns the core (`node`); one thread each owns the state machine (`applier`) and the
//! log (in `storage`); another thread reads old entries from the disk (`loader`).
//!
//! A leader batches writes into replication rounds (`batching`). A write that arrives when no others are in flight is
//! proposed immediately.
//!
//! To this module a command is opaque bytes with an operation ID. Only `state` interprets commands.

mod applier;
mod batching;
mod disk_reader;
mod event_loop;
mod handle;
mod pending;
mod queues;
#[cfg(any(debug_assertions, feature = "simulation"))]
pub mod simulation;
mod status;
#[cfg(test)]
mod tests;
mod ticks;
mod transport;

pub use event_loop::{Node, NodeParams};
pub use handle::{Handle, ProposeError, ReadError, WriteClient};
pub use queues::{Inbox, QueueLengths};
pub use status::{Counts, NodeStatus};
pub use transport::Transport;
