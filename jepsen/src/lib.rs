//! Black-box tests: they start real servers, cause faults, and check whether the servers kept their promises.
//!
//! The harness uses only the binary of the server, its environment variables, the HTTP v1 API and `rnacos cluster`.
//! Every scenario ends with a [`verdict::Report`]: *passed*, *violated*, or *void*. A run is void if a requested
//! fault did not happen, or if too few requests succeeded. Void counts as failed, since such a run proves nothing.
//!
//! Building blocks: [`node`] (one server process), [`cluster`] (several), [`api`] (a client that reports whether a
//! request was carried out, was not, or may have been), [`ledger`] (acknowledged writes and the check that they
//! exist), [`load`] (CPU load besides the servers), [`disk`] (a disk whose power can be cut), [`strace`] (the system
//! calls of a server), [`image`] (a data folder in memory). Each scenario is a module that uses them.

pub mod agreement;
pub mod announcement;
pub mod api;
pub mod chaos;
pub mod cluster;
pub mod degraded;
pub mod disk;
pub mod disk_probe;
pub mod errors;
pub mod first_starts;
pub mod folder;
pub mod given_time;
pub mod hostile;
pub mod image;
pub mod kill_all;
pub mod leader_kill;
pub mod ledger;
pub mod load;
pub mod logins;
pub mod naming;
pub mod node;
pub mod old_crash;
pub mod old_folders;
pub mod pause_leader;
pub mod power_cut;
pub mod put_back;
pub mod quiet_year;
pub mod scale;
pub mod sdk;
pub mod seeded;
pub mod small_volume;
pub mod strace;
pub mod subscribers;
pub mod syncs;
pub mod upgrade;
pub mod verdict;

#[cfg(test)]
use watchdog as _;
