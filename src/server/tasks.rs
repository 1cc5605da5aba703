//! Background tasks that run until the node stops.

pub(super) mod backups;
pub(super) mod clock_watch;
pub(super) mod cluster_tasks;
pub(super) mod health_checks;
pub(super) mod local_commands;
pub(super) mod lock_expiry;
pub(super) mod log_compaction;
pub(super) mod naming_cleanup;
pub(super) mod offline_expiry;
pub(super) mod quarantine;
pub(super) mod retention;
