//! Rules of the project, and documents that must agree with the code.

mod chart;
mod docs;
mod openapi;
mod tidy;

use watchdog as _;
