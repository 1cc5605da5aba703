//! Warnings about other nodes, which `rnacos cluster status` and the console show.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use raft::{Boot, NodeId};
use tokio::time::Instant;

use engine::clock;
use engine::cluster::HandshakeRejection;

/// How long a warning about another node is shown. A rejected node reconnects within a second, which renews the
/// warning.
const WARNING_TTL: Duration = Duration::from_secs(10);

/// Maximum number of warnings about other nodes. A cluster has at most 64 members.
const WARNINGS_MAX: usize = 64;

/// The active warnings about other nodes.
#[derive(Debug, Default)]
pub(crate) struct PeerWarnings {
    by_node: Mutex<BTreeMap<NodeId, Warning>>,
    /// Set while the settings name nodes of another cluster; see [`crate::server::membership::cluster_mismatch`].
    cluster_mismatch: Mutex<Option<String>>,
}

/// A warning about another node.
#[derive(Debug)]
struct Warning {
    message: String,
    /// Time at which the warning was last raised.
    seen: Instant,
    /// The warning is cleared once the node connects with a boot number (the count of process starts) higher than this
    /// value.
    until_after: Option<Boot>,
}

impl PeerWarnings {
    /// Sets or clears the warning that the settings name nodes of another cluster.
    pub(crate) fn set_cluster_mismatch(&self, sentence: Option<String>) {
        *self.cluster_mismatch.lock() = sentence;
    }

    /// Adds or renews a warning about a rejected node.
    pub(super) fn add(&self, node: NodeId, message: String, reason: &HandshakeRejection) {
        let mut warnings = self.by_node.lock();
        let now = clock::now();
        warnings.retain(|_, warning| now < warning.seen + WARNING_TTL);
        if warnings.len() < WARNINGS_MAX || warnings.contains_key(&node) {
            let until_after = match reason {
                HandshakeRejection::StaleDataDirectory { seen, .. } => Some(*seen),
                _ => None,
            };
            let warning = Warning {
                message,
                seen: now,
                until_after,
            };
            warnings.insert(node, warning);
        }
    }

    /// The messages of all current warnings.
    pub(super) fn active_messages(&self) -> Vec<String> {
        let mut warnings = self.by_node.lock();
        let now = clock::now();
        warnings.retain(|_, warning| now < warning.seen + WARNING_TTL);
        let misled = self.cluster_mismatch.lock();
        let of_nodes = warnings.values().map(|warning| &warning.message);
        of_nodes.chain(misled.iter()).cloned().collect()
    }

    /// Records that a node has connected with this boot number. If it ran on a stale copy of its data directory, it has
    /// now restarted, and the warning about its previous boot no longer applies.
    pub(super) fn record_boot(&self, node: NodeId, boot: Boot) {
        let mut warnings = self.by_node.lock();
        let rejected = warnings.get(&node).and_then(|warning| warning.until_after);
        if rejected.is_some_and(|seen| boot > seen) {
            warnings.remove(&node);
        }
    }
}
