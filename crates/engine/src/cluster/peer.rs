//! A remote node to which this node sends messages: its address, its state and its lanes (one connection per message
//! class).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use raft::{Incarnation, Message, NodeId};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::dial::{Credentials, DialError};
use super::identity::ExpectedPeer;
use super::lane::{Lane, MessageClass, ReconnectSignal, rejection_reason};
use super::late_forwards::HeartbeatReplies;
use super::log_limiter::FailureLogLimiter;
use super::peer_handler::PeerService;
use super::rejection::HandshakeRejection;
use crate::clock;
use crate::priority_tasks::run_with_priority;
use crate::shutdown::Shutdown;

/// A remote node, in one incarnation (data directory), and the connections to it.
pub(super) struct Peer {
    id: NodeId,
    incarnation: Incarnation,
    credentials: Credentials,
    /// Whether the peer has connected but is not (yet) in the known membership. This node responds to such a non-member
    /// while it stays connected.
    is_non_member: bool,
    address: Mutex<String>,
    /// Incremented when all connections to this peer must be re-established.
    reconnects: watch::Sender<u64>,
    /// Incremented when the peer has not responded to a ping.
    ping_timeouts: watch::Sender<u64>,
    /// Incremented when the peer connects to this node, which interrupts the backoff of outgoing connection attempts.
    inbound_connections: watch::Sender<u64>,
    leaving: CancellationToken,
    /// Whether the tasks that maintain the Distro and forwarding streams to this peer were started.
    links_started: AtomicBool,
    lanes: [Arc<Lane>; 3],
    service: Arc<dyn PeerService>,
    last_error: Mutex<Option<String>>,
    /// Properties of the peer's most recent incoming connection.
    inbound_security: Mutex<InboundSecurity>,
    failures: FailureLogLimiter<String>,
    failed_dials: AtomicU64,
    pub(super) heartbeat_replies: Mutex<HeartbeatReplies>,
    last_stall: Mutex<Option<Stall>>,
}

/// A period in which the peer did not respond to a ping.
#[derive(Clone, Copy, Debug)]
enum Stall {
    Ongoing,
    Ended(Instant),
}

/// Security properties of an incoming connection from a peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct InboundSecurity {
    /// The connection does not use TLS.
    pub(super) is_plaintext: bool,
    /// The peer used a cluster token that is being rotated out.
    pub(super) has_old_token: bool,
}

/// State of a peer, for metrics, health checks and the console.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerConnectionStatus {
    /// ID of the peer.
    pub id: NodeId,
    /// Incarnation of the peer.
    pub incarnation: Incarnation,
    /// The address to which this node connects.
    pub address: String,
    /// Whether the peer is missing from the local membership.
    pub is_non_member: bool,
    /// Error of the last connection attempt; `None` after a successful one.
    pub last_error: Option<String>,
    /// Number of failed connection attempts.
    pub failed_dials: u64,
    /// Whether the peer connects in plaintext, although this node prefers TLS.
    pub uses_plaintext: bool,
    /// Whether the peer authenticates with a cluster token that is being rotated out.
    pub has_old_token: bool,
    /// State of the lanes to the peer: one connection per message class.
    pub lanes: Vec<LaneStatus>,
}

/// State of a lane (the connection for one message class). The counters start when the peer becomes known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LaneStatus {
    /// Class of the raft messages sent on this connection.
    pub class: MessageClass,
    /// Whether an authenticated connection to the peer is open.
    pub connected: bool,
    /// Connections established.
    pub connects: u64,
    /// Messages written to a connection.
    pub messages: u64,
    /// Total frame size of the written messages, in bytes.
    pub bytes: u64,
    /// Messages dropped because there was no connection, the queue was full, or the frame was too large.
    pub dropped: u64,
    /// Size of the queue in bytes.
    pub queued_bytes: usize,
}

/// Arguments to create a peer.
pub(super) struct PeerParams {
    pub(super) id: NodeId,
    pub(super) incarnation: Incarnation,
    pub(super) address: String,
    pub(super) is_non_member: bool,
    pub(super) credentials: Credentials,
    pub(super) service: Arc<dyn PeerService>,
}

impl Peer {
    /// Starts the peer's lanes, one connection task per message class. They stop on `shutdown` or
    /// [`Peer::mark_removed`].
    pub(super) fn start(parts: PeerParams, shutdown: &Shutdown) -> Arc<Peer> {
        let PeerParams {
            id,
            incarnation,
            address,
            is_non_member,
            credentials,
            service,
        } = parts;
        let (reconnects, _) = watch::channel(0);
        let (ping_timeouts, _) = watch::channel(0);
        let (inbound_connections, _) = watch::channel(0);
        let peer = Arc::new(Peer {
            id,
            incarnation,
            credentials,
            is_non_member,
            address: Mutex::new(address),
            reconnects,
            ping_timeouts,
            inbound_connections,
            leaving: CancellationToken::new(),
            links_started: AtomicBool::new(false),
            lanes: MessageClass::ALL.map(|class| Arc::new(Lane::new(class))),
            service,
            last_error: Mutex::new(None),
            inbound_security: Mutex::default(),
            failures: FailureLogLimiter::new(),
            failed_dials: AtomicU64::new(0),
            heartbeat_replies: Mutex::default(),
            last_stall: Mutex::new(None),
        });
        for lane in &peer.lanes {
            let lane = lane.clone();
            let peer = peer.clone();
            let stop = shutdown.wait_for_signal();
            drop(shutdown.spawn(run_with_priority(async move {
                tokio::select! {
                    () = Box::pin(lane.run(peer)) => {}
                    () = stop => {}
                }
            })));
        }
        peer
    }

    /// Adds a message to the queue for its class, or drops it.
    pub(super) fn enqueue(&self, message: Message, weight: usize) {
        let class = MessageClass::for_message(&message);
        for lane in &self.lanes {
            if lane.class == class {
                lane.queue.push(message, weight);
                return;
            }
        }
    }

    pub(super) fn id(&self) -> NodeId {
        self.id
    }

    pub(super) fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    pub(super) fn is_non_member(&self) -> bool {
        self.is_non_member
    }

    /// Returns true on the first call only, so that the Distro and forwarding streams to this peer are started once.
    pub(super) fn try_mark_links_started(&self) -> bool {
        !self.links_started.swap(true, Ordering::AcqRel)
    }

    pub(super) fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    pub(super) fn service(&self) -> &dyn PeerService {
        &*self.service
    }

    /// The node, incarnation and cluster expected at the peer's address.
    pub(super) fn expected_identity(&self) -> ExpectedPeer {
        ExpectedPeer {
            cluster_id: self.credentials.identity.cluster_id,
            node_id: Some(self.id),
            incarnation: Some(self.incarnation),
            newest: self
                .credentials
                .known_boots
                .newest_boot(self.id, self.incarnation),
        }
    }

    pub(super) fn address(&self) -> String {
        self.address.lock().clone()
    }

    /// Sets a new address for the same node.
    pub(super) fn set_address(&self, address: &str) {
        {
            let mut current = self.address.lock();
            if *current == address {
                return;
            }
            info!(peer = self.id.0, from = %current, to = address, "peer address changed");
            address.clone_into(&mut current);
        }
        self.reconnect();
    }

    /// Closes all connections to this peer and re-establishes them immediately.
    fn reconnect(&self) {
        self.reconnects.send_modify(|renewals| *renewals += 1);
    }

    /// Replaces the connections to this peer, and resets the streams on which it sends messages to this node.
    pub(super) fn on_ping_timeout(&self) {
        self.ping_timeouts.send_modify(|timeouts| *timeouts += 1);
        self.reconnect();
    }

    /// Records that the response to a ping is overdue.
    pub(super) fn begin_stall(&self) {
        *self.last_stall.lock() = Some(Stall::Ongoing);
    }

    /// Records that the peer has responded.
    pub(super) fn end_stall(&self) {
        if let Some(stall @ Stall::Ongoing) = &mut *self.last_stall.lock() {
            *stall = Stall::Ended(clock::now());
        }
    }

    /// The end of the latest stall, or the current time while it lasts.
    pub(super) fn last_stall(&self) -> Option<Instant> {
        self.last_stall.lock().map(|stall| match stall {
            Stall::Ongoing => clock::now(),
            Stall::Ended(at) => at,
        })
    }

    /// Subscribes to [`Peer::on_ping_timeout`].
    pub(super) fn watch_ping_timeouts(&self) -> watch::Receiver<u64> {
        self.ping_timeouts.subscribe()
    }

    /// Signals that the peer has connected to this node, so that outgoing connections in backoff retry immediately.
    pub(super) fn notify_inbound_connection(&self) {
        self.inbound_connections.send_modify(|calls| *calls += 1);
    }

    /// Records the properties of the peer's incoming connection.
    pub(super) fn record_inbound_security(&self, arrival: InboundSecurity) {
        *self.inbound_security.lock() = arrival;
    }

    fn prefers_tls(&self) -> bool {
        self.credentials.token.peer_tls().is_some_and(|tls| !tls.required)
    }

    /// Subscribes to [`Peer::notify_inbound_connection`].
    pub(super) fn watch_inbound_connections(&self) -> ReconnectSignal {
        self.inbound_connections.subscribe()
    }

    /// Subscribes to [`Peer::reconnect`].
    pub(super) fn watch_reconnects(&self) -> ReconnectSignal {
        self.reconnects.subscribe()
    }

    /// Whether the connection for control messages is established, so that heartbeats reach the peer.
    pub(super) fn is_connected(&self) -> bool {
        self.lanes.iter().any(|lane| {
            lane.class == MessageClass::Control && lane.connected.load(std::sync::atomic::Ordering::Acquire)
        })
    }

    /// Marks the node as no longer a member. The connections to it close after sending their queued messages.
    pub(super) fn mark_removed(&self) {
        self.leaving.cancel();
    }

    pub(super) fn is_removed(&self) -> bool {
        self.leaving.is_cancelled()
    }

    pub(super) async fn wait_until_removed(&self) {
        self.leaving.cancelled().await;
    }

    pub(super) fn clear_failure(&self) {
        *self.last_error.lock() = None;
    }

    pub(super) fn record_failure(&self, error: DialError) {
        self.failed_dials.fetch_add(1, Ordering::Relaxed);
        if let Some(rejected) = rejection_reason(&error) {
            if let HandshakeRejection::StaleDataDirectory { node, seen, .. } = rejected
                && *node == self.credentials.identity.node_id
            {
                self.service.on_stale_data_directory(self.id, *seen);
            }
            self.service.on_rejected_by_peer(self.id, rejected);
        }
        *self.last_error.lock() = Some(error.to_string());
    }

    /// Logs a failed connection attempt, at most once per minute for each reason.
    pub(super) fn log_failure(&self, error: &DialError) {
        if rejection_reason(error).is_some_and(HandshakeRejection::is_member_mismatch)
            && !self.service.has_current_membership()
        {
            return;
        }
        let sentence = error.to_string();
        if let Some(silent) = self.failures.record(sentence.clone(), clock::now()) {
            let cause = std::error::Error::source(error).map(ToString::to_string);
            warn!(
                peer = self.id.0,
                silent, cause, "failed to connect to peer: {sentence}"
            );
        }
    }

    pub(super) fn status(&self) -> PeerConnectionStatus {
        let lanes = self.lanes.iter().map(|lane| LaneStatus {
            class: lane.class,
            connected: lane.connected.load(Ordering::Acquire),
            connects: lane.connects.load(Ordering::Relaxed),
            messages: lane.messages.load(Ordering::Relaxed),
            bytes: lane.bytes.load(Ordering::Relaxed),
            dropped: lane.queue.dropped_count(),
            queued_bytes: lane.queue.queued_bytes(),
        });
        let arrival = *self.inbound_security.lock();
        PeerConnectionStatus {
            id: self.id,
            incarnation: self.incarnation,
            address: self.address(),
            is_non_member: self.is_non_member,
            last_error: self.last_error.lock().clone(),
            failed_dials: self.failed_dials.load(Ordering::Relaxed),
            uses_plaintext: arrival.is_plaintext && self.prefers_tls(),
            has_old_token: arrival.has_old_token,
            lanes: lanes.collect(),
        }
    }
}
