//! Nodes, their health, and administrative operations on them.

mod client_rebalancing;
mod health;
mod maintenance;
pub(super) mod monitoring;
mod nodes;
mod server_list;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    health::ROUTE_TABLE,
    client_rebalancing::ROUTE_TABLE,
    nodes::ROUTE_TABLE,
    monitoring::ROUTE_TABLE,
    server_list::ROUTE_TABLE,
    maintenance::ROUTE_TABLE,
];
