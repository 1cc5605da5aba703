//! Checks the project's coding conventions, and that the documentation matches the code.

mod chart;
mod docs;
mod images;
mod openapi;
mod promises;
mod tidy;

use watchdog as _;
