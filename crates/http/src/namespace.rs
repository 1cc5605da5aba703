//! HTTP routes for managing namespaces.

mod counts;
mod v1;
mod v2;
mod v3;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    v1::ROUTE_TABLE,
    v2::ROUTE_TABLE,
    v3::ROUTE_TABLE,
    counts::ROUTE_TABLE,
];
