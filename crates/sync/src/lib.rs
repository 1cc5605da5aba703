//! Copies data between this cluster and other registries: once ([`imports`]), or continuously ([`follow`]).
//!
//! Both read and write through the use cases of `rnacos_service`, so the same rules apply as for a client.

pub mod follow;
pub mod imports;
mod migration_services;

pub use self::migration_services::{MigrationServices, WithMigration};

#[cfg(test)]
use watchdog as _;
