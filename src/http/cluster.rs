//! Nodes, their health, and administrative operations on them.

mod health;
mod loader;
mod maintenance;
pub(super) mod monitoring;
mod nodes;
mod server_list;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROWS: &[&[Route]] = &[
    health::ROWS,
    loader::ROWS,
    nodes::ROWS,
    monitoring::ROWS,
    server_list::ROWS,
    maintenance::ROWS,
];
