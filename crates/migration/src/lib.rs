//! Migrates data between registries: the sources, their items, and the import report.

pub mod archive;
pub mod base;
pub mod intake;
pub mod item;
pub mod left_behind;
#[cfg(feature = "mysql")]
pub mod mysql;
pub mod notice;
pub mod r_nacos;
pub mod report;
pub mod running;
pub mod source;
pub mod writing;

#[cfg(test)]
use watchdog as _;
