//! Services, instances and their clients, and service discovery for Prometheus (nacos-protocol.md, "Services over
//! HTTP").
//!
//! A handler that all API versions share is defined next to its routes. `v2` and `v3` contain the version-specific
//! handlers.

pub(super) mod admission;
mod batch;
mod catalog;
mod clients_v2;
mod clients_v3;
mod cluster;
mod health;
pub(super) mod heartbeat;
mod instance;
mod json;
mod metadata;
mod operator;
mod params;
mod prometheus;
mod service;
mod v2;
mod v3;

use super::routes::Route;
pub(super) use json::{HealthJson, InstanceWithHealthJson};

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    batch::ROUTE_TABLE,
    heartbeat::ROUTE_TABLE,
    catalog::ROUTE_TABLE,
    clients_v2::ROUTE_TABLE,
    clients_v3::ROUTE_TABLE,
    cluster::ROUTE_TABLE,
    health::ROUTE_TABLE,
    instance::ROUTE_TABLE,
    operator::ROUTE_TABLE,
    prometheus::ROUTE_TABLE,
    service::ROUTE_TABLE,
    v2::ROUTE_TABLE,
    v3::ROUTE_TABLE,
];
