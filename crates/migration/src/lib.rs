//! Migrates data between registries: the sources, their items, and the import report.

pub mod account_batches;
pub mod administrators;
pub mod archive;
pub mod batcher;
pub mod database;
pub mod difference;
pub mod directory;
pub mod inventory;
pub mod item;
pub mod last_synced;
pub mod links;
pub mod live_server;
pub mod mcp_namesakes;
#[cfg(feature = "mysql")]
pub mod mysql;
mod name_rules;
pub mod notice;
pub mod r_nacos;
pub mod remote_writes;
pub mod report;
pub mod skipped_data;
pub mod source;
pub mod sql_dump;
pub mod sync;

#[cfg(test)]
use watchdog as _;
