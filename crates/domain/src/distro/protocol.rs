//! The replication protocol between nodes, as a state machine without I/O.

mod ended_members;
mod fetch;
mod lost_nodes;
mod timestamps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crate::naming::injected_bugs::{RegistryBug, is_bug_enabled};
use crate::naming::{BUCKET_COUNT, Batch, BatchRejected, Digest, Origin, RecordKey, Registry, Revision};

use super::membership::Membership;
use super::message::{IncompleteRegistryStatus, Message, OriginDigest};
pub use ended_members::ExitEvidence;
use ended_members::LostStream;
use fetch::BucketFetch;
use timestamps::ServiceTimestampOutbox;

/// Maximum number of instance record changes in a replication batch.
const BATCH_CHANGES_MAX: usize = 256;
/// Maximum number of unacknowledged batches per peer.
const BATCHES_IN_FLIGHT_MAX: usize = 4;
/// Maximum number of instance records sent per poll in response to [`Message::RequestBuckets`]. The service bucket that
/// reaches the limit is still completed. Each record takes about 1 µs.
const RECORDS_PER_POLL: usize = 4_000;
/// Maximum number of pending bucket requests per peer. Above this limit, all requested buckets are sent
/// immediately.
const PENDING_BUCKET_REQUESTS_MAX: usize = 16 * BUCKET_COUNT;
/// Interval at which digests are sent, in milliseconds.
const VERIFY_INTERVAL_MS: u64 = 5_000;
/// Heartbeat interval of an idle stream, in milliseconds.
const HEARTBEAT_INTERVAL_MS: u64 = 1_000;
/// A stream without a message for this many milliseconds is considered dead.
const PEER_TIMEOUT_MS: u64 = 5_000;
/// Step by which the loading phase is extended while a peer is still sending its instance records, in
/// milliseconds.
const LOADING_EXTENSION_STEP_MS: u64 = 1_000;
/// How long the instance records of a node are kept after it becomes unreachable for all other nodes, in milliseconds.
///
/// Clients need up to 14 s to notice that their connection is dead, then back off and register again. The Python SDK
/// does so only every 30 s; its version 2.0 needs another 10 s to detect the broken connection. Instances that died
/// with the node stay listed for the same time. This is acceptable: callers retry after reaching a dead provider,
/// whereas a missing one is an outage.
pub const GRACE_PERIOD_MS: u64 = 45_000;
/// Initial value of a node's monotonic clock, in milliseconds. It is not 0, because peers may report that a node became
/// unreachable before this node started.
pub const CLOCK_START_MS: u64 = 24 * 3_600 * 1_000;
/// Time after which a starting node stops waiting for a peer that has instance records, in milliseconds.
const LOAD_TIMEOUT_MS: u64 = 5_000;
/// How long reads are blocked after startup if no other node has sent its instance records, in milliseconds.
/// By then the clients of nearly all SDKs have noticed the restart and registered again (nacos-protocol.md,
/// "Failure handling"; the Rust SDK takes 13 s).
pub const REREGISTRATION_WAIT_MS: u64 = 15_000;

/// A message to send.
#[derive(Clone, Debug, PartialEq)]
pub struct OutgoingMessage {
    /// ID of the receiving node.
    pub to: u64,
    /// The replication message to send.
    pub message: Message,
}

/// Replication statistics, exported as metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DistroStats {
    /// Number of connected peers.
    pub peers: usize,
    /// Number of changes that the slowest peer has not acknowledged.
    pub behind: u64,
    /// Number of unreachable origin nodes whose instance records are still kept.
    pub absent: usize,
}

/// State of a peer while its stream is open.
#[derive(Debug)]
struct Peer {
    /// Node ID and boot number of the peer; `None` before its first message.
    origin: Option<Origin>,
    /// The peer has acknowledged this node's changes up to this revision.
    confirmed: Revision,
    /// This node's changes were sent up to this revision.
    sent: Revision,
    in_flight: usize,
    /// True while the peer is fetching buckets. Afterwards it reports the revision to resume from.
    is_fetching: bool,
    /// The peer's latest revision when it first sent its digest. This node's initial load continues until it has
    /// received all changes up to this revision.
    load_to: Option<Revision>,
    last_received_ms: u64,
    last_sent_ms: u64,
    /// Set if the peer's own instance data is incomplete.
    incomplete: Option<IncompleteRegistryStatus>,
    /// Other origin nodes whose instance records the peer has, and whether it is connected to them.
    origin_reachability: BTreeMap<Origin, bool>,
    pulls: BTreeMap<Origin, BucketFetch>,
    /// Pending bucket requests of the peer, each with the instance record to resume after.
    bucket_requests: BTreeMap<(Origin, usize), Option<RecordKey>>,
}

impl Peer {
    fn receives_changes(&self) -> bool {
        self.origin.is_some() && !self.is_fetching
    }

    fn unsent_changes(&self, registry: &Registry) -> u64 {
        registry.newest_revision().0.saturating_sub(self.sent.0)
    }

    /// True if there are unsent changes for the peer and it can accept them.
    fn can_send_changes(&self, registry: &Registry) -> bool {
        self.receives_changes() && self.in_flight < BATCHES_IN_FLIGHT_MAX && self.unsent_changes(registry) > 0
    }

    /// Restarts replication from the revision that the peer reports, if it refers to this boot of this node.
    fn reset_progress(&mut self, local_origin: Origin, known_revision: Option<(Origin, Revision)>) {
        let known = known_revision
            .filter(|(of, _)| *of == local_origin)
            .map(|(_, known)| known);
        self.confirmed = known.unwrap_or_default();
        self.sent = self.confirmed;
        self.in_flight = 0;
    }

    /// Records an acknowledgement up to `known`. If `resume` is true, replication resumes from there.
    fn record_ack(&mut self, known: Revision, resume: bool) {
        self.in_flight = self.in_flight.saturating_sub(1);
        self.confirmed = self.confirmed.max(known);
        if resume {
            self.sent = known;
            self.is_fetching = false;
        }
    }
}

/// State of the protocol on this node.
#[derive(Debug)]
pub struct Distro {
    local_origin: Origin,
    /// All members, including this node.
    membership: Membership,
    /// False until the member list has been set. The node may be about to join a cluster.
    members_known: bool,
    peers: BTreeMap<u64, Peer>,
    /// Origin nodes that no node can reach, with the time at which each became unreachable.
    absent: BTreeMap<Origin, u64>,
    /// For each remote origin node, the last time that any node received a message from it, in monotonic milliseconds.
    last_contact_ms: BTreeMap<Origin, u64>,
    /// The runs whose stream was closed while they were responsive, as happens when a process ends.
    closed_runs: BTreeSet<Origin>,
    /// By member. An entry stays when the member restarts, because the clients of the lost run may still be reconnecting.
    lost_streams: BTreeMap<u64, LostStream>,
    /// The last time at which a member was not connected, or this node waited for the clients of its previous run.
    missed_clock_ms: Option<u64>,
    /// The latest runs whose instance records were dropped locally. These records are not accepted again from other
    /// nodes, which may drop them slightly later.
    dropped_runs: VecDeque<Origin>,
    /// The members among which services were distributed at the last check.
    last_live_members: BTreeSet<u64>,
    verified_ms: u64,
    polled_ms: u64,
    stamps: ServiceTimestampOutbox,
    /// True if a peer has disconnected since the last [`Distro::poll`].
    peer_lost: bool,
    /// When this node started loading instances from its peers; `None` once it has finished.
    loading_since: Option<u64>,
    /// True once this node has finished loading from a peer with complete instance data.
    loaded_from_peer: bool,
    /// This node's changes are persisted up to this revision; `None` if they are not persisted.
    persisted_revision: Option<Revision>,
    /// Deadline for clients to re-register the instances that this node had before it started, in monotonic
    /// milliseconds.
    client_wait_deadline_ms: u64,
    /// True once this node has finished loading and was connected to a majority.
    has_had_majority: bool,
    /// If this node has started without a majority, the monotonic time until which it reports its data as incomplete.
    incomplete_until_ms: u64,
    /// True once this node has begun to disconnect its clients, in order to stop.
    is_stopping: bool,
    out: Vec<OutgoingMessage>,
}

impl Distro {
    /// Creates the state of a node without connections. If `membership` is empty, the node keeps loading until the
    /// members are set.
    pub fn new(local_origin: Origin, membership: Membership, now_ms: u64) -> Distro {
        assert!(
            now_ms >= CLOCK_START_MS,
            "now_ms must be at least CLOCK_START_MS, so that subtracting an age reported by a peer cannot underflow"
        );
        let mut distro = Distro {
            local_origin,
            membership: Membership::from_iter([local_origin.node]),
            members_known: false,
            peers: BTreeMap::new(),
            absent: BTreeMap::new(),
            last_contact_ms: BTreeMap::new(),
            closed_runs: BTreeSet::new(),
            lost_streams: BTreeMap::new(),
            missed_clock_ms: None,
            dropped_runs: VecDeque::new(),
            last_live_members: BTreeSet::from([local_origin.node]),
            verified_ms: now_ms,
            polled_ms: now_ms,
            stamps: ServiceTimestampOutbox::new(now_ms),
            peer_lost: false,
            loading_since: Some(now_ms),
            loaded_from_peer: false,
            persisted_revision: None,
            client_wait_deadline_ms: 0,
            has_had_majority: false,
            incomplete_until_ms: 0,
            is_stopping: false,
            out: Vec::new(),
        };
        if membership.count() > 0 {
            distro.set_members(membership);
        }
        distro
    }

    /// Sets the members of the cluster.
    pub fn set_members(&mut self, membership: Membership) {
        self.members_known = true;
        self.membership = membership;
        self.membership.members.insert(self.local_origin.node);
        self.peers
            .retain(|peer, _| self.membership.members.contains(peer));
        self.lost_streams
            .retain(|member, _| self.membership.members.contains(member));
    }

    /// Ends the acknowledgement of new changes. Peers take it as proof that a new registration does not come from a
    /// client of this node, so call this before the clients are disconnected.
    pub fn begin_stop(&mut self, now_ms: u64, registry: &mut Registry) {
        registry.drop_superseded_records_now(now_ms);
        self.is_stopping = !is_bug_enabled(RegistryBug::StoppingNodeAcknowledges);
    }

    /// True while reads must not be served, because this node may not know all instances yet.
    pub fn is_loading(&self) -> bool {
        self.loading_since.is_some()
    }

    /// Waits until `until_ms` for clients to re-register the instances that this node had before it started. Complete
    /// data from a peer ends the wait early.
    pub fn set_reregistration_deadline(&mut self, until_ms: u64) {
        self.client_wait_deadline_ms = until_ms;
    }

    /// Sets the revision up to which this node's changes are persisted. Instance removals after this revision are
    /// retained, like removals that a peer has not acknowledged.
    pub fn set_persisted_revision(&mut self, kept: Option<Revision>) {
        self.persisted_revision = kept;
    }

    /// True if a member with complete data has sent it, and with it the clocks of the running cluster.
    pub fn has_loaded_from_peer(&self) -> bool {
        self.loaded_from_peer
    }

    /// True while clients are the only source of instance data and still need time to register again.
    pub fn is_waiting_for_clients(&self, now_ms: u64) -> bool {
        !self.loaded_from_peer && now_ms < self.client_wait_deadline_ms
    }

    /// True while the records that this node has restored from its disk may be older than those of another node.
    pub fn may_have_outdated_records(&self, now_ms: u64) -> bool {
        let is_single_node = self.members_known && self.membership.count() == 1;
        !is_single_node && self.is_waiting_for_clients(now_ms)
    }

    /// True if this node is connected to the origin.
    pub fn is_origin_connected(&self, origin: Origin) -> bool {
        self.peers.values().any(|peer| peer.origin == Some(origin))
    }

    /// Set while this node's instance data is incomplete, so that starting peers prefer to load from others.
    fn incomplete_registry_status(&self, now_ms: u64) -> Option<IncompleteRegistryStatus> {
        let remaining_wait_ms = self.remaining_incomplete_ms(now_ms);
        (self.is_loading() || remaining_wait_ms > 0).then_some(IncompleteRegistryStatus { remaining_wait_ms })
    }

    fn remaining_incomplete_ms(&self, now_ms: u64) -> u64 {
        if self.loaded_from_peer {
            return 0;
        }
        self.client_wait_deadline_ms
            .max(self.incomplete_until_ms)
            .saturating_sub(now_ms)
    }

    /// Returns this node and all connected members. Services are distributed among these nodes.
    pub fn live_members(&self) -> impl Iterator<Item = u64> {
        let heard = self.peers.iter().filter(|(_, peer)| peer.origin.is_some());
        heard.map(|(id, _)| *id).chain([self.local_origin.node])
    }

    /// True if this node is connected to a majority of the voters, counting itself if it is one.
    pub fn is_connected_to_majority(&self) -> bool {
        self.membership
            .is_quorum(|id| self.live_members().any(|live| live == id))
    }

    /// Returns the replication statistics for the metrics endpoint.
    pub fn stats(&self, registry: &Registry) -> DistroStats {
        let newest = registry.newest_revision().0;
        let behind = self
            .peers
            .values()
            .map(|peer| newest - peer.confirmed.0.min(newest));
        DistroStats {
            peers: self.peers.len(),
            behind: behind.max().unwrap_or_default(),
            absent: self.absent.len(),
        }
    }

    /// Takes the outgoing messages. Their order must be preserved for each peer.
    pub fn take_outgoing(&mut self) -> Vec<OutgoingMessage> {
        std::mem::take(&mut self.out)
    }

    /// Handles a newly opened stream to a peer. Returns false if the peer is not a known member. Messages on such a
    /// stream would be ignored, so the caller must close it and reconnect.
    pub fn on_connected(&mut self, now_ms: u64, registry: &Registry, peer: u64) -> bool {
        if !self.membership.members.contains(&peer) || peer == self.local_origin.node {
            return false;
        }
        let fresh = Peer {
            origin: None,
            confirmed: Revision::default(),
            sent: Revision::default(),
            in_flight: 0,
            is_fetching: false,
            load_to: None,
            last_received_ms: now_ms,
            last_sent_ms: now_ms,
            incomplete: None,
            origin_reachability: BTreeMap::new(),
            pulls: BTreeMap::new(),
            bucket_requests: BTreeMap::new(),
        };
        self.peers.insert(peer, fresh);
        let newest_boot = registry
            .replicated_origins()
            .filter(|(origin, _, _)| origin.node == peer)
            .map(|(origin, known, _)| (origin, known))
            .max();
        self.enqueue(
            now_ms,
            peer,
            Message::Hello {
                origin: self.local_origin,
                known_revision: newest_boot,
                incomplete: self.incomplete_registry_status(now_ms),
            },
        );
        true
    }

    /// Handles a closed stream to a peer. Unacknowledged messages may be lost.
    ///
    /// A node that is still loading queries the other peers again in the next [`Distro::poll`].
    pub fn on_disconnected(&mut self, peer: u64) {
        if let Some(peer) = self.peers.remove(&peer) {
            if let Some(origin) = peer.origin {
                let heard_ms = self.last_contact_ms.entry(origin).or_default();
                *heard_ms = peer.last_received_ms.max(*heard_ms);
                let was_responsive = self.polled_ms < peer.last_received_ms + 2 * HEARTBEAT_INTERVAL_MS;
                if was_responsive {
                    self.closed_runs.insert(origin);
                }
                let closed_ms = was_responsive.then_some(self.polled_ms);
                self.lost_streams
                    .insert(origin.node, LostStream { origin, closed_ms });
            }
            self.peer_lost = true;
            self.stamps.requeue_recently_sent();
        }
    }

    /// Handles a message from a peer.
    pub fn on_message(&mut self, now_ms: u64, registry: &mut Registry, from: u64, message: Message) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        peer.last_received_ms = now_ms;
        match message {
            Message::Hello {
                origin,
                known_revision,
                incomplete,
            } if origin.node == from => {
                peer.origin = Some(origin);
                peer.incomplete = incomplete;
                peer.reset_progress(self.local_origin, known_revision);
                self.absent.remove(&origin);
                self.closed_runs.remove(&origin);
                self.review_lost_stream(now_ms, origin);
                registry.set_reachable_origins(now_ms, &self.reachable_origins());
                registry.on_peer_connected(now_ms, known_revision.is_none() && incomplete.is_none());
                self.send_digests(now_ms, registry, from, false);
            }
            Message::Changes(batch) if Some(batch.origin) == peer.origin => {
                self.on_change_batch(now_ms, registry, from, batch);
            }
            Message::Ack {
                origin,
                known,
                resume,
            } if origin == self.local_origin => {
                peer.record_ack(known, resume);
                if let Some(by) = peer.origin.filter(|_| !resume) {
                    registry.record_acknowledgement(by, known);
                }
                self.discard_acknowledged_removals(registry);
            }
            Message::Verify {
                digests,
                times,
                incomplete,
                resync,
            } => {
                if peer.incomplete.is_some() && incomplete.is_none() {
                    // The peer now has complete instance data, so this node must load all changes up to the peer's
                    // current revision.
                    peer.load_to = None;
                }
                peer.incomplete = incomplete;
                registry.advance_clocks(now_ms, times);
                self.on_peer_digests(now_ms, registry, from, digests, resync);
            }
            Message::RequestDigests => self.send_digests(now_ms, registry, from, false),
            Message::Heartbeat { times } => registry.advance_clocks(now_ms, times),
            Message::RequestBuckets {
                origin,
                buckets,
                after,
            } => {
                let asked = buckets.into_iter().filter(|bucket| *bucket < BUCKET_COUNT);
                peer.bucket_requests
                    .extend(asked.map(|bucket| ((origin, bucket), after.clone())));
                if peer.bucket_requests.len() > PENDING_BUCKET_REQUESTS_MAX {
                    self.send_buckets(now_ms, registry, from, usize::MAX);
                }
            }
            Message::Bucket(bucket) => self.on_bucket_page(now_ms, registry, from, bucket),
            Message::Stamps(stamps) => {
                for (service, stamp) in stamps {
                    registry.raise_to_peer_timestamp(now_ms, &service, stamp);
                }
            }
            // The message is ignored: its origin does not match the sender, or it refers to a different boot
            // of this node.
            Message::Hello { .. } | Message::Changes(_) | Message::Ack { .. } => {}
        }
    }

    /// Sends the messages that are due because of a timer or a registry change. Must be called at least every 100 ms.
    /// Returns the peers that have timed out; the caller must close their streams.
    pub fn poll(&mut self, now_ms: u64, registry: &mut Registry) -> Vec<u64> {
        let silent = |peer: &Peer| now_ms >= peer.last_received_ms + PEER_TIMEOUT_MS;
        let dead: Vec<u64> = self
            .peers
            .iter()
            .filter(|(_, peer)| silent(peer))
            .map(|(id, _)| *id)
            .collect();
        for peer in &dead {
            self.on_disconnected(*peer);
        }
        let has_lost_peer = std::mem::take(&mut self.peer_lost);
        if has_lost_peer && self.is_loading() {
            self.request_digests_again(now_ms);
        }
        registry.set_single_node(self.members_known && self.membership.count() == 1);
        // A single node needs no acknowledgements.
        self.discard_acknowledged_removals(registry);
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        // The other peers count a node as reachable for as long as this one reports it.
        if has_lost_peer || now_ms >= self.verified_ms + VERIFY_INTERVAL_MS {
            self.verified_ms = now_ms;
            for peer in &peers {
                self.send_digests(now_ms, registry, *peer, false);
            }
        }
        let mut room = RECORDS_PER_POLL;
        let mut created = Vec::new();
        for peer in peers {
            self.send_changes(now_ms, registry, peer, &mut created);
            self.request_buckets(now_ms, registry, peer);
            room = self.send_buckets(now_ms, registry, peer, room);
            if self
                .peers
                .get(&peer)
                .is_some_and(|peer| now_ms >= peer.last_sent_ms + HEARTBEAT_INTERVAL_MS)
            {
                let times = registry.logical_times(now_ms);
                self.enqueue(now_ms, peer, Message::Heartbeat { times });
            }
        }
        self.extend_deadlines_if_members_changed(now_ms, registry);
        self.suspend_grace_periods_if_isolated(now_ms, registry);
        self.expire_unreachable_nodes(now_ms, registry);
        self.send_timestamps(now_ms, registry);
        self.finish_loading_if_ready(now_ms, registry);
        self.wait_for_first_majority(now_ms, registry);
        registry.is_waiting_for_clients = self.is_waiting_for_clients(now_ms);
        self.record_missed_clocks(now_ms);
        dead
    }

    fn enqueue(&mut self, now_ms: u64, to: u64, message: Message) {
        if let Some(peer) = self.peers.get_mut(&to) {
            peer.last_sent_ms = now_ms;
            self.out.push(OutgoingMessage { to, message });
        }
    }

    /// True if [`Distro::poll`] should be called immediately.
    pub fn needs_poll(&self, registry: &Registry) -> bool {
        let to_say = |peer: &Peer| !peer.bucket_requests.is_empty() || peer.can_send_changes(registry);
        self.is_loading() || self.peers.values().any(to_say)
    }

    /// True if a peer can accept a full batch of changes, so that waiting for more changes gains nothing.
    pub fn has_full_batch(&self, registry: &Registry) -> bool {
        self.peers.values().any(|peer| {
            peer.can_send_changes(registry) && peer.unsent_changes(registry) >= BATCH_CHANGES_MAX as u64
        })
    }

    /// Number of changes that were sent to no peer yet. A single slow peer does not raise it while another keeps up.
    pub fn unsent_changes(&self, registry: &Registry) -> u64 {
        let receivers = self.peers.values().filter(|peer| peer.receives_changes());
        let unsent = receivers.map(|peer| peer.unsent_changes(registry));
        unsent.min().unwrap_or_default()
    }

    /// Sends a peer the service buckets that it requested, within a budget of `room` instance records. Returns the
    /// remaining budget.
    fn send_buckets(&mut self, now_ms: u64, registry: &Registry, to: u64, mut room: usize) -> usize {
        while room > 0
            && let Some(peer) = self.peers.get_mut(&to)
            && let Some(((origin, bucket), after)) = peer.bucket_requests.pop_first()
        {
            let bucket = registry.bucket_page(origin, bucket, after.as_ref());
            room = room.saturating_sub(bucket.deltas.len().max(1));
            self.enqueue(now_ms, to, Message::Bucket(bucket));
        }
        room
    }

    /// Sends a peer the changes that it is missing. `created` caches the batches built in this call of
    /// [`Distro::poll`]: peers that need the same changes share one batch.
    fn send_changes(&mut self, now_ms: u64, registry: &Registry, to: u64, created: &mut Vec<Arc<Batch>>) {
        loop {
            let Some(peer) = self.peers.get_mut(&to) else {
                return;
            };
            if !peer.can_send_changes(registry) {
                return;
            }
            let batch = match created.iter().find(|batch| batch.from == peer.sent) {
                Some(batch) => Arc::clone(batch),
                None => {
                    let Some(batch) = registry.change_batch(peer.sent, BATCH_CHANGES_MAX) else {
                        peer.is_fetching = true;
                        return self.send_digests(now_ms, registry, to, true);
                    };
                    let batch = Arc::new(batch);
                    created.push(Arc::clone(&batch));
                    batch
                }
            };
            peer.sent = batch.through;
            peer.in_flight += 1;
            self.enqueue(now_ms, to, Message::Changes(batch));
        }
    }

    fn on_change_batch(&mut self, now_ms: u64, registry: &mut Registry, from: u64, batch: Arc<Batch>) {
        let origin = batch.origin;
        let revision_before = registry.newest_revision();
        // The `Arc` of a received batch is not shared, so `unwrap_or_clone` does not copy the batch.
        let (known, resume) = match registry.apply_batch(now_ms, Arc::unwrap_or_clone(batch)) {
            // The peer may send further batches, but gets no confirmation of this one.
            Ok(_) if self.is_stopping => (Revision::default(), false),
            Ok(known) => (known, false),
            Err(BatchRejected::Gap { floor }) => (floor, true),
            Err(BatchRejected::Own) => return,
        };
        // IMPORTANT: the records that the batch has superseded precede the acknowledgement. Without their mark, it would
        // prove that they belong to other workers.
        if registry.newest_revision() != revision_before {
            self.send_changes(now_ms, registry, from, &mut Vec::new());
        }
        self.enqueue(
            now_ms,
            from,
            Message::Ack {
                origin,
                known,
                resume,
            },
        );
    }

    /// Lets the registry discard instance removals and tombstones that are persisted and acknowledged by every member.
    fn discard_acknowledged_removals(&mut self, registry: &mut Registry) {
        if !self.members_known {
            return;
        }
        let mut confirmed = self.persisted_revision.unwrap_or(registry.newest_revision());
        for member in self
            .membership
            .members
            .iter()
            .filter(|member| **member != self.local_origin.node)
        {
            let peer = self.peers.get(member);
            confirmed = confirmed.min(peer.map(|peer| peer.confirmed).unwrap_or_default());
        }
        registry.set_acknowledged_revision(confirmed);
    }

    fn send_digests(&mut self, now_ms: u64, registry: &Registry, to: u64, resync: bool) {
        let sums = |digest: &Digest| Box::new(*digest.bucket_checksums());
        let own = OriginDigest {
            origin: self.local_origin,
            known: registry.newest_revision(),
            newest: registry.newest_revision(),
            checksums: sums(registry.local_records_digest()),
            since_contact_ms: 0,
            absent_ms: None,
        };
        let peers = self.peers.values();
        let living: BTreeMap<Origin, u64> = peers
            .filter_map(|peer| Some((peer.origin?, peer.last_received_ms)))
            .collect();
        let ago = |since: Option<&u64>| since.map_or(0, |since| now_ms.saturating_sub(*since));
        let copies = registry.replicated_origins().filter_map(|(origin, known, _)| {
            let heard_ms = living.get(&origin);
            let last_ms = || self.absent.get(&origin).max(self.last_contact_ms.get(&origin));
            Some(OriginDigest {
                origin,
                known,
                newest: registry.newest_origin_revision(origin),
                checksums: sums(registry.origin_digest(origin)?),
                since_contact_ms: ago(heard_ms),
                absent_ms: heard_ms.is_none().then(|| ago(last_ms())),
            })
        });
        let digests = std::iter::once(own).chain(copies).collect();
        let times = registry.logical_times(now_ms);
        let incomplete = self.incomplete_registry_status(now_ms);
        self.enqueue(
            now_ms,
            to,
            Message::Verify {
                digests,
                times,
                incomplete,
                resync,
            },
        );
    }

    /// Extends the deadlines of all instances when members connect or disconnect: heartbeats may now go to another
    /// node, and clients need time to reach it.
    fn extend_deadlines_if_members_changed(&mut self, now_ms: u64, registry: &mut Registry) {
        let living: BTreeSet<u64> = self.live_members().collect();
        if living != self.last_live_members {
            self.last_live_members = living;
            if !is_bug_enabled(RegistryBug::DeadlinesNotExtended) {
                registry.extend_heartbeat_deadlines(now_ms);
            }
        }
    }

    /// Requests the digests of all peers again if a peer disconnected while this node was loading from it. While that
    /// peer was connected, the other peers did not offer their replicas of its instance records.
    fn request_digests_again(&mut self, now_ms: u64) {
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        for id in peers {
            if let Some(peer) = self.peers.get_mut(&id) {
                peer.load_to = None;
            }
            self.enqueue(now_ms, id, Message::RequestDigests);
        }
    }

    /// A node that starts without a majority is not ready, so a load balancer sends it no clients. It serves what it has
    /// after the usual wait, but that time proves nothing. Its peers must still restore their own records when they
    /// start, and if no client has registered here, the wait begins again with the first majority.
    fn wait_for_first_majority(&mut self, now_ms: u64, registry: &Registry) {
        if self.has_had_majority || self.is_loading() {
            return;
        }
        self.has_had_majority = self.is_connected_to_majority();
        if !self.has_had_majority {
            self.incomplete_until_ms = now_ms + REREGISTRATION_WAIT_MS;
        } else if registry.newest_revision() == Revision::default() {
            self.client_wait_deadline_ms = self.client_wait_deadline_ms.max(self.incomplete_until_ms);
        }
    }

    /// Ends the initial load of instances when all members have sent their data. After [`LOAD_TIMEOUT_MS`], the load
    /// ends even if members are missing, unless a peer is still sending.
    ///
    /// If no peer had complete instance data, this node waits for clients to re-register. If the node had instances
    /// before, the deadline is already set. Otherwise it waits as long as its peers do, because they only have the
    /// instances re-registered so far. It also waits if it could not reach all members, because a missing member may
    /// have more data. After the wait, the node's data counts as complete.
    fn finish_loading_if_ready(&mut self, now_ms: u64, registry: &Registry) {
        let has_sent_all = |peer: &Peer| match (peer.origin, peer.load_to) {
            (Some(origin), Some(to)) => registry.contiguous_revision(origin) >= to && peer.pulls.is_empty(),
            _ => false,
        };
        // The records of a connected peer come only from that peer, even if its data is incomplete.
        let have_all_sent = self.peers.values().all(has_sent_all);
        let Some(since) = self.loading_since else {
            if self.remaining_incomplete_ms(now_ms) > 0 {
                let is_complete = |peer: &Peer| peer.incomplete.is_none() && peer.load_to.is_some();
                let has_complete_peer = self.peers.values().any(is_complete);
                self.loaded_from_peer = has_complete_peer && have_all_sent;
                // A peer that has started sending its instance records is allowed to finish.
                if has_complete_peer && self.is_waiting_for_clients(now_ms) {
                    self.client_wait_deadline_ms = self
                        .client_wait_deadline_ms
                        .max(now_ms + LOADING_EXTENSION_STEP_MS);
                }
            }
            return;
        };
        if is_bug_enabled(RegistryBug::ServesBeforeLoading) {
            self.loading_since = None;
        }
        let all = self.members_known && self.peers.len() + 1 == self.membership.count();
        let late = self.members_known && now_ms >= since + LOAD_TIMEOUT_MS;
        if (all || late) && have_all_sent {
            self.loading_since = None;
            self.loaded_from_peer = self.peers.values().any(|peer| peer.incomplete.is_none());
            if self.client_wait_deadline_ms == 0
                && !is_bug_enabled(RegistryBug::StartingNodeSkipsReconnectWait)
            {
                let awaited = self.peers.values().filter_map(|peer| peer.incomplete);
                let longest_ms = awaited
                    .map(|lacks| lacks.remaining_wait_ms)
                    .max()
                    .unwrap_or_default();
                let alone_until_ms = if all { 0 } else { since + REREGISTRATION_WAIT_MS };
                self.client_wait_deadline_ms = alone_until_ms.max(now_ms + longest_ms);
            }
        }
    }
}
