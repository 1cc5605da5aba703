//! Tests of the `rnacos` binary as operators use it: the server process, its commands, upgrades and data directories.

mod commands;
mod contract;
mod dev;
mod gathering;
mod kinds;
mod logins;
mod process;
mod proposals;
mod released;
mod releases;
mod repairs;
mod secrets;
mod upgrades;
mod whole_servers;

use watchdog as _;
