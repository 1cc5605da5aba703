//! Configs: reading, writing, listening, history, export and import.
//!
//! A handler that all API versions share is defined next to its routes. `v1`, `v2` and `v3` contain the
//! version-specific handlers.

mod atomic_changes;
mod attributes;
mod capacity;
mod client_metrics;
mod gray;
mod history;
mod history_v3;
mod import_export;
mod listener;
mod metadata;
#[cfg(feature = "openapi")]
pub(super) mod openapi;
mod proposals;
mod publishing;
mod reading;
mod releases;
mod removal;
mod selection;
mod syntax;
mod v1;
mod v2;
mod v3;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROWS: &[&[Route]] = &[
    capacity::ROWS,
    client_metrics::ROWS,
    gray::ROWS,
    history::ROWS,
    history_v3::ROWS,
    listener::ROWS,
    metadata::ROWS,
    proposals::ROWS,
    releases::ROWS,
    removal::ROWS,
    syntax::ROWS,
    atomic_changes::ROWS,
    import_export::ROWS,
    v1::ROWS,
    v2::ROWS,
    v3::ROWS,
];
