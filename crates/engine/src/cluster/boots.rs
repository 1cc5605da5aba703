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
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use raft::{Boot, Incarnation, NodeId};
use tokio::sync::watch;
use tokio::time::Instant;

use super::identity::{Identity, PeerIdentity};
use super::limits::KNOWN_BOOTS_MAX;
use super::rejection::HandshakeRejection;
use super::server::InboundConnection;
use crate::clock;

/// Timeout for the previously known process of a node to respond to a ping. It must be shorter than the
/// caller's handshake timeout.
pub(super) const LIVENESS_PING_TIMEOUT: Duration = Duration::from_millis(500);

/// Identifies one start of a node: its boot number and its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BootRecord {
    /// ID of the node.
    pub node: NodeId,
    /// Incarnation of the node.
    pub incarnation: Incarnation,
    /// Boot number: a counter that is incremented on each start of the node.
    pub boot: Boot,
    /// Random number of the process; 0 for versions that do not send it.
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

/// The newest accepted boot of each member. Clones share the list.
#[derive(Clone, Debug)]
pub struct KnownBoots(Arc<BootList>);

#[derive(Debug)]
struct BootList {
    known: Mutex<BTreeMap<(NodeId, Incarnation), KnownBoot>>,
    changes: watch::Sender<u64>,
}

struct KnownBoot {
    start: BootRecord,
    /// Time of the process's most recent connection.
    seen: Instant,
    /// The process's advertised address, and its connections to this node. Both are empty if the entry was loaded from
    /// an earlier run of this node.
    address: String,
    visits: Vec<Weak<InboundConnection>>,
}

impl std::fmt::Debug for KnownBoot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.start)
    }
}

impl KnownBoots {
    /// Creates the list from the boots that an earlier process of this node has stored.
    pub fn new(known: Vec<BootRecord>) -> KnownBoots {
        let known = known.into_iter().take(KNOWN_BOOTS_MAX).map(|start| {
            let known = KnownBoot {
                start,
                seen: clock::now(),
                address: String::new(),
                visits: Vec::new(),
            };
            ((start.node, start.incarnation), known)
        });
        KnownBoots(Arc::new(BootList {
            known: Mutex::new(known.collect()),
            changes: watch::channel(0).0,
        }))
    }

    /// All known boots, ordered by node.
    pub fn list(&self) -> Vec<BootRecord> {
        self.lock().values().map(|known| known.start).collect()
    }

    /// Boot number and process number of a member's newest boot.
    pub(super) fn newest_boot(&self, node: NodeId, incarnation: Incarnation) -> Option<(Boot, u64)> {
        let known = self.lock();
        let start = known.get(&(node, incarnation))?.start;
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
        for visit in other.visits.iter().rev().filter_map(Weak::upgrade) {
            match visit.responds_to_ping().await {
                Some(true) => {
                    return Err(HandshakeRejection::Twice {
                        node: start.node,
                        boot: other.start.boot,
                        address: other.address,
                        remote: visit.remote().ip().to_string(),
                    });
                }
                // A partitioned process leaves all its connections open, so the other connections would not respond
                // either.
                Some(false) => break,
                None => {}
            }
        }
        if start.boot <= other.start.boot {
            return Err(HandshakeRejection::OldCopy {
                node: start.node,
                boot: start.boot,
                seen: other.start.boot,
            });
        }
        self.record(visit, caller);
        Ok(())
    }

    /// The recorded boot of the caller's node and incarnation, if it belongs to a different process.
    fn conflicting_process(&self, start: BootRecord) -> Option<KnownBoot> {
        let known = self.lock();
        let known = known.get(&(start.node, start.incarnation))?;
        (known.start != start).then(|| KnownBoot {
            start: known.start,
            seen: known.seen,
            address: known.address.clone(),
            visits: known.visits.clone(),
        })
    }

    fn record(&self, visit: &Arc<InboundConnection>, caller: &Identity) {
        let start = BootRecord::from_identity(caller);
        let key = (start.node, start.incarnation);
        let mut all = self.lock();
        if all.len() >= KNOWN_BOOTS_MAX && !all.contains_key(&key) {
            let oldest = all
                .iter()
                .min_by_key(|(_, known)| known.seen)
                .map(|(key, _)| *key);
            oldest.and_then(|oldest| all.remove(&oldest));
        }
        let before = all.remove(&key);
        let is_new = before.as_ref().is_none_or(|before| before.start != start);
        let mut visits = Vec::new();
        for earlier in before.into_iter().flat_map(|before| before.visits) {
            let Some(open) = earlier.upgrade() else { continue };
            if is_new {
                // This connection belongs to the previous process, which has exited or did not respond in time. Its
                // messages must not be accepted alongside those of the new process.
                open.close();
            } else {
                visits.push(earlier);
            }
        }
        visits.push(Arc::downgrade(visit));
        let known = KnownBoot {
            start,
            seen: clock::now(),
            address: caller.address.clone(),
            visits,
        };
        all.insert(key, known);
        drop(all);
        if is_new {
            self.0.changes.send_modify(|changes| *changes += 1);
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<(NodeId, Incarnation), KnownBoot>> {
        self.0
            .known
            .lock()
            .unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

/// The operator warning about a rejected caller. `None` unless the caller was rejected because of a boot conflict.
pub fn boot_conflict_warning(caller: &PeerIdentity, refused: &HandshakeRejection) -> Option<String> {
    let (node, boot, from) = (caller.identity.node_id, caller.identity.boot, caller.remote.ip());
    match refused {
        HandshakeRejection::Twice {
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
        HandshakeRejection::OldCopy { seen, .. } => Some(format!(
            "node {node} (connecting from {from}) was started on an outdated copy of its data directory: it reports \
             start count {boot}, but previously reported {seen}. It restarts automatically and receives its data from \
             the other nodes. If its status is not `ok` within a minute, check its log"
        )),
        _ => None,
    }
}
