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
pub(super) mod history_trim;
mod history_v3;
pub(crate) mod import_export;
pub(super) mod inheritance;
pub(crate) mod listener;
mod metadata;
pub(super) mod promotion;
pub(super) mod proposals;
mod publishing;
pub(super) mod pushes;
mod reading;
pub(super) mod releases;
mod removal;
pub(super) mod secrets;
mod selection;
pub(super) mod syntax;
mod v1;
mod v2;
mod v3;

use super::openapi::NacosResponse;
use super::pagination::PageJson;
use super::routes::{Route, Verb};

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    capacity::ROUTE_TABLE,
    client_metrics::ROUTE_TABLE,
    gray::ROUTE_TABLE,
    history::ROUTE_TABLE,
    history_v3::ROUTE_TABLE,
    listener::ROUTE_TABLE,
    metadata::ROUTE_TABLE,
    removal::ROUTE_TABLE,
    import_export::ROUTE_TABLE,
    v1::ROUTE_TABLE,
    v2::ROUTE_TABLE,
    v3::ROUTE_TABLE,
];

/// Response types of the routes that Nacos also has.
#[rustfmt::skip]
pub(super) static NACOS_RESPONSES: &[NacosResponse] = &[
    NacosResponse::v3::<Option<v3::ConfigDetailJson<'_>>>(Verb::Get, "/v3/console/cs/config"),
    NacosResponse::v3::<gray::GrayVersionsJson<'_>>(Verb::Get, "/v3/console/cs/config/gray"),
    NacosResponse::v3::<history_v3::HistoryDetailJson<'_>>(Verb::Get, "/v3/console/cs/history"),
    NacosResponse::v3::<PageJson<Vec<history_v3::HistoryRowJson>>>(Verb::Get, "/v3/console/cs/history/list"),
    NacosResponse::v3::<import_export::TransferResultJson<'_>>(Verb::Post, "/v3/console/cs/config/import"),
    NacosResponse::v3::<import_export::TransferResultJson<'_>>(Verb::Post, "/v3/console/cs/config/clone"),
    NacosResponse::v3::<listener::ListenerStatusJson>(Verb::Get, "/v3/console/cs/config/listener/ip"),
    NacosResponse::v3::<listener::ListenerStatusJson>(Verb::Get, "/v3/admin/cs/listener"),
];
