//! Background tasks for the cluster and its log, which run as long as the Raft core. Tasks that write do so only on the
//! leader.

use std::sync::Arc;

use tokio::sync::watch;

use super::log_compaction;
use crate::server::membership::peer_connections::PeerConnections;
use crate::server::membership::removal_detection::{self, Removal};
use crate::server::membership::{address_change, feature_level};
use domain::state::Reader;
use engine::consensus::Handle;
use engine::shutdown::Shutdown;
use settings::Settings;

/// Starts the cluster's background tasks, which stop on the shutdown signal `node`. Returns a receiver that
/// reports if this node is removed from the cluster.
pub(crate) fn start(
    settings: &Settings,
    connections: &PeerConnections,
    handle: &Handle,
    reader: &Arc<Reader>,
    node: &Shutdown,
) -> watch::Receiver<Option<Removal>> {
    let (removal, removed) = watch::channel(None);
    node.spawn_until_shutdown(connections.persist_boot_numbers());
    node.spawn_until_shutdown(removal_detection::watch_for_removal(
        handle.clone(),
        connections.transport.clone(),
        removal,
    ));
    node.spawn_until_shutdown(address_change::announce_address(
        handle.clone(),
        connections.transport.clone(),
        settings.cluster.node_address.clone(),
    ));
    node.spawn_until_shutdown(log_compaction::compact_periodically(handle.clone()));
    node.spawn_until_shutdown(feature_level::raise_feature_level(
        handle.clone(),
        Arc::clone(reader),
        Arc::clone(&connections.peers),
        connections.credentials.identity.feature_level,
    ));
    node.spawn_until_shutdown(feature_level::explain_wait_for_majority(
        handle.clone(),
        Arc::clone(reader),
    ));
    removed
}
