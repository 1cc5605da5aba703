//! The web console: its files, its session, and its routes under `/v3/console/rnacos`, which the Nacos API does not
//! have.

mod backup;
mod bundle;
mod cluster;
mod dependencies;
mod dns;
mod environments;
mod files;
mod find;
mod imports;
mod keys;
mod limits;
mod maintenance;
mod namespaces;
#[cfg(feature = "openapi")]
pub(super) mod openapi;
mod preview;
mod registry_sync;
mod service_outages;
mod service_stats;
mod session;
mod webhooks;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROWS: &[&[Route]] = &[
    backup::ROWS,
    cluster::ROWS,
    dns::ROWS,
    files::ROWS,
    find::ROWS,
    registry_sync::ROWS,
    preview::ROWS,
    imports::ROWS,
    limits::ROWS,
    service_outages::ROWS,
    maintenance::ROWS,
    namespaces::ROWS,
    dependencies::ROWS,
    service_stats::ROWS,
    session::ROWS,
    environments::ROWS,
    webhooks::ROWS,
];
