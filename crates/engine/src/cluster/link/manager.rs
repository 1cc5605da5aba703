//! Opens, reads, writes and closes the bidirectional streams (links) between this node and its peers.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{BufMut, Bytes, BytesMut};
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http::{Response, StatusCode};
use parking_lot::Mutex;
use raft::NodeId;
use tracing::{debug, warn};

use super::super::flow_control::{StreamError, next_chunk, send_all, wait_for_send_capacity};
use super::super::identity::PeerIdentity;
use super::super::limits::SEND_BATCH_BYTES_MAX;
use super::super::log_limiter::FailureLogLimiter;
use super::super::peer::Peer;
use super::super::server::PeerRequestExchange;
use super::super::transport::Transport;
use super::frames::LinkFrameDecoder;
use super::outbound;
use super::{Link, LinkId, LinkKind, LinkService, MalformedFrame};
use crate::clock;
use crate::shutdown::Shutdown;

/// Frames below this size are copied into a shared buffer, so that they are sent in batches.
const FRAME_COPY_THRESHOLD_BYTES: usize = 16 << 10;

/// All links (bidirectional peer streams) of a node. Clones share the same state.
#[derive(Clone)]
pub struct Links(Arc<LinkManager>);

/// Shared state of all bidirectional peer streams (links) of a node.
pub(in crate::cluster) struct LinkManager {
    pub(super) transport: Transport,
    service: Arc<dyn LinkService>,
    pub(super) shutdown: Shutdown,
    /// Links that were reported to the service as opened but not yet as closed: at most one per peer and kind.
    open: Mutex<BTreeMap<(LinkKind, NodeId), Link>>,
    /// Number of [`Links::reset`] calls for each link kind.
    epochs: [AtomicU64; 2],
    newest: AtomicU64,
    counts: LinkCounts,
    malformed: FailureLogLimiter<NodeId>,
}

/// Peer link counters since the start of the process.
#[derive(Debug, Default)]
pub struct LinkCounts {
    /// Number of peer links that were established.
    pub opened: AtomicU64,
    /// Number of received frames that were passed to the [`LinkService`].
    pub received: AtomicU64,
    /// Total size of the received frames, in bytes.
    pub received_bytes: AtomicU64,
    /// Frames written to connections.
    pub sent: AtomicU64,
    /// Total size of the sent frames, in bytes.
    pub sent_bytes: AtomicU64,
    /// Links ended because of malformed frames.
    pub malformed: AtomicU64,
    /// Links ended because this process had been suspended, detected by [`LinkService::is_stale_after_process_pause`]
    /// or reported by [`Links::reset`].
    pub closed_after_suspension: AtomicU64,
}

/// State of a link, for metrics and the console.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkStatus {
    /// The kind of frames that the link carries.
    pub kind: LinkKind,
    /// The node at the other end.
    pub peer: NodeId,
    /// The ID of the link.
    pub id: LinkId,
    /// Size of the frames that are queued but not yet written, in bytes. See `Link::queued_bytes`.
    pub waiting_bytes: usize,
}

/// Reason why a link ended.
#[derive(Debug)]
pub(super) enum LinkEndReason {
    /// The link was closed, replaced by a newer link, or reset before it was established.
    Closed,
    /// This process had been suspended for too long.
    Suspended,
    /// The connection failed, or the peer closed it.
    Broken(StreamError),
    /// The peer sent a malformed frame.
    Malformed(String),
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Links").field(&self.link_statuses()).finish()
    }
}

impl Links {
    /// Maintains links to all members known to `transport`, and tracks membership changes. This node connects to
    /// members with a higher ID. Members with a lower ID connect to this node
    /// ([`super::super::PeerServer::with_links`]). All links are closed on `shutdown`.
    pub fn new(transport: &Transport, service: Arc<dyn LinkService>, shutdown: Shutdown) -> Links {
        let hub = Arc::new(LinkManager {
            transport: transport.clone(),
            service,
            shutdown,
            open: Mutex::default(),
            epochs: Default::default(),
            newest: AtomicU64::new(0),
            counts: LinkCounts::default(),
            malformed: FailureLogLimiter::new(),
        });
        transport.attach_links(&hub);
        Links(hub)
    }

    /// Closes all links of a kind immediately. Frames that were already read or buffered are neither delivered nor
    /// sent, except one whose delivery is in progress. New links are opened immediately.
    ///
    /// A caller that detects that its process was suspended must call this *before*
    /// [`LinkService::is_stale_after_process_pause`] returns false again. No stale frame is then processed, because a
    /// reader first checks `is_stale_after_process_pause` and then whether its link was closed:
    ///
    /// - If `is_stale_after_process_pause` is false because the service has detected the suspension, the reset has
    ///   already happened, and the link is closed.
    /// - If `is_stale_after_process_pause` is false because there was no suspension yet, the frame is not stale.
    ///
    /// A link that is still being established could contain frames that were sent during the suspension. It records the
    /// reset count from before its peer could send anything. If the count has changed, the link is not established.
    pub fn reset(&self, kind: LinkKind) {
        self.0.link_reset_counter(kind).fetch_add(1, Ordering::SeqCst);
        let open = self.0.open.lock();
        for link in open.values().filter(|link| link.kind() == kind) {
            self.0
                .counts
                .closed_after_suspension
                .fetch_add(1, Ordering::Relaxed);
            link.close();
        }
    }

    /// Link counters since the start of the process.
    pub fn counts(&self) -> &LinkCounts {
        &self.0.counts
    }

    /// The established links, by kind and peer.
    pub fn link_statuses(&self) -> Vec<LinkStatus> {
        let open = self.0.open.lock();
        open.values()
            .map(|link| LinkStatus {
                kind: link.kind(),
                peer: link.peer(),
                id: link.id(),
                waiting_bytes: link.queued_bytes(),
            })
            .collect()
    }

    /// Handles a member's request to open a bidirectional stream (link).
    pub(in crate::cluster) async fn accept(
        self,
        from: Arc<PeerIdentity>,
        kind: LinkKind,
        (request, mut respond): PeerRequestExchange,
    ) {
        let hub = &*self.0;
        // Read the reset count (epoch) and the peer state before responding, because the peer sends no frames until it
        // has the response.
        let epoch = hub.reset_count(kind);
        let Some(peer) = hub.member_allowed_to_open_link(&from) else {
            return reject_link(respond);
        };
        let mut renewal = peer.watch_reconnects();
        let Ok(mut stream) = respond.send_response(Response::new(()), false) else {
            return;
        };
        let link = hub.create_link(kind, peer.id(), epoch);
        let mut body = request.into_body();
        let end = tokio::select! {
            biased;
            end = hub.run_link(&link, &mut body, &mut stream) => end,
            () = peer.wait_until_removed() => LinkEndReason::Closed,
            // The peer did not respond to pings, or it has a new address.
            _ = renewal.changed() => LinkEndReason::Closed,
            () = hub.shutdown.wait_for_signal() => LinkEndReason::Closed,
        };
        hub.record_link_closed(&link, &end);
        stream.send_reset(end.http2_reset_reason());
    }
}

fn reject_link(mut respond: SendResponse<Bytes>) {
    let mut rejection = Response::new(());
    *rejection.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    let _ = respond.send_response(rejection, true);
}

impl LinkEndReason {
    pub(super) fn http2_reset_reason(&self) -> Reason {
        match self {
            LinkEndReason::Malformed(_) => Reason::PROTOCOL_ERROR,
            LinkEndReason::Closed | LinkEndReason::Suspended | LinkEndReason::Broken(_) => Reason::CANCEL,
        }
    }
}

impl From<StreamError> for LinkEndReason {
    fn from(error: StreamError) -> LinkEndReason {
        LinkEndReason::Broken(error)
    }
}

impl LinkManager {
    /// Called when the transport's members have changed. Starts links to new members with a higher ID. The tasks for
    /// members that left exit on their own.
    pub(in crate::cluster) fn update_members<'a>(
        self: &Arc<LinkManager>,
        members: impl Iterator<Item = &'a Arc<Peer>>,
    ) {
        let own = self.transport.own_id();
        for peer in members.filter(|peer| own < peer.id()) {
            if peer.try_mark_links_started() {
                for kind in LinkKind::ALL {
                    self.shutdown.spawn_until_shutdown(outbound::maintain_link(
                        self.clone(),
                        peer.clone(),
                        kind,
                    ));
                }
            }
        }
    }

    /// Returns the member that is opening a link; `None` unless its incarnation is current and its node ID is lower
    /// than this node's.
    fn member_allowed_to_open_link(&self, from: &PeerIdentity) -> Option<Arc<Peer>> {
        let peer = self.transport.member(from.identity.node_id)?;
        let is_it = peer.incarnation() == from.identity.incarnation && peer.id() < self.transport.own_id();
        is_it.then_some(peer)
    }

    fn link_reset_counter(&self, kind: LinkKind) -> &AtomicU64 {
        let [distro, forward] = &self.epochs;
        match kind {
            LinkKind::Distro => distro,
            LinkKind::Forward => forward,
        }
    }

    /// Number of times that links of this kind have been reset.
    pub(super) fn reset_count(&self, kind: LinkKind) -> u64 {
        self.link_reset_counter(kind).load(Ordering::SeqCst)
    }

    /// Creates a link that is not established yet. `epoch` must have been read before the peer could send anything on
    /// it.
    pub(super) fn create_link(&self, kind: LinkKind, peer: NodeId, epoch: u64) -> Link {
        let id = self.newest.fetch_add(1, Ordering::Relaxed) + 1;
        Link::new(LinkId(id), kind, peer, epoch)
    }

    /// Runs a link from `on_link_opened` to `on_link_closed`. Dropping the future also closes the link
    /// cleanly.
    pub(super) async fn run_link(
        &self,
        link: &Link,
        body: &mut RecvStream,
        stream: &mut SendStream<Bytes>,
    ) -> LinkEndReason {
        let Some(_stands) = self.establish(link).await else {
            return LinkEndReason::Closed;
        };
        tokio::select! {
            biased;
            () = link.wait_until_closing() => LinkEndReason::Closed,
            end = self.read_frames(link, body) => end,
            end = self.write_frames(link, stream) => end,
        }
    }

    /// Closes any older link of the same peer and kind, then establishes this one. Returns `None` if a newer link
    /// exists or this link was reset.
    async fn establish(&self, link: &Link) -> Option<EstablishedLink<'_>> {
        while let Some(older) = self.try_register(link)? {
            older.close();
            older.wait_until_closed().await;
        }
        self.counts.opened.fetch_add(1, Ordering::Relaxed);
        debug!(?link, "established peer link");
        // The guard is created before `on_link_opened` is called, so that `on_link_closed` always follows.
        let stands = EstablishedLink {
            hub: self,
            link: link.clone(),
        };
        self.service
            .on_link_opened(link.kind(), link.peer(), link.clone());
        Some(stands)
    }

    /// Registers the link. Returns `None` if it must not be established, `Some(Some(_))` with an older link that must
    /// end first, or `Some(None)` if it was registered.
    #[expect(clippy::option_option, reason = "private helper with a single caller")]
    fn try_register(&self, link: &Link) -> Option<Option<Link>> {
        let place = (link.kind(), link.peer());
        let mut open = self.open.lock();
        // Check the reset count under the lock, so that any later reset finds this link among the open links.
        if self.reset_count(link.kind()) != link.0.epoch {
            return None;
        }
        match open.get(&place) {
            Some(other) if other.id() > link.id() => None,
            Some(other) => Some(Some(other.clone())),
            None => {
                open.insert(place, link.clone());
                Some(None)
            }
        }
    }

    async fn read_frames(&self, link: &Link, body: &mut RecvStream) -> LinkEndReason {
        let mut frames = LinkFrameDecoder::default();
        loop {
            let mut chunk = match next_chunk(body).await {
                Ok(Some(chunk)) => chunk,
                Ok(None) => return LinkEndReason::Broken(StreamError::Ended),
                Err(error) => return error.into(),
            };
            loop {
                match frames.next(&mut chunk) {
                    Ok(Some(frame)) => {
                        if let Err(end) = self.deliver_frame(link, frame) {
                            return end;
                        }
                    }
                    Ok(None) => break,
                    Err(error) => return LinkEndReason::Malformed(error.to_string()),
                }
            }
            // Yield periodically, so that a peer that sends continuously cannot starve this link's writer.
            tokio::task::coop::consume_budget().await;
        }
    }

    fn deliver_frame(&self, link: &Link, frame: Bytes) -> Result<(), LinkEndReason> {
        self.check_link_usable(link)?;
        self.counts.received.fetch_add(1, Ordering::Relaxed);
        self.counts
            .received_bytes
            .fetch_add(frame.len() as u64, Ordering::Relaxed);
        self.service
            .on_frame_received(link.kind(), link.peer(), link.id(), frame)
            .map_err(|MalformedFrame(reason)| LinkEndReason::Malformed(reason))
    }

    /// Checks for a process suspension, then for a closed link. IMPORTANT: the order matters, see [`Links::reset`].
    fn check_link_usable(&self, link: &Link) -> Result<(), LinkEndReason> {
        if self.service.is_stale_after_process_pause(link.kind()) {
            return Err(LinkEndReason::Suspended);
        }
        if link.is_closing() {
            return Err(LinkEndReason::Closed);
        }
        Ok(())
    }

    async fn write_frames(&self, link: &Link, stream: &mut SendStream<Bytes>) -> LinkEndReason {
        let queue = &link.0.queue;
        let mut frames = Vec::new();
        let mut out = BytesMut::with_capacity(FRAME_COPY_THRESHOLD_BYTES);
        loop {
            queue.wait_non_empty().await;
            // Frames stay in the queue until the stream has capacity: only the queue bounds their memory, and queued
            // frames can still be dropped.
            if let Err(error) = wait_for_send_capacity(stream, SEND_BATCH_BYTES_MAX).await {
                return error.into();
            }
            if let Err(end) = self.check_link_usable(link) {
                return end;
            }
            let taken = queue.take_batch(&mut frames, SEND_BATCH_BYTES_MAX);
            let count = frames.len() as u64;
            let bytes = frames.iter().map(Bytes::len).sum::<usize>();
            if let Err(error) = send_frames(stream, &mut frames, &mut out).await {
                return error.into();
            }
            queue.release_capacity(taken);
            self.counts.sent.fetch_add(count, Ordering::Relaxed);
            self.counts.sent_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }

    /// Counts and logs the end of a link.
    pub(super) fn record_link_closed(&self, link: &Link, end: &LinkEndReason) {
        match end {
            LinkEndReason::Closed => debug!(?link, "closed peer link"),
            LinkEndReason::Broken(error) => debug!(?link, "peer link failed: {error}"),
            LinkEndReason::Suspended => {
                self.counts
                    .closed_after_suspension
                    .fetch_add(1, Ordering::Relaxed);
                debug!(
                    ?link,
                    "closed peer link because this process was paused for too long"
                );
            }
            LinkEndReason::Malformed(reason) => {
                self.counts.malformed.fetch_add(1, Ordering::Relaxed);
                if let Some(silent) = self.malformed.record(link.peer(), clock::now()) {
                    let peer = link.peer().0;
                    let kind = link.kind();
                    warn!(
                        peer,
                        ?kind,
                        silent,
                        "closed peer stream because of invalid data: {reason}"
                    );
                }
            }
        }
    }
}

/// Guard for an established link. Dropping it notifies the service that the link has closed, regardless of how the task
/// ends.
struct EstablishedLink<'a> {
    hub: &'a LinkManager,
    link: Link,
}

impl Drop for EstablishedLink<'_> {
    fn drop(&mut self) {
        let link = &self.link;
        link.close();
        self.hub
            .service
            .on_link_closed(link.kind(), link.peer(), link.id());
        // The link is removed last, so that its `on_link_closed` precedes `on_link_opened` of the next link.
        self.hub.open.lock().remove(&(link.kind(), link.peer()));
        link.0.ended.cancel();
    }
}

/// Writes frames to the stream: small ones in batches, large ones without copying.
async fn send_frames(
    stream: &mut SendStream<Bytes>,
    frames: &mut Vec<Bytes>,
    out: &mut BytesMut,
) -> Result<(), StreamError> {
    for frame in frames.drain(..) {
        // Cannot overflow: the queue accepts no frame above 64 MiB.
        out.put_u32(frame.len() as u32);
        if frame.len() < FRAME_COPY_THRESHOLD_BYTES {
            out.put_slice(&frame);
        } else {
            send_all(stream, out.split().freeze(), false).await?;
            send_all(stream, frame, false).await?;
        }
    }
    send_all(stream, out.split().freeze(), false).await
}
