//! The infrastructure that all use cases share: the caller, the log, and the state of this node.

pub(super) mod bugs;
pub mod caller;
pub(super) mod documents;
pub mod failure_log;
pub(crate) mod read_index;
pub mod log;
pub mod node;
pub(super) mod outcome;
pub mod readiness;
pub mod release_options;
pub(super) mod dependencies;
pub mod wall_clock;
