//! The server side of the peer protocol. It decides what an incoming connection may do.
//!
//! A new connection is unauthenticated. It can use only one path of this module, the handshake, and only once. All
//! other paths get the same response as unknown paths, so a port scanner cannot detect them. They become available
//! after the handshake:
//!
//! | path | caller | content |
//! |---|---|---|
//! | `/rnacos.cluster.Peer/Handshake` | unauthenticated | [`super::handshake`] |
//! | `/rnacos.cluster.Peer/Raft` | member | message frames, unidirectional, until either side closes the stream |
//! | `/rnacos.cluster.Peer/Call` | depends on the call | one `cluster.Call`, one `cluster.CallReply` |
//! | `/rnacos.cluster.Peer/Distro`, `/Forward` | member | [`super::link`]: frames, bidirectional |

use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::{Bytes, BytesMut};
use h2::server::SendResponse;
use h2::{Ping, PingPong, RecvStream};
use http::{Request, Response, StatusCode};
use raft::{Body, Message, NodeId};
use tokio::sync::{Mutex as AsyncMutex, watch};
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info, warn};

use super::calls::{Call, CallDecodeError, CallRejectionReason, CallReply};
use super::clone_detection::{KnownBoots, LIVENESS_PING_TIMEOUT};
use super::flow_control::{StreamError, next_chunk, next_frame, read_all, send_all};
use super::handshake::{self, Frame, HandshakeResult};
use super::identity::{CallerKind, ExpectedPeer, LocalIdentity, PeerIdentity};
use super::limits::{
    CALL_BYTES_MAX, PEER_CALL_TIMEOUT, PEER_HANDSHAKE_TIMEOUT, PEER_PROTOCOL_VERSION, PING_INTERVAL,
};
use super::link::{LinkKind, Links};
use super::log_limiter::FailureLogLimiter;
use super::peer::InboundSecurity;
use super::peer_handler::{BoxFuture, PeerService};
use super::rejection::HandshakeRejection;
use super::token::{ClusterToken, fresh_nonce};
use super::transport::Transport;
use super::wire::{self, DecodeError, MessageFrameDecoder};
use crate::clock;
use crate::priority_tasks::run_with_priority;
use crate::shutdown::Shutdown;
use crate::tls::peer::ChannelBinding;

pub(super) const HANDSHAKE_PATH: &str = "/rnacos.cluster.Peer/Handshake";
pub(super) const RAFT_PATH: &str = "/rnacos.cluster.Peer/Raft";
pub(super) const CALL_PATH: &str = "/rnacos.cluster.Peer/Call";

/// Returns whether an address belongs to this machine.
pub type LocalAddressCheck = fn(IpAddr) -> bool;

/// The default [`LocalAddressCheck`]: loopback addresses.
pub fn is_loopback(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback()
}

/// The server side of the peer protocol, shared by all connections.
pub struct PeerServer {
    local: LocalIdentity,
    token: ClusterToken,
    service: Arc<dyn PeerService>,
    /// Notified of incoming connections, so that it can respond to nodes that are not (yet) in the local membership.
    /// `None` while this node is not part of a cluster.
    transport: Option<Transport>,
    /// Handles requests for Distro and forwarding streams. While it is `None`, their paths do not exist.
    links: Option<Links>,
    is_local: LocalAddressCheck,
    known_boots: KnownBoots,
    failures: FailureLogLimiter<IpAddr>,
    /// Rate-limits log lines about nodes that authenticated but were rejected.
    rejected_callers: FailureLogLimiter<(IpAddr, NodeId)>,
    counts: PeerServerCounters,
    stop: Shutdown,
}

/// Peer server counters since the start of the process.
#[derive(Debug, Default)]
pub struct PeerServerCounters {
    /// Connections that were authenticated and accepted.
    pub admitted: AtomicU64,
    /// Handshakes that were rejected or not completed.
    pub refused: AtomicU64,
    /// Raft messages delivered to the service.
    pub messages: AtomicU64,
    /// Bytes of received frames.
    pub bytes: AtomicU64,
    /// Messages of unknown kinds. They are ignored, because a newer version may send them.
    pub unknown: AtomicU64,
    /// Streams closed because of malformed data.
    pub malformed: AtomicU64,
}

impl PeerServer {
    /// Creates the peer server for this node. `stop` closes all open streams.
    pub fn new(
        local: LocalIdentity,
        token: ClusterToken,
        service: Arc<dyn PeerService>,
        transport: Option<Transport>,
        stop: Shutdown,
    ) -> PeerServer {
        PeerServer {
            local,
            token,
            service,
            transport,
            links: None,
            is_local: is_loopback,
            known_boots: KnownBoots::new(Vec::new()),
            failures: FailureLogLimiter::new(),
            rejected_callers: FailureLogLimiter::new(),
            counts: PeerServerCounters::default(),
            stop,
        }
    }

    /// Overrides the check whether an address belongs to this machine. For tests, which run on loopback.
    #[must_use]
    pub fn with_local_address_check(mut self, is_local: LocalAddressCheck) -> PeerServer {
        self.is_local = is_local;
        self
    }

    /// Sets the latest known boot record of each member, for detecting copied data directories.
    #[must_use]
    pub fn with_known_boots(mut self, starts: KnownBoots) -> PeerServer {
        self.known_boots = starts;
        self
    }

    /// Allows members to open Distro and request forwarding streams.
    #[must_use]
    pub fn with_links(mut self, links: Links) -> PeerServer {
        self.links = Some(links);
        self
    }

    /// Connection and message counters since the start of the process.
    pub fn counters(&self) -> &PeerServerCounters {
        &self.counts
    }

    /// Registers a new connection from `remote`, which is not authenticated yet.
    pub fn register_connection(self: &Arc<PeerServer>, remote: SocketAddr) -> Arc<InboundConnection> {
        let (auth_state, _) = watch::channel(PeerAuthState::Unauthenticated);
        Arc::new(InboundConnection {
            server: self.clone(),
            remote,
            auth_state,
            channel: OnceLock::new(),
            handshake_started: AtomicBool::new(false),
            connected_member: OnceLock::new(),
            pings: AsyncMutex::new(None),
        })
    }

    /// Logs a connection failure, at most once per minute for each remote address. Received data is never logged.
    fn log_failure(&self, remote: SocketAddr, reason: &str) {
        self.counts.refused.fetch_add(1, Ordering::Relaxed);
        if let Some(silent) = self.failures.record(remote.ip(), clock::now()) {
            warn!(%remote, silent, "incoming peer connection failed: {reason}");
        }
    }
}

/// Authentication state of a connection.
#[derive(Clone, Debug)]
pub enum PeerAuthState {
    /// Not authenticated.
    Unauthenticated,
    /// Authenticated and accepted.
    Authenticated(Arc<PeerIdentity>),
    /// The handshake failed; the connection must be closed.
    Failed,
}

/// State of one incoming connection, for its entire lifetime.
pub struct InboundConnection {
    server: Arc<PeerServer>,
    remote: SocketAddr,
    auth_state: watch::Sender<PeerAuthState>,
    /// Identifies the TLS session, if the connection uses TLS.
    channel: OnceLock<ChannelBinding>,
    /// Set when the handshake begins. Only one handshake is allowed per connection.
    handshake_started: AtomicBool,
    /// The member that was reported to the transport as connected. The transport is notified again when the
    /// connection closes.
    connected_member: OnceLock<Arc<PeerIdentity>>,
    /// Sends pings to check whether the remote process is still alive.
    pings: AsyncMutex<Option<PingPong>>,
}

/// A request and its response handle.
pub type PeerRequestExchange = (Request<RecvStream>, SendResponse<Bytes>);

impl InboundConnection {
    /// Marks the connection as using TLS. `channel` binds the authentication to this TLS session.
    pub fn set_tls_binding(&self, channel: ChannelBinding) {
        let _first = self.channel.set(channel);
    }

    /// Subscribes to the authentication state.
    pub fn auth_state(&self) -> watch::Receiver<PeerAuthState> {
        self.auth_state.subscribe()
    }

    /// Attaches the HTTP/2 handle for pinging the remote node. Called by the task that drives the connection.
    pub fn attach_ping_handle(&self, pings: PingPong) {
        if let Ok(mut place) = self.pings.try_lock() {
            *place = Some(pings);
        }
    }

    /// Returns whether the remote process responds to a ping. `None` if the connection is closed or too new to be
    /// pinged.
    pub(super) async fn responds_to_ping(&self) -> Option<bool> {
        let mut pings = self.pings.lock().await;
        let pings = pings.as_mut()?;
        // An error means that an earlier ping is still outstanding; the response to that ping also proves liveness.
        let _ = pings.send_ping(Ping::opaque());
        match timeout(LIVENESS_PING_TIMEOUT, poll_fn(|cx| pings.poll_pong(cx))).await {
            Ok(Ok(_)) => Some(true),
            Ok(Err(_)) => None,
            Err(_) => Some(false),
        }
    }

    /// Remote address of the connection.
    pub(super) fn remote(&self) -> SocketAddr {
        self.remote
    }

    /// Closes the connection.
    pub(super) fn close(&self) {
        self.auth_state.send_replace(PeerAuthState::Failed);
    }

    /// Returns the future that handles this request.
    ///
    /// # Errors
    /// Returns the request if this connection may not use its path. It must then be treated like a request for an
    /// unknown path.
    pub fn route(
        self: &Arc<InboundConnection>,
        exchange: PeerRequestExchange,
    ) -> Result<BoxFuture<'static, ()>, Box<PeerRequestExchange>> {
        let path = exchange.0.uri().path();
        let standing = self.auth_state.borrow().clone();
        match standing {
            PeerAuthState::Unauthenticated if path == HANDSHAKE_PATH && self.try_begin_handshake() => {
                Ok(Box::pin(self.clone().run_server_handshake(exchange)))
            }
            PeerAuthState::Authenticated(from) if path == RAFT_PATH && from.kind == CallerKind::Member => Ok(
                Box::pin(run_with_priority(self.clone().receive_messages(from, exchange))),
            ),
            PeerAuthState::Authenticated(from) if path == CALL_PATH => {
                Ok(Box::pin(self.clone().handle_call(from, exchange)))
            }
            PeerAuthState::Authenticated(from) if from.kind == CallerKind::Member => {
                self.route_link_request(from, exchange)
            }
            _ => Err(Box::new(exchange)),
        }
    }

    fn route_link_request(
        &self,
        from: Arc<PeerIdentity>,
        exchange: PeerRequestExchange,
    ) -> Result<BoxFuture<'static, ()>, Box<PeerRequestExchange>> {
        match (&self.server.links, LinkKind::from_path(exchange.0.uri().path())) {
            (Some(links), Some(kind)) => Ok(Box::pin(links.clone().accept(from, kind, exchange))),
            _ => Err(Box::new(exchange)),
        }
    }

    /// Marks the handshake as started. Returns true on the first call only.
    fn try_begin_handshake(&self) -> bool {
        !self.handshake_started.swap(true, Ordering::AcqRel)
    }

    async fn run_server_handshake(self: Arc<InboundConnection>, exchange: PeerRequestExchange) {
        let standing = match timeout(PEER_HANDSHAKE_TIMEOUT, self.try_handshake(exchange)).await {
            Ok(Ok(Some(peer))) => PeerAuthState::Authenticated(peer),
            Ok(Ok(None)) => PeerAuthState::Failed,
            Ok(Err(error)) => {
                self.server.log_failure(
                    self.remote,
                    &format!("the connection was closed during the handshake: {error}"),
                );
                PeerAuthState::Failed
            }
            Err(_) => {
                self.server.log_failure(self.remote, "the handshake timed out");
                PeerAuthState::Failed
            }
        };
        self.auth_state.send_replace(standing);
    }

    /// Runs the server side of the handshake. Returns `None` if the caller was rejected, after sending it the reason
    /// and logging the failure.
    async fn try_handshake(
        self: &Arc<InboundConnection>,
        exchange: PeerRequestExchange,
    ) -> Result<Option<Arc<PeerIdentity>>, StreamError> {
        let (request, mut respond) = exchange;
        let mut body = request.into_body();
        let mut reply = respond.send_response(Response::new(()), false)?;
        if !self.server.token.is_set() && !(self.server.is_local)(self.remote.ip()) {
            self.server.log_failure(
                self.remote,
                "the peer is on another machine and this node has no cluster token: set RNACOS_CLUSTER_TOKEN to the \
                 same secret on every node",
            );
            send_all(
                &mut reply,
                Frame::Rejected(HandshakeRejection::LoopbackOnly).to_bytes(),
                true,
            )
            .await?;
            return Ok(None);
        }
        let channel = self.channel.get();
        let is_remote = !(self.server.is_local)(self.remote.ip());
        let needs_tls = self.server.token.peer_tls().is_some_and(|tls| tls.required);
        if needs_tls && is_remote && channel.is_none() {
            self.server.log_failure(
                self.remote,
                "the peer does not use TLS, but this node has RNACOS_PEER_TLS=require",
            );
            send_all(
                &mut reply,
                Frame::Rejected(HandshakeRejection::TlsNeeded).to_bytes(),
                true,
            )
            .await?;
            return Ok(None);
        }
        let challenge = fresh_nonce();
        send_all(&mut reply, Frame::Challenge(challenge).to_bytes(), false).await?;
        let Frame::Hello(proof, hello) = next_frame(&mut body, &mut BytesMut::new()).await? else {
            return Err(StreamError::BadFrame);
        };
        let server = self.server.local.get();
        let token = &self.server.token.bound_to_tls_session(channel);
        let mut verdict = handshake::verify_hello(token, &server, &challenge, &proof, &hello);
        if let (Ok(_), Some((CallerKind::Member, caller, _))) = (&verdict.result, &verdict.caller)
            && let Err(rejected) = self.server.known_boots.check_caller(self, caller).await
        {
            verdict.result = Err(rejected);
            let proved = token.with_secret_at_index(verdict.secret_index);
            verdict.reply = handshake::build_reply(&proved, &server, &challenge, &hello, &verdict.result);
        }
        let frame = verdict.reply.to_bytes();
        let peer = self.report_handshake_result(verdict);
        if let Some(peer) = &peer {
            // Set the authentication state before responding, so that the caller's next request is accepted.
            self.auth_state
                .send_replace(PeerAuthState::Authenticated(peer.clone()));
        }
        send_all(&mut reply, frame, true).await?;
        Ok(peer)
    }

    /// Reports the result of a handshake to the service and the log.
    fn report_handshake_result(&self, verdict: HandshakeResult) -> Option<Arc<PeerIdentity>> {
        let Some((kind, identity, target)) = verdict.caller else {
            let reason = verdict
                .result
                .err()
                .map(|rejected| rejection_log_reason(&rejected))
                .unwrap_or_default();
            self.server.log_failure(self.remote, reason);
            return None;
        };
        let version = verdict.result.as_ref().copied().unwrap_or(PEER_PROTOCOL_VERSION);
        let peer = Arc::new(PeerIdentity {
            kind,
            version,
            identity,
            remote: self.remote,
        });
        if let Err(rejected) = verdict.result {
            self.report_rejected_caller(&peer, &target, &rejected);
            return None;
        }
        self.server.counts.admitted.fetch_add(1, Ordering::Relaxed);
        debug!(node = peer.identity.node_id.0, kind = ?peer.kind, remote = %self.remote, "accepted peer connection");
        self.server
            .token
            .resolver
            .record_source(&peer.identity.address, self.remote.ip());
        if kind == CallerKind::Member {
            if let Some(seen) = target.conflicting_boot(&self.server.local.get()) {
                self.server
                    .service
                    .on_stale_data_directory(peer.identity.node_id, seen);
            }
            if let Some(transport) = &self.server.transport
                && self.connected_member.set(peer.clone()).is_ok()
            {
                let arrival = InboundSecurity {
                    is_plaintext: self.channel.get().is_none(),
                    has_old_token: self.server.token.is_being_rotated_out(verdict.secret_index),
                };
                transport.on_peer_connected(&peer, arrival);
            }
            self.server.service.on_peer_authenticated(&peer);
        }
        Some(peer)
    }

    fn report_rejected_caller(
        &self,
        peer: &PeerIdentity,
        target: &ExpectedPeer,
        rejected: &HandshakeRejection,
    ) {
        self.server.counts.refused.fetch_add(1, Ordering::Relaxed);
        let who = (self.remote.ip(), peer.identity.node_id);
        if let Some(silent) = self.server.rejected_callers.record(who, clock::now()) {
            let node = peer.identity.node_id.0;
            let address = &peer.identity.address;
            let kind = peer.kind;
            let remote = self.remote;
            if rejected.needs_operator_action() {
                warn!(
                    node,
                    address,
                    ?kind,
                    %remote,
                    silent,
                    "rejected peer connection. Response sent to the peer: {rejected}"
                );
            } else {
                info!(
                    node,
                    address,
                    ?kind,
                    %remote,
                    silent,
                    "rejected peer connection. Response sent to the peer: {rejected}"
                );
            }
        }
        self.server.service.on_caller_rejected(peer, target, rejected);
    }

    /// Reads frames until the stream ends. A malformed frame closes only this stream, not the connection.
    async fn receive_messages(
        self: Arc<InboundConnection>,
        from: Arc<PeerIdentity>,
        exchange: PeerRequestExchange,
    ) {
        let (request, mut respond) = exchange;
        let mut body = request.into_body();
        let Ok(mut reply) = respond.send_response(Response::new(()), false) else {
            return;
        };
        let opened = clock::now();
        let mut unframer = MessageFrameDecoder::default();
        let stop = self.server.stop.wait_for_signal();
        tokio::pin!(stop);
        let unresponsive = self.wait_until_unresponsive(&from);
        tokio::pin!(unresponsive);
        loop {
            let chunk = tokio::select! {
                chunk = next_chunk(&mut body) => chunk,
                () = &mut stop => break,
                // The sender may be paused. When it resumes, it would deliver forwarded writes whose clients have given
                // up, and these would revert newer values. The reset makes it drop its queue.
                () = &mut unresponsive => return reply.send_reset(h2::Reason::CANCEL),
            };
            let Ok(Some(chunk)) = chunk else { break };
            if matches!(*self.auth_state.borrow(), PeerAuthState::Failed) {
                break;
            }
            let mut messages = Vec::new();
            let decoded = self.decode_chunk(&from, &mut unframer, &chunk, &mut messages);
            if self.has_late_proposals(&from, opened, &messages) {
                debug!(
                    node = from.identity.node_id.0,
                    "dropped forwarded proposals that may be late"
                );
                // More of them may follow, so the stream must end too.
                return reply.send_reset(h2::Reason::CANCEL);
            }
            // Deliver the valid messages that preceded a malformed one.
            self.deliver(&from, messages);
            if let Err(error) = decoded {
                self.server.counts.malformed.fetch_add(1, Ordering::Relaxed);
                if let Some(silent) = self.server.failures.record(self.remote.ip(), clock::now()) {
                    let node = from.identity.node_id.0;
                    warn!(
                        node,
                        remote = %self.remote,
                        silent,
                        "closed peer stream because of invalid data: {error}"
                    );
                }
                reply.send_reset(h2::Reason::PROTOCOL_ERROR);
                return;
            }
        }
        let _ = reply.send_data(Bytes::new(), true);
    }

    /// Completes when a ping to the sender times out.
    async fn wait_until_unresponsive(&self, from: &PeerIdentity) {
        let transport = self.server.transport.as_ref();
        loop {
            let member = transport.and_then(|transport| transport.member(from.identity.node_id));
            if let Some(mut timeouts) = member.map(|member| member.watch_ping_timeouts())
                && timeouts.changed().await.is_ok()
            {
                return;
            }
            // This node may not know yet that the sender is a member.
            sleep(PING_INTERVAL).await;
        }
    }

    /// Records the heartbeat replies among the messages of a stream, and checks their forwarded proposals.
    fn has_late_proposals(&self, from: &PeerIdentity, opened: Instant, messages: &[Message]) -> bool {
        let transport = self.server.transport.as_ref();
        let member = || transport?.member(from.identity.node_id);
        for message in messages {
            if matches!(message.body, Body::HeartbeatReply(_))
                && let Some(member) = member()
            {
                member.heartbeat_replies.lock().record(message.term, clock::now());
            }
        }

        let oldest = messages
            .iter()
            .find(|message| matches!(message.body, Body::Forward(_)));
        if let Some(oldest) = oldest
            && let Some(member) = member()
        {
            return member
                .heartbeat_replies
                .lock()
                .may_be_late(oldest.term, opened, clock::now());
        }
        false
    }

    fn decode_chunk(
        &self,
        from: &Arc<PeerIdentity>,
        unframer: &mut MessageFrameDecoder,
        chunk: &[u8],
        messages: &mut Vec<Message>,
    ) -> Result<(), DecodeError> {
        let counts = &self.server.counts;
        let result = unframer.feed(chunk, |frame| match wire::decode(frame) {
            Ok(message) if is_sent_by_peer(from, &message) => {
                messages.push(message);
                Ok(())
            }
            Ok(_) => Err(DecodeError::Malformed(
                "the sender of the raft message is not the authenticated peer",
            )),
            Err(DecodeError::Unknown) => {
                counts.unknown.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }
            Err(error) => Err(error),
        });
        counts.bytes.fetch_add(chunk.len() as u64, Ordering::Relaxed);
        result
    }

    fn deliver(&self, from: &PeerIdentity, messages: Vec<Message>) {
        if !messages.is_empty() {
            let delivered = &self.server.counts.messages;
            delivered.fetch_add(messages.len() as u64, Ordering::Relaxed);
            self.server.service.on_raft_messages(from, messages);
        }
    }

    async fn handle_call(
        self: Arc<InboundConnection>,
        from: Arc<PeerIdentity>,
        exchange: PeerRequestExchange,
    ) {
        let (request, mut respond) = exchange;
        let mut body = request.into_body();
        let work = async {
            let bytes = read_all(&mut body, CALL_BYTES_MAX).await?;
            let reply = self.execute_call(&from, &bytes).await;
            let mut stream = respond.send_response(Response::new(()), false)?;
            send_all(&mut stream, Bytes::from(reply.encode()), true).await
        };
        let outcome = tokio::select! {
            outcome = timeout(PEER_CALL_TIMEOUT, work) => outcome,
            () = self.server.stop.wait_for_signal() => return,
        };
        match outcome {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                debug!(remote = %self.remote, "failed to respond to peer request: {error}")
            }
            Err(_) => {
                let mut late = Response::new(());
                *late.status_mut() = StatusCode::GATEWAY_TIMEOUT;
                let _ = respond.send_response(late, true);
            }
        }
    }

    async fn execute_call(&self, from: &PeerIdentity, bytes: &[u8]) -> CallReply {
        let call = match Call::decode(bytes) {
            Ok(call) => call,
            Err(error @ CallDecodeError::Unknown) => {
                return CallReply::rejection(
                    CallRejectionReason::UnknownCall,
                    format!("{error}: upgrade the node that received the request"),
                );
            }
            Err(error @ CallDecodeError::Malformed) => {
                return CallReply::rejection(CallRejectionReason::UnknownCall, error.to_string());
            }
        };
        if !call.is_allowed_for_caller(from.kind) {
            return CallReply::rejection(
                CallRejectionReason::NotAllowed,
                "a joining node or CLI command is not allowed to send this type of peer request",
            );
        }
        self.server.service.call(from, call).await
    }
}

impl Drop for InboundConnection {
    fn drop(&mut self) {
        if let (Some(peer), Some(transport)) = (self.connected_member.get(), &self.server.transport) {
            transport.on_peer_disconnected(peer);
        }
    }
}

/// Returns whether the sender named in a raft message is the authenticated peer: the same node, incarnation and restart
/// counter.
fn is_sent_by_peer(peer: &PeerIdentity, message: &Message) -> bool {
    let identity = &peer.identity;
    let sender = &message.sender;
    sender.id == identity.node_id
        && sender.incarnation == identity.incarnation
        && sender.boot == identity.boot
}

/// The rejection reason for this node's log. The rejected node shows the message of the `HandshakeRejection` instead.
fn rejection_log_reason(rejected: &HandshakeRejection) -> &'static str {
    match rejected {
        HandshakeRejection::TokenUnset => {
            "the peer uses a cluster token, but this node has none: set RNACOS_CLUSTER_TOKEN to the same secret on \
             every node"
        }
        HandshakeRejection::TokenMissing => {
            "the peer has no cluster token, but this node has one: set RNACOS_CLUSTER_TOKEN to the same secret on \
             every node"
        }
        HandshakeRejection::TokenWrong => {
            "the peer has a different cluster token: set RNACOS_CLUSTER_TOKEN to the same secret on every node"
        }
        _ => "failed to decode the handshake of the peer: check that the node versions are compatible",
    }
}
