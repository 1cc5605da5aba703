//! The web console: its files, its session, and its routes under `/v3/console/rnacos`, which the Nacos API does not
//! have.

mod backup;
mod cluster;
mod dependencies;
mod dns;
mod environments;
mod imports;
mod inherited_services;
mod limits;
mod namespaces;
mod offline_instances;
pub(super) mod openapi;
mod preview;
mod registry_sync;
mod search;
mod service_outages;
mod service_stats;
mod session;
pub(super) mod static_files;
mod webhooks;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    backup::ROUTE_TABLE,
    cluster::ROUTE_TABLE,
    dns::ROUTE_TABLE,
    static_files::ROUTE_TABLE,
    search::ROUTE_TABLE,
    registry_sync::ROUTE_TABLE,
    preview::ROUTE_TABLE,
    imports::ROUTE_TABLE,
    limits::ROUTE_TABLE,
    service_outages::ROUTE_TABLE,
    offline_instances::ROUTE_TABLE,
    namespaces::ROUTE_TABLE,
    dependencies::ROUTE_TABLE,
    service_stats::ROUTE_TABLE,
    inherited_services::ROUTE_TABLE,
    session::ROUTE_TABLE,
    environments::ROUTE_TABLE,
    webhooks::ROUTE_TABLE,
];
