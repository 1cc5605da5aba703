//! The infrastructure that all use cases share: the caller, the Raft log, and the state of this node.

pub mod blocking;
pub mod caller;
pub(super) mod dependencies;
pub(super) mod documents;
pub mod error_mapping;
pub mod failure_log;
pub(super) mod injected_bugs;
pub mod node;
pub(crate) mod own_programs;
pub(crate) mod read_index;
pub mod readiness;
pub mod release_options;
pub mod replicated_log;
pub mod retry;
pub mod wall_clock;
