//! The steps that start a node: data directory, ports, certificates, and the wiring of its services.

pub(super) mod access;
pub(super) mod capacity;
pub(super) mod certificates;
pub(super) mod data_dir;
pub(super) mod discovery;
pub(super) mod exposure;
pub(super) mod external_auth;
pub(super) mod initial_data;
pub(super) mod initialization;
pub(super) mod lost_data;
mod newer_database;
pub(super) mod observers;
pub(super) mod ports;
pub(super) mod stored_state;
pub(super) mod systemd_notify;
mod token_secrets;
pub(super) mod tuning;
mod welcome;
pub(super) mod wiring;
