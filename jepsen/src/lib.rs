//! Our own fault injection harness, in the style of Jepsen. It starts real servers, injects faults, and checks that the
//! servers uphold their guarantees.
//!
//! The harness uses only the server binary, its environment variables, the HTTP v1 API and `rnacos cluster`. Every
//! scenario produces a [`verdict::Report`]: *passed*, *violated*, *void* (too few requests succeeded) or *incomplete* (a
//! check did not run). The last two do not pass, since such a run proves nothing.
//!
//! Building blocks: [`node`] (one server process), [`cluster`] (several), [`api`] (a client that classifies requests as
//! succeeded, failed or unknown), [`ledger`] (records and verifies acknowledged writes), [`cpu_load`] (background CPU
//! load), [`disk`] (simulated power failures), [`strace`] (the system calls of a server), [`data_dir_image`] (an
//! in-memory data directory). Each scenario is a module that uses them.

pub mod abandoned_writes;
pub mod api;
pub mod auth_rollout;
pub mod chaos;
pub mod churn;
pub mod cluster;
pub mod cpu_load;
pub mod data_dir;
pub mod data_dir_image;
pub mod degraded;
pub mod disk;
pub mod disk_probe;
pub mod errors;
pub mod first_starts;
pub mod fsync_trace;
pub mod hostile;
pub mod injected_bugs;
pub mod kill_all;
pub mod leader_kill;
pub mod ledger;
pub mod naming;
pub mod node;
pub mod old_version_crash;
pub mod pause_leader;
pub mod power_cut;
pub mod restored_data_dir;
pub mod scale;
pub mod scheduled_release;
pub mod sdk;
mod secrets;
mod session;
pub mod slow_disks;
pub mod small_volume;
pub mod stale_data_dirs;
pub mod state_consistency;
pub mod strace;
pub mod subscribers;
pub mod three_node_example;
pub mod upgrade;
pub mod verdict;
pub mod year_simulation;

#[cfg(test)]
use watchdog as _;
