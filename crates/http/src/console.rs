//! The web console: its files, its session, and its routes under `/v3/console/rnacos`, which the Nacos API does not
//! have.

pub(super) mod backup;
pub(super) mod cluster;
pub(super) mod dependencies;
pub(super) mod dns;
pub(super) mod environments;
pub(super) mod imports;
pub(super) mod inherited_services;
pub(super) mod limits;
pub(super) mod namespaces;
pub(super) mod offline_instances;
pub(super) mod preview;
pub(super) mod registry_sync;
pub(super) mod search;
pub(super) mod service_outages;
pub(super) mod service_stats;
pub(super) mod session;
pub(super) mod static_files;
pub(super) mod webhooks;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[static_files::ROUTE_TABLE, preview::ROUTE_TABLE];
