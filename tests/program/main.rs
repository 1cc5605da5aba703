//! Tests of the `rnacos` binary as operators use it: the server process, its commands, upgrades and data directories.

mod archived_data;
mod authentication_required;
mod bootstrap;
mod commands;
mod config_secrets;
mod connections;
mod contract;
mod credential_leaks;
mod dev;
mod exposure;
mod imported_administrators;
mod isolated_heartbeats;
mod kinds;
mod log_output;
mod logins;
mod lost_disks;
mod mcp_atomicity;
mod memory_limit;
mod pauses;
mod pipeline;
mod proposals;
mod raw_grpc;
mod released;
mod releases;
mod repairs;
mod split_clusters;
mod upgrades;
mod webhook_links;

use watchdog as _;
