//! The replication protocol between nodes as a plain value.

mod fetch;
mod stamps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::naming::bugs::{Bug, has};
use crate::naming::{BUCKETS, Batch, BatchRefused, Digest, Dropped, Origin, RecordKey, Registry, Revision};

use super::message::{Heard, Lacks, Message};
use fetch::Pull;
use stamps::Stamps;

/// Maximum number of changes in a batch.
const BATCH_COUNT: usize = 256;
/// Maximum number of batches sent to a peer and not yet confirmed.
const BATCHES_IN_FLIGHT: usize = 4;
/// Maximum number of records that are sent in answer to [`Message::Ask`] in one call. The bucket in which it is reached
/// is still completed. Each record takes about 1 µs.
const RECORDS_PER_POLL: usize = 4_000;
/// Maximum number of buckets that a peer has asked for and not yet received. Beyond it all are sent at once.
const ASKED_MAX: usize = 16 * BUCKETS;
/// Interval at which digests are sent, ms.
const VERIFY_MS: u64 = 5_000;
/// Interval at which an idle stream sends a sign of life, ms.
const ALIVE_MS: u64 = 1_000;
/// A stream without a message for this time is considered dead, ms.
const SILENT_MS: u64 = 5_000;
/// If a peer is sending its records when this node's wait for clients would end, the wait is extended by this time
/// repeatedly, ms.
const HEARS_OUT_MS: u64 = 1_000;
/// Time for which the records of a node that no other node can reach are kept, ms.
///
/// Clients need up to 14 s to notice that their connection is dead, then back off and register again. The Python SDK
/// does so only every 30 s; its version 2.0 needs another 10 s to detect the broken connection. Instances that died
/// with the node stay listed for the same time. This is acceptable: callers retry after reaching a dead provider,
/// whereas a missing one is an outage.
pub const GRACE_MS: u64 = 45_000;
/// Time after which nodes take over the records of reconnecting clients from a lost node, ms. This is shortly before
/// the grace period ends.
const TAKE_OVER_MS: u64 = GRACE_MS - 15_000;
/// The monotonic time at which a node starts, ms. It is not 0, because other nodes report for how long an origin has
/// been unreachable, and that may have begun before this node started.
pub const BEGINNING_MS: u64 = 24 * 3_600 * 1_000;
/// A starting node that finds no peer with data stops waiting for one after this time, ms.
const LOAD_MS: u64 = 5_000;
/// Time for which readers must wait after a start if no other node has sent its records, ms. By then the clients of
/// nearly all SDKs have noticed the restart and registered again (nacos-protocol.md, "When something fails"; the Rust
/// SDK takes 13 s).
pub const REDO_MS: u64 = 15_000;

/// A message to send.
#[derive(Clone, Debug, PartialEq)]
pub struct Out {
    /// Id of the receiving node.
    pub to: u64,
    /// The message.
    pub message: Message,
}

/// Numbers for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Number of connected peers.
    pub peers: usize,
    /// Number of changes that the slowest peer has not confirmed.
    pub behind: u64,
    /// Number of unreachable origins whose records are still kept.
    pub absent: usize,
}

/// State of a peer while its stream is open.
#[derive(Debug)]
struct Peer {
    /// The peer as an origin; `None` before its first message.
    origin: Option<Origin>,
    /// The peer has confirmed this node's changes up to this revision.
    confirmed: Revision,
    /// This node's changes were sent up to this revision.
    sent: Revision,
    in_flight: usize,
    /// True while the peer fetches buckets. It will then say from which revision to continue.
    waits: bool,
    /// The peer's newest own change when it first sent its digest. This node is loading until it has received all
    /// changes up to it.
    load_to: Option<Revision>,
    heard_ms: u64,
    said_ms: u64,
    /// Set if the peer does not know all instances itself.
    lacks: Option<Lacks>,
    /// Other origins whose records the peer holds, and whether it is connected to them.
    hears: BTreeMap<Origin, bool>,
    pulls: BTreeMap<Origin, Pull>,
    /// Buckets that the peer has asked for and not yet received, each with the record to continue after.
    asks: BTreeMap<(Origin, usize), Option<RecordKey>>,
}

impl Peer {
    /// True if the peer can take changes and there are some that it has not been sent.
    fn takes_changes(&self, registry: &Registry) -> bool {
        let takes = self.origin.is_some() && !self.waits && self.in_flight < BATCHES_IN_FLIGHT;
        takes && self.sent < registry.newest()
    }
}

/// State of the protocol on this node.
#[derive(Debug)]
pub struct Distro {
    me: Origin,
    /// Ids of all members, including this node.
    members: BTreeSet<u64>,
    /// False until this node has been told the members. It may be about to join a cluster.
    members_known: bool,
    peers: BTreeMap<u64, Peer>,
    /// Origins that no node can reach, and since when.
    absent: BTreeMap<Origin, u64>,
    /// When other origins last sent something to this node or to others, monotonic ms.
    heard_ms: BTreeMap<Origin, u64>,
    /// For each node, the newest run whose records were dropped here. They are not accepted from other nodes again,
    /// which may drop them a little later.
    given_up: BTreeMap<u64, u64>,
    /// Members that shared the responsibility for services at the last check.
    lived: BTreeSet<u64>,
    verified_ms: u64,
    stamps: Stamps,
    /// True if a peer was lost since the last [`Distro::poll`].
    lost: bool,
    /// Since when this node has been loading; `None` once it has finished.
    loading_since: Option<u64>,
    /// True once a peer with complete data has sent all of it.
    fed: bool,
    /// This node's changes are saved on its disk up to this revision; `None` if they are not saved.
    kept: Option<Revision>,
    /// Until then, clients are expected to register again what this node held before it started, monotonic ms.
    awaits_until_ms: u64,
    out: Vec<Out>,
}

impl Distro {
    /// State of a node that starts without connections. If `members` is empty, it loads until it is told the members.
    pub fn new(me: Origin, members: impl IntoIterator<Item = u64>, now_ms: u64) -> Distro {
        assert!(
            now_ms >= BEGINNING_MS,
            "the node clock must start above any age that peers report"
        );
        let mut distro = Distro {
            me,
            members: BTreeSet::from([me.node]),
            members_known: false,
            peers: BTreeMap::new(),
            absent: BTreeMap::new(),
            heard_ms: BTreeMap::new(),
            given_up: BTreeMap::new(),
            lived: BTreeSet::from([me.node]),
            verified_ms: now_ms,
            stamps: Stamps::new(now_ms),
            lost: false,
            loading_since: Some(now_ms),
            fed: false,
            kept: None,
            awaits_until_ms: 0,
            out: Vec::new(),
        };
        let members: BTreeSet<u64> = members.into_iter().collect();
        if !members.is_empty() {
            distro.set_members(members);
        }
        distro
    }

    /// Sets the members of the cluster.
    pub fn set_members(&mut self, members: impl IntoIterator<Item = u64>) {
        self.members_known = true;
        self.members = members.into_iter().collect();
        self.members.insert(self.me.node);
        self.peers.retain(|peer, _| self.members.contains(peer));
    }

    /// True while readers must not be answered, because this node may not know all instances yet.
    pub fn is_loading(&self) -> bool {
        self.loading_since.is_some()
    }

    /// Expects clients to register again until then what this node held before it started. Data of a peer that knows
    /// all instances makes this wait unnecessary.
    pub fn await_clients(&mut self, until_ms: u64) {
        self.awaits_until_ms = until_ms;
    }

    /// Tells up to which revision this node's changes are saved on its disk. Removals after it are remembered, as they
    /// are for a peer that has not confirmed them.
    pub fn set_kept(&mut self, kept: Option<Revision>) {
        self.kept = kept;
    }

    /// True while only clients can tell which instances exist and still need time to register again.
    pub fn awaits_clients(&self, now_ms: u64) -> bool {
        !self.fed && now_ms < self.awaits_until_ms
    }

    /// True if this node is connected to the origin.
    pub fn hears(&self, origin: Origin) -> bool {
        self.peers.values().any(|peer| peer.origin == Some(origin))
    }

    /// Set while this node's data is incomplete, so that starting peers prefer to load from others.
    fn lacks(&self, now_ms: u64) -> Option<Lacks> {
        let lacks = self.is_loading() || self.awaits_clients(now_ms);
        lacks.then(|| Lacks {
            awaits_ms: self.awaits_until_ms.saturating_sub(now_ms),
        })
    }

    /// Connected members and this node. They share the responsibility for services.
    pub fn living(&self) -> impl Iterator<Item = u64> {
        let heard = self.peers.iter().filter(|(_, peer)| peer.origin.is_some());
        heard.map(|(id, _)| *id).chain([self.me.node])
    }

    /// True if this node is connected to a majority of the members, counting itself.
    pub fn sees_majority(&self) -> bool {
        self.living().count() * 2 > self.members.len()
    }

    /// Numbers for metrics.
    pub fn sizes(&self, registry: &Registry) -> Sizes {
        let newest = registry.newest().0;
        let behind = self
            .peers
            .values()
            .map(|peer| newest - peer.confirmed.0.min(newest));
        Sizes {
            peers: self.peers.len(),
            behind: behind.max().unwrap_or_default(),
            absent: self.absent.len(),
        }
    }

    /// Takes the messages to send. Their order must be kept for each peer.
    pub fn take_out(&mut self) -> Vec<Out> {
        std::mem::take(&mut self.out)
    }

    /// A stream to a peer was opened. Returns false if the peer is not a member as far as this node knows. Messages on
    /// such a stream would be ignored, so the caller must close it and connect again.
    pub fn on_connected(&mut self, now_ms: u64, registry: &Registry, peer: u64) -> bool {
        if !self.members.contains(&peer) || peer == self.me.node {
            return false;
        }
        let fresh = Peer {
            origin: None,
            confirmed: Revision::default(),
            sent: Revision::default(),
            in_flight: 0,
            waits: false,
            load_to: None,
            heard_ms: now_ms,
            said_ms: now_ms,
            lacks: None,
            hears: BTreeMap::new(),
            pulls: BTreeMap::new(),
            asks: BTreeMap::new(),
        };
        self.peers.insert(peer, fresh);
        let newest_boot = registry
            .origins()
            .filter(|(origin, _, _)| origin.node == peer)
            .map(|(origin, known, _)| (origin, known))
            .max();
        self.say(
            now_ms,
            peer,
            Message::Hello {
                origin: self.me,
                knows: newest_boot,
                lacks: self.lacks(now_ms),
            },
        );
        true
    }

    /// A stream to a peer was closed. Messages that were not yet confirmed may be lost.
    ///
    /// A node that is still loading asks the other peers again in the next [`Distro::poll`].
    pub fn on_disconnected(&mut self, peer: u64) {
        if let Some(peer) = self.peers.remove(&peer) {
            if let Some(origin) = peer.origin {
                let heard_ms = self.heard_ms.entry(origin).or_default();
                *heard_ms = peer.heard_ms.max(*heard_ms);
            }
            self.lost = true;
            self.stamps.may_be_lost();
        }
    }

    /// Handles a message from a peer.
    pub fn on_message(&mut self, now_ms: u64, registry: &mut Registry, from: u64, message: Message) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        peer.heard_ms = now_ms;
        match message {
            Message::Hello { origin, knows, lacks } if origin.node == from => {
                peer.origin = Some(origin);
                peer.lacks = lacks;
                let known = knows.filter(|(of, _)| *of == self.me).map(|(_, known)| known);
                peer.confirmed = known.unwrap_or_default();
                peer.sent = peer.confirmed;
                peer.in_flight = 0;
                self.absent.remove(&origin);
                self.verify(now_ms, registry, from, false);
            }
            Message::Changes(batch) if Some(batch.origin) == peer.origin => {
                self.on_changes(now_ms, registry, from, batch);
            }
            Message::Known { origin, known, go_on } if origin == self.me => {
                peer.in_flight = peer.in_flight.saturating_sub(1);
                peer.confirmed = peer.confirmed.max(known);
                if go_on {
                    peer.sent = known;
                    peer.waits = false;
                }
                self.on_confirmed(registry);
            }
            Message::Verify {
                heard,
                times,
                lacks,
                begin_again,
            } => {
                if peer.lacks.is_some() && lacks.is_none() {
                    // The peer has complete data from now on, so its present revision is the one to load up to.
                    peer.load_to = None;
                }
                peer.lacks = lacks;
                registry.hear(now_ms, times);
                self.on_verify(now_ms, registry, from, heard, begin_again);
            }
            Message::AskVerify => self.verify(now_ms, registry, from, false),
            Message::Alive { times } => registry.hear(now_ms, times),
            Message::Ask {
                origin,
                buckets,
                after,
            } => {
                let asked = buckets.into_iter().filter(|bucket| *bucket < BUCKETS);
                peer.asks
                    .extend(asked.map(|bucket| ((origin, bucket), after.clone())));
                if peer.asks.len() > ASKED_MAX {
                    self.send_buckets(now_ms, registry, from, usize::MAX);
                }
            }
            Message::Bucket(bucket) => self.on_bucket(now_ms, registry, from, bucket),
            Message::Stamps(stamps) => {
                for (service, stamp) in stamps {
                    registry.raise_to(now_ms, &service, stamp);
                }
            }
            // The sender is not the origin that the message names, or the message is about another run of this node.
            Message::Hello { .. } | Message::Changes(_) | Message::Known { .. } => {}
        }
    }

    /// Sends what is due because time has passed or the registry has changed. Must be called at least every 100 ms.
    /// Returns peers that have been silent for too long; the caller must close their streams.
    pub fn poll(&mut self, now_ms: u64, registry: &mut Registry) -> Vec<u64> {
        let silent = |peer: &Peer| now_ms >= peer.heard_ms + SILENT_MS;
        let dead: Vec<u64> = self
            .peers
            .iter()
            .filter(|(_, peer)| silent(peer))
            .map(|(id, _)| *id)
            .collect();
        for peer in &dead {
            self.on_disconnected(*peer);
        }
        self.hear_out_again(now_ms);
        registry.set_alone(self.members_known && self.members.len() == 1);
        // Without other members nobody has to confirm anything.
        self.on_confirmed(registry);
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        if now_ms >= self.verified_ms + VERIFY_MS {
            self.verified_ms = now_ms;
            for peer in &peers {
                self.verify(now_ms, registry, *peer, false);
            }
        }
        let (mut room, mut made) = (RECORDS_PER_POLL, Vec::new());
        for peer in peers {
            self.send_changes(now_ms, registry, peer, &mut made);
            self.ask(now_ms, registry, peer);
            room = self.send_buckets(now_ms, registry, peer, room);
            if self
                .peers
                .get(&peer)
                .is_some_and(|peer| now_ms >= peer.said_ms + ALIVE_MS)
            {
                let times = registry.times(now_ms);
                self.say(now_ms, peer, Message::Alive { times });
            }
        }
        self.watch_living(now_ms, registry);
        self.watch_absent(now_ms, registry);
        self.send_stamps(now_ms, registry);
        self.watch_load(now_ms, registry);
        dead
    }

    fn say(&mut self, now_ms: u64, to: u64, message: Message) {
        if let Some(peer) = self.peers.get_mut(&to) {
            peer.said_ms = now_ms;
            self.out.push(Out { to, message });
        }
    }

    /// True if [`Distro::poll`] has something to do at once.
    pub fn is_due(&self, registry: &Registry) -> bool {
        let to_say = |peer: &Peer| !peer.asks.is_empty() || peer.takes_changes(registry);
        self.is_loading() || self.peers.values().any(to_say)
    }

    /// Sends a peer the buckets that it has asked for, until `room` records are used up. Returns the remaining number.
    fn send_buckets(&mut self, now_ms: u64, registry: &Registry, to: u64, mut room: usize) -> usize {
        while room > 0
            && let Some(peer) = self.peers.get_mut(&to)
            && let Some(((origin, bucket), after)) = peer.asks.pop_first()
        {
            let bucket = registry.bucket(origin, bucket, after.as_ref());
            room = room.saturating_sub(bucket.deltas.len().max(1));
            self.say(now_ms, to, Message::Bucket(bucket));
        }
        room
    }

    /// Sends a peer the changes that it lacks. `made` holds the batches built in this call of [`Distro::poll`]: peers
    /// that need the same changes share one batch.
    fn send_changes(&mut self, now_ms: u64, registry: &Registry, to: u64, made: &mut Vec<Arc<Batch>>) {
        loop {
            let Some(peer) = self.peers.get_mut(&to) else {
                return;
            };
            if !peer.takes_changes(registry) {
                return;
            }
            let batch = match made.iter().find(|batch| batch.from == peer.sent) {
                Some(batch) => Arc::clone(batch),
                None => {
                    let Some(batch) = registry.batch(peer.sent, BATCH_COUNT) else {
                        peer.waits = true;
                        return self.verify(now_ms, registry, to, true);
                    };
                    let batch = Arc::new(batch);
                    made.push(Arc::clone(&batch));
                    batch
                }
            };
            peer.sent = batch.through;
            peer.in_flight += 1;
            self.say(now_ms, to, Message::Changes(batch));
        }
    }

    fn on_changes(&mut self, now_ms: u64, registry: &mut Registry, from: u64, batch: Arc<Batch>) {
        let origin = batch.origin;
        // A received batch has no other owner, so this does not copy it.
        let (known, go_on) = match registry.apply(now_ms, Arc::unwrap_or_clone(batch)) {
            Ok(known) => (known, false),
            Err(BatchRefused::Gap { floor }) => (floor, true),
            Err(BatchRefused::Own) => return,
        };
        self.say(now_ms, from, Message::Known { origin, known, go_on });
    }

    /// Lets the registry forget removals and tombstones that every member has confirmed and that are saved on the disk.
    fn on_confirmed(&mut self, registry: &mut Registry) {
        if !self.members_known {
            return;
        }
        let mut confirmed = self.kept.unwrap_or(registry.newest());
        for member in self.members.iter().filter(|member| **member != self.me.node) {
            let peer = self.peers.get(member);
            confirmed = confirmed.min(peer.map(|peer| peer.confirmed).unwrap_or_default());
        }
        registry.confirmed(confirmed);
    }

    fn verify(&mut self, now_ms: u64, registry: &Registry, to: u64, begin_again: bool) {
        let sums = |digest: &Digest| Box::new(*digest.sums());
        let own = Heard {
            origin: self.me,
            known: registry.newest(),
            newest: registry.newest(),
            sums: sums(registry.own_digest()),
            silent_ms: 0,
            absent_ms: None,
        };
        let peers = self.peers.values();
        let living: BTreeMap<Origin, u64> = peers
            .filter_map(|peer| Some((peer.origin?, peer.heard_ms)))
            .collect();
        let ago = |since: Option<&u64>| since.map_or(0, |since| now_ms.saturating_sub(*since));
        let copies = registry.origins().filter_map(|(origin, known, _)| {
            let heard_ms = living.get(&origin);
            let last_ms = || self.absent.get(&origin).max(self.heard_ms.get(&origin));
            Some(Heard {
                origin,
                known,
                newest: registry.newest_of(origin),
                sums: sums(registry.digest_of(origin)?),
                silent_ms: ago(heard_ms),
                absent_ms: heard_ms.is_none().then(|| ago(last_ms())),
            })
        });
        let heard = std::iter::once(own).chain(copies).collect();
        let times = registry.times(now_ms);
        let lacks = self.lacks(now_ms);
        self.say(
            now_ms,
            to,
            Message::Verify {
                heard,
                times,
                lacks,
                begin_again,
            },
        );
    }

    /// Extends the deadlines of all instances when members were connected or lost: beats may now go to another node,
    /// and clients need time to reach it.
    fn watch_living(&mut self, now_ms: u64, registry: &mut Registry) {
        let living: BTreeSet<u64> = self.living().collect();
        if living != self.lived {
            self.lived = living;
            if !has(Bug::NoFreshDeadline) {
                registry.renew_deadlines(now_ms);
            }
        }
    }

    /// Drops the records of an unreachable origin once the grace period since its last message has ended.
    fn watch_absent(&mut self, now_ms: u64, registry: &mut Registry) {
        // A peer that has just connected may be able to reach an origin that this node cannot.
        let may_drop = self.sees_majority() && self.peers.values().all(|peer| peer.load_to.is_some());
        let origins: Vec<Origin> = registry.origins().map(|(origin, _, _)| origin).collect();
        // While records are still being fetched, the time for which their origin was unreachable is already known.
        let fetched = |origin: &Origin| self.peers.values().any(|peer| peer.pulls.contains_key(origin));
        self.absent
            .retain(|origin, _| origins.contains(origin) || fetched(origin));
        self.heard_ms
            .retain(|origin, _| origins.contains(origin) || fetched(origin));
        for origin in origins {
            let heard = self
                .peers
                .values()
                .any(|peer| peer.origin == Some(origin) || peer.hears.get(&origin) == Some(&true));
            if heard {
                self.absent.remove(&origin);
                registry.is_back(now_ms, origin);
                continue;
            }
            let heard_ms = self.heard_ms.get(&origin).copied();
            let since = *self.absent.entry(origin).or_insert(heard_ms.unwrap_or(now_ms));
            let since = since.max(heard_ms.unwrap_or_default());
            if now_ms >= since + TAKE_OVER_MS && may_drop {
                registry.take_over(now_ms, origin, heard_ms.unwrap_or_default());
            }
            let grace_ms = if has(Bug::NoGrace) { 0 } else { GRACE_MS };
            if now_ms >= since + grace_ms && may_drop && !has(Bug::GraceNeverEnds) {
                self.given_up.insert(origin.node, origin.boot);
                match registry.drop_origin(now_ms, origin) {
                    Dropped::All => drop(self.absent.remove(&origin)),
                    // The next poll continues.
                    Dropped::More => {}
                    // What is left is checked again after [`VERIFY_MS`].
                    Dropped::Covering => {
                        let again = (now_ms + VERIFY_MS).saturating_sub(GRACE_MS);
                        self.absent.insert(origin, again);
                    }
                }
            }
        }
    }

    /// Asks all peers for their digests again if a peer was lost while this node was loading from it. The others did
    /// not offer their copies of its records as long as it was connected.
    fn hear_out_again(&mut self, now_ms: u64) {
        if !std::mem::take(&mut self.lost) || !self.is_loading() {
            return;
        }
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        for id in peers {
            if let Some(peer) = self.peers.get_mut(&id) {
                peer.load_to = None;
            }
            self.say(now_ms, id, Message::AskVerify);
        }
    }

    /// Ends the loading phase. It ends when all members have sent their data. After [`LOAD_MS`] it ends even if members
    /// are missing, unless a peer with data is still sending.
    ///
    /// If no peer had complete data, this node waits for clients. If it held instances before, the length of the wait
    /// is already set. Otherwise it waits as long as the others do, since they only know what a few clients have
    /// registered so far. It also waits if it could not reach all members, because a missing one may know more. After
    /// the wait its data counts as complete.
    fn watch_load(&mut self, now_ms: u64, registry: &Registry) {
        let has_sent_all = |peer: &Peer| match (peer.origin, peer.load_to) {
            (Some(origin), Some(to)) => registry.known(origin) >= to && peer.pulls.is_empty(),
            _ => false,
        };
        let Some(since) = self.loading_since else {
            if !self.fed && now_ms < self.awaits_until_ms {
                let knows = |peer: &&Peer| peer.lacks.is_none() && peer.load_to.is_some();
                self.fed = self.peers.values().filter(knows).any(has_sent_all);
                // A peer that has begun to send its data may finish.
                if self.peers.values().any(|peer| knows(&peer)) {
                    self.awaits_until_ms = self.awaits_until_ms.max(now_ms + HEARS_OUT_MS);
                }
            }
            return;
        };
        if has(Bug::NoLoad) {
            self.loading_since = None;
        }
        let heard_out = |peer: &Peer| peer.lacks.is_some() || has_sent_all(peer);
        let all = self.members_known && self.peers.len() + 1 == self.members.len();
        let late = self.members_known && now_ms >= since + LOAD_MS;
        if (all || late) && self.peers.values().all(heard_out) {
            self.loading_since = None;
            self.fed = self.peers.values().any(|peer| peer.lacks.is_none());
            if self.awaits_until_ms == 0 && !has(Bug::NoCommonWait) {
                let awaited = self.peers.values().filter_map(|peer| peer.lacks);
                let longest_ms = awaited.map(|lacks| lacks.awaits_ms).max().unwrap_or_default();
                let alone_until_ms = if all { 0 } else { since + REDO_MS };
                self.awaits_until_ms = alone_until_ms.max(now_ms + longest_ms);
            }
        }
    }
}
