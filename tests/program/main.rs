//! Tests of the `rnacos` binary as operators use it: the server process, its commands, upgrades and data directories.

mod archived_data;
mod bootstrap;
mod closed_server;
mod commands;
mod config_secrets;
mod contract;
mod dev;
mod kinds;
mod logins;
mod lost_disks;
mod mcp_atomicity;
mod pauses;
mod process;
mod proposals;
mod released;
mod releases;
mod repairs;
mod secrets;
mod split_clusters;
mod upgrades;
mod webhook_links;

use watchdog as _;
