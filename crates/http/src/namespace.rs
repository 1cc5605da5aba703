//! HTTP routes for managing namespaces.

pub(super) mod counts;
pub(super) mod links;
mod v1;
mod v2;
mod v3;

use super::openapi::NacosResponse;
use super::routes::{Route, Verb};

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[v1::ROUTE_TABLE, v2::ROUTE_TABLE, v3::ROUTE_TABLE];

/// Response types of the routes that Nacos also has.
#[rustfmt::skip]
pub(super) static NACOS_RESPONSES: &[NacosResponse] = &[
    NacosResponse::v3::<Vec<v1::NamespaceJson>>(Verb::Get, "/v3/console/core/namespace/list"),
];
