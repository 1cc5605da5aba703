//! Handles the requests of operators: to preview, start and finish a sync, and to resolve undecided items.

mod accounts;
mod config_listeners;
pub(super) mod final_comparison;
pub mod finish;
mod first_round;
pub(super) mod last_synced;
pub mod preview;
mod remaining_clients;
pub mod start;
pub mod undecided;
mod unsynced_items;
