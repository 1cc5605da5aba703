//! Mirrors the ephemeral instances of each registry in the other.

pub(super) mod heartbeats;
pub(super) mod instance_counts;
pub(super) mod instances;
mod orphans;
mod plan_execution;
pub(super) mod services;
mod timeouts;
