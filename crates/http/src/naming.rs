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

use super::openapi::NacosResponse;
use super::pagination::PageJson;
use super::routes::{Route, Verb};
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

/// Response types of the routes that Nacos also has.
#[rustfmt::skip]
pub(super) static NACOS_RESPONSES: &[NacosResponse] = &[
    NacosResponse::v3::<PageJson<Vec<v3::ListedInstanceJson<'_>>>>(Verb::Get, "/v3/console/ns/instance/list"),
    NacosResponse::v3::<v3::ServiceDetailJson<'_>>(Verb::Get, "/v3/console/ns/service"),
    NacosResponse::v3::<PageJson<Vec<v3::SubscriberJson>>>(Verb::Get, "/v3/console/ns/service/subscribers"),
    NacosResponse::v3::<batch::UpdatedMetadataJson>(Verb::Put, "/v3/admin/ns/instance/metadata/batch"),
    NacosResponse::v3::<batch::UpdatedMetadataJson>(Verb::Delete, "/v3/admin/ns/instance/metadata/batch"),
    NacosResponse::v3::<Vec<clients_v3::ClientServiceJson>>(Verb::Get, "/v3/admin/ns/client/publish/list"),
    NacosResponse::v3::<Vec<clients_v3::ClientServiceJson>>(Verb::Get, "/v3/admin/ns/client/subscribe/list"),
];
