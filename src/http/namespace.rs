//! HTTP routes for managing namespaces.

mod counts;
mod v1;
mod v2;
mod v3;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROWS: &[&[Route]] = &[v1::ROWS, v2::ROWS, v3::ROWS, counts::ROWS];
