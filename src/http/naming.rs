//! Services, instances and their clients, and service discovery for Prometheus (nacos-protocol.md, "Services over HTTP").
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
pub(super) static ROWS: &[&[Route]] = &[
    batch::ROWS,
    heartbeat::ROWS,
    catalog::ROWS,
    clients_v2::ROWS,
    clients_v3::ROWS,
    cluster::ROWS,
    health::ROWS,
    instance::ROWS,
    operator::ROWS,
    prometheus::ROWS,
    service::ROWS,
    v2::ROWS,
    v3::ROWS,
];
