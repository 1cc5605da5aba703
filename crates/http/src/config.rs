//! Configs: reading, writing, listening, history, export and import.
//!
//! A handler that all API versions share is defined next to its routes. `v1`, `v2` and `v3` contain the
//! version-specific handlers.

mod attributes;
mod capacity;
mod change_json;
mod client_metrics;
mod gray;
mod history;
mod history_v3;
mod import_export;
pub(crate) mod listener;
mod metadata;
pub(super) mod openapi;
mod proposals;
mod publishing;
mod reading;
mod releases;
mod removal;
mod secrets;
mod selection;
mod syntax;
mod v1;
mod v2;
mod v3;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    capacity::ROUTE_TABLE,
    client_metrics::ROUTE_TABLE,
    gray::ROUTE_TABLE,
    history::ROUTE_TABLE,
    history_v3::ROUTE_TABLE,
    listener::ROUTE_TABLE,
    metadata::ROUTE_TABLE,
    proposals::ROUTE_TABLE,
    releases::ROUTE_TABLE,
    removal::ROUTE_TABLE,
    secrets::ROUTE_TABLE,
    syntax::ROUTE_TABLE,
    import_export::ROUTE_TABLE,
    v1::ROUTE_TABLE,
    v2::ROUTE_TABLE,
    v3::ROUTE_TABLE,
];
