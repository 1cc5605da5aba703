//! The tasks that the leader runs during a sync, and the state that they share.

pub(super) mod consistency_check;
pub(super) mod full_listing;
pub mod leader;
pub(super) mod marker_counter;
pub mod pending_changes;
pub(super) mod periodic_sync;
pub(super) mod progress;
pub(super) mod sync_loop;
pub(super) mod sync_ownership;
pub(super) mod sync_state;
pub(super) mod watch;
pub(super) mod worker;
