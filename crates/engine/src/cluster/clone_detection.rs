//! Detects processes that run on a copy of a node's data directory.
//!
//! Two processes can claim to be the same node if its data directory was copied (a cloned machine, a test with a copy
//! of the directory), or replaced by an older copy (a backup, a machine snapshot). Both violate the assumptions of raft
//! and can lose committed data. Each start increments the boot number, a restart counter stored in the directory, and
//! each process chooses a random number. With these, a called node distinguishes:
//!
//! | caller | previously known process | result |
//! |---|---|---|
//! | same process | | accepted |
//! | different process | still responds on a connection | a second process with a copy: rejected |
//! | higher boot number | is gone | the node has restarted: accepted |
//! | any other boot number | is gone | the node runs on an older copy of its directory: rejected until it marks itself as suspect |

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use raft::{Boot, Incarnation, NodeId};
use tokio::sync::watch;
use tokio::time::Instant;

use super::identity::{Identity, PeerIdentity};
use super::limits::BOOT_RECORDS_MAX;
use super::rejection::HandshakeRejection;
use super::server::InboundConnection;
use crate::clock;

/// Timeout for the ping that checks whether a node's previous process is still running. It must be shorter than the
/// handshake timeout of the connecting node.
pub(super) const LIVENESS_PING_TIMEOUT: Duration = Duration::from_millis(500);

/// Identifies one start of a node by its boot number (restart counter) and a random per-process nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BootRecord {
    /// ID of the node.
    pub node: NodeId,
    /// Incarnation of the node.
    pub incarnation: Incarnation,
    /// Boot number: a counter that is incremented on each start of the node.
    pub boot: Boot,
    /// Random nonce chosen by the process at startup; 0 for server versions that do not send it.
    pub process: u64,
}

impl BootRecord {
    fn from_identity(identity: &Identity) -> BootRecord {
        BootRecord {
            node: identity.node_id,
            incarnation: identity.incarnation,
            boot: identity.boot,
            process: identity.process,
        }
    }
}

/// The latest accepted boot record (restart counter and per-process nonce) of each member. Clones share the list.
#[derive(Clone, Debug)]
pub struct KnownBoots(Arc<BootRecordTable>);

#[derive(Debug)]
struct BootRecordTable {
    known: Mutex<BTreeMap<(NodeId, Incarnation), KnownBoot>>,
    changes: watch::Sender<u64>,
}

struct KnownBoot {
    record: BootRecord,
    /// When the peer process last connected to this node.
    last_seen: Instant,
    /// The peer process's advertised address, and its connections to this node. Both are empty if the entry was loaded
    /// from an earlier run of this node.
    address: String,
    connections: Vec<Weak<InboundConnection>>,
}

impl std::fmt::Debug for KnownBoot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.record)
    }
}

impl KnownBoots {
    /// Creates the list from the members' boot records that this node saved before it restarted.
    pub fn new(known: Vec<BootRecord>) -> KnownBoots {
        let known = known.into_iter().take(BOOT_RECORDS_MAX).map(|record| {
            let known = KnownBoot {
                record,
                last_seen: clock::now(),
                address: String::new(),
                connections: Vec::new(),
            };
            ((record.node, record.incarnation), known)
        });
        KnownBoots(Arc::new(BootRecordTable {
            known: Mutex::new(known.collect()),
            changes: watch::channel(0).0,
        }))
    }

    /// The latest known boot record of each node, ordered by node ID.
    pub fn list(&self) -> Vec<BootRecord> {
        self.0.known.lock().values().map(|known| known.record).collect()
    }

    /// Restart counter and per-process nonce of a member's latest known start.
    pub(super) fn newest_boot(&self, node: NodeId, incarnation: Incarnation) -> Option<(Boot, u64)> {
        let known = self.0.known.lock();
        let start = known.get(&(node, incarnation))?.record;
        Some((start.boot, start.process))
    }

    /// Subscribes to changes of [`KnownBoots::list`].
    pub fn subscribe_to_changes(&self) -> watch::Receiver<u64> {
        self.0.changes.subscribe()
    }

    /// Decides whether to accept a member that has authenticated on an incoming connection; see the table in
    /// the module documentation.
    pub(super) async fn check_caller(
        &self,
        visit: &Arc<InboundConnection>,
        caller: &Identity,
    ) -> Result<(), HandshakeRejection> {
        let start = BootRecord::from_identity(caller);
        let Some(other) = self.conflicting_process(start) else {
            self.record(visit, caller);
            return Ok(());
        };
        for visit in other.connections.iter().rev().filter_map(Weak::upgrade) {
            match visit.responds_to_ping().await {
                Some(true) => {
                    return Err(HandshakeRejection::DuplicateProcess {
                        node: start.node,
                        boot: other.record.boot,
                        address: other.address,
                        remote: visit.remote().ip().to_string(),
                    });
                }
                // The ping timed out. A partitioned process leaves all its connections open, so pings on the others
                // would time out too.
                Some(false) => break,
                None => {}
            }
        }
        if start.boot <= other.record.boot {
            return Err(HandshakeRejection::StaleDataDirectory {
                node: start.node,
                boot: start.boot,
                seen: other.record.boot,
            });
        }
        self.record(visit, caller);
        Ok(())
    }

    /// Returns the stored boot record of the connecting node if it has the same incarnation but belongs to a different
    /// process.
    fn conflicting_process(&self, start: BootRecord) -> Option<KnownBoot> {
        let known = self.0.known.lock();
        let known = known.get(&(start.node, start.incarnation))?;
        (known.record != start).then(|| KnownBoot {
            record: known.record,
            last_seen: known.last_seen,
            address: known.address.clone(),
            connections: known.connections.clone(),
        })
    }

    fn record(&self, visit: &Arc<InboundConnection>, caller: &Identity) {
        let record = BootRecord::from_identity(caller);
        let key = (record.node, record.incarnation);
        let mut all = self.0.known.lock();
        if all.len() >= BOOT_RECORDS_MAX && !all.contains_key(&key) {
            let oldest = all
                .iter()
                .min_by_key(|(_, known)| known.last_seen)
                .map(|(key, _)| *key);
            oldest.and_then(|oldest| all.remove(&oldest));
        }
        let before = all.remove(&key);
        let is_new = before.as_ref().is_none_or(|before| before.record != record);
        let mut connections = Vec::new();
        for earlier in before.into_iter().flat_map(|before| before.connections) {
            let Some(open) = earlier.upgrade() else { continue };
            if is_new {
                // This connection belongs to the previous process, which has exited or did not respond in time. Its
                // messages must not be accepted alongside those of the new process.
                open.close();
            } else {
                connections.push(earlier);
            }
        }
        connections.push(Arc::downgrade(visit));
        let known = KnownBoot {
            record,
            last_seen: clock::now(),
            address: caller.address.clone(),
            connections,
        };
        all.insert(key, known);
        drop(all);
        if is_new {
            self.0.changes.send_modify(|changes| *changes += 1);
        }
    }
}

/// Returns the operator warning for a peer that was rejected for running on a copy of a data directory; `None` for
/// other rejections.
pub fn boot_conflict_warning(caller: &PeerIdentity, rejected: &HandshakeRejection) -> Option<String> {
    let node = caller.identity.node_id;
    let boot = caller.identity.boot;
    let from = caller.remote.ip();
    match rejected {
        HandshakeRejection::DuplicateProcess {
            boot: kept,
            address,
            remote,
            ..
        } => Some(format!(
            "two processes are running as node {node} on copies of the same data directory: accepted the one at \
             {address} (start count {kept}, connected from {remote}), rejected the one at {} (start count {boot}, \
             connecting from {from}). Stop the duplicate, usually the one started last, and delete its data \
             directory. Do not remove node {node}",
            caller.identity.address
        )),
        HandshakeRejection::StaleDataDirectory { seen, .. } => Some(format!(
            "node {node} (connecting from {from}) was started on an outdated copy of its data directory: it reports \
             start count {boot}, but previously reported {seen}. It restarts automatically and receives its data from \
             the other nodes. If its status is not `ok` within a minute, check its log"
        )),
        _ => None,
    }
}
