//! The web console: its files, its session, and its routes under `/v3/console/rnacos`, which the Nacos API does not
//! have.

mod backup;
mod bundle;
mod cluster;
mod dns;
mod files;
mod find;
mod follow;
mod imports;
mod limits;
mod lost;
mod maintenance;
mod namespaces;
mod neighbours;
mod notes;
mod preview;
mod session;
mod stages;
mod webhooks;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROWS: &[&[Route]] = &[
    backup::ROWS,
    cluster::ROWS,
    dns::ROWS,
    files::ROWS,
    find::ROWS,
    follow::ROWS,
    preview::ROWS,
    imports::ROWS,
    limits::ROWS,
    lost::ROWS,
    maintenance::ROWS,
    namespaces::ROWS,
    neighbours::ROWS,
    notes::ROWS,
    session::ROWS,
    stages::ROWS,
    webhooks::ROWS,
];
