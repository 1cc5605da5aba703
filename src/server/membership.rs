//! Cluster membership: bootstrap, peer connections, address changes, removal and repair of a node.

pub(super) mod address_change;
pub(super) mod boot_numbers;
pub(super) mod bootstrap;
pub(super) mod cluster_mismatch;
pub(super) mod feature_level;
pub(super) mod formation;
pub(super) mod peer_connections;
pub(super) mod peers;
mod precedence;
pub(super) mod removal_detection;
pub(super) mod repair;
