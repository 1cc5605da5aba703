//! Seeded simulators for the features that write on a user's behalf. They run the real commands, routes, services and
//! state in virtual time. docs/internals/testing.md describes how to select seeds.

// Optimized builds contain the hooks of the simulators only with this feature.
#![cfg(any(debug_assertions, feature = "simulation"))]

mod harness;
mod inheritance;
mod migration;
mod promotion;
mod releases;
mod safeguards;

use watchdog as _;
