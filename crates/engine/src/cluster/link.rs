//! Links: bidirectional frame streams between two members, for data that is not in the raft log. Each [`LinkKind`] has
//! its own links: one carries the instance records of the service registry, the other forwarded client requests.
//!
//! ```text
//!   node 1 (the lower id connects)                                      node 2 (accepts connections of members)
//!   LinkService <-- opened, received, closed -- Links ==== HTTP/2 ==== PeerServer -- Links --> LinkService
//!                          Link::send -> queue --^                                    ^-- queue <- Link::send
//! ```
//!
//! In each pair of members, the one with the lower ID opens a connection for each kind, and retries at least once per
//! second on failure. A link is one HTTP/2 request to `/Distro` or `/Forward`. The request and response bodies consist
//! of frames:
//!
//! | bytes | content |
//! |---|---|
//! | 4 | length of the frame, big-endian, at most 64 MiB |
//! | n | the frame |
//!
//! **Order.** Until a link ends, its frames arrive in the order in which they were sent, without gaps. Frames that have
//! not arrived by then are lost; the next link does not repeat them. For each link the service gets one call of
//! `on_link_opened`, then one of `on_frame_received` for each frame, then one of `on_link_closed`. A newer link of the
//! same peer and kind replaces the older one: `on_link_closed` is called for the older link before `on_link_opened` for
//! the newer.
//!
//! **No stale frames.** While a process is suspended, frames for it wait in buffers. They must not be handled when it
//! resumes: the sender of a forwarded request, for example, has executed it locally in the meantime.
//! [`LinkService::is_stale_after_process_pause`] is therefore checked immediately before each frame is delivered. When
//! the service detects the suspension, it calls [`Links::reset`], which closes all links of a kind. The documentation
//! of `reset` explains why no frame can slip through between these two mechanisms.
//!
//! **Failed peers.** A link ends when its socket reports an error, or when the peer does not respond to the pings of
//! the node that opened it. Each node also sends pings on its connection for heartbeats and votes (`lane`). If those
//! time out, all connections to the peer are closed. A service that detects a failure earlier calls [`Link::close`].
//!
//! The content of the frames is opaque to this module.

mod frame_queue;
mod frames;
mod manager;
mod outbound;

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use raft::NodeId;
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};

use super::limits::{DISTRO_QUEUE_BYTES, FORWARD_QUEUE_BYTES};
use frame_queue::FrameQueue;
pub(super) use manager::LinkManager;
pub use manager::{LinkCounts, LinkStatus, Links};

pub(super) const DISTRO_PATH: &str = "/rnacos.cluster.Peer/Distro";
pub(super) const FORWARD_PATH: &str = "/rnacos.cluster.Peer/Forward";

/// The kind of traffic on a link (a bidirectional stream between two members). Each kind has its own link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LinkKind {
    /// Instance records of the service registry, which each node sends to all others.
    Distro,
    /// Client requests forwarded to the responsible node, and their responses. These small frames must not be queued
    /// behind replicated instance records.
    Forward,
}

impl LinkKind {
    /// All link kinds.
    pub const ALL: [LinkKind; 2] = [LinkKind::Distro, LinkKind::Forward];

    pub(super) fn from_path(path: &str) -> Option<LinkKind> {
        LinkKind::ALL.into_iter().find(|kind| kind.path() == path)
    }

    fn path(self) -> &'static str {
        match self {
            LinkKind::Distro => DISTRO_PATH,
            LinkKind::Forward => FORWARD_PATH,
        }
    }

    fn queue_bytes_max(self) -> usize {
        match self {
            LinkKind::Distro => DISTRO_QUEUE_BYTES,
            LinkKind::Forward => FORWARD_QUEUE_BYTES,
        }
    }
}

/// Identifies a link within this process. Newer links have higher numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// The frame was not accepted and will not be sent: the queue to the peer is full, the frame exceeds the maximum size,
/// or the link has ended ([`LinkService::on_link_closed`] was or will be called).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the send queue to the peer is full, or the connection is closed")]
pub struct FrameRejected;

/// Error: a frame is invalid in every protocol version, so the link can no longer be trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct MalformedFrame(pub String);

/// Receives the frames and the open and close events of links (bidirectional peer streams).
///
/// These methods are called by the tasks that read the connections, concurrently for several links, so they must not
/// block. They may call any method of [`Link`] and [`Links`], even while holding their own locks: none of those methods
/// calls back into the service.
pub trait LinkService: Send + Sync + fmt::Debug + 'static {
    /// Called when a link is established and accepts frames. This is the first call for each link.
    fn on_link_opened(&self, kind: LinkKind, peer: NodeId, link: Link);

    /// Called for each frame received on a link.
    ///
    /// # Errors
    /// [`MalformedFrame`] closes the link. The error is counted, and logged once per minute for each peer.
    fn on_frame_received(
        &self,
        kind: LinkKind,
        peer: NodeId,
        link: LinkId,
        frame: Bytes,
    ) -> Result<(), MalformedFrame>;

    /// Called when a link has ended and its queued frames were dropped. This is the last call for each link.
    fn on_link_closed(&self, kind: LinkKind, peer: NodeId, link: LinkId);

    /// Returns true if this node was suspended for so long that buffered frames on links of this kind must not be
    /// processed. Checked immediately before each frame is delivered or sent; true closes the link instead.
    ///
    /// The check should be a cheap comparison of the clock with the service's last timer tick. The process may also be
    /// suspended between this check and the handling of the frame. Code that depends on the time (a deadline, a
    /// timestamp) must therefore read the clock once, pass *that* reading to the same comparison, and use it for its
    /// action.
    fn is_stale_after_process_pause(&self, kind: LinkKind) -> bool {
        let _ = kind;
        false
    }
}

/// Handle to a bidirectional stream to a peer, valid from `on_link_opened` to `on_link_closed`. Clones refer
/// to the same link.
#[derive(Clone)]
pub struct Link(Arc<LinkState>);

struct LinkState {
    id: LinkId,
    kind: LinkKind,
    peer: NodeId,
    /// Number of [`Links::reset`] calls for this link kind, sampled before the peer could send anything on this link.
    epoch: u64,
    queue: FrameQueue,
    /// Cancelled when the link must close: no frame is delivered or sent afterwards.
    closing: CancellationToken,
    /// Cancelled after the service was notified that the link has closed.
    ended: CancellationToken,
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LinkState { id, kind, peer, .. } = &*self.0;
        write!(f, "Link({} {kind:?} to {peer:?})", id.0)
    }
}

impl Link {
    fn new(id: LinkId, kind: LinkKind, peer: NodeId, epoch: u64) -> Link {
        Link(Arc::new(LinkState {
            id,
            kind,
            peer,
            epoch,
            queue: FrameQueue::new(kind.queue_bytes_max()),
            closing: CancellationToken::new(),
            ended: CancellationToken::new(),
        }))
    }

    /// A link whose frames stay in its queue.
    #[cfg(test)]
    pub(crate) fn unconnected(kind: LinkKind, peer: NodeId) -> Link {
        Link::new(LinkId(0), kind, peer, 0)
    }

    #[cfg(test)]
    pub(crate) fn take_queued_frames(&self) -> Vec<Bytes> {
        let mut frames = Vec::new();
        let taken = self.0.queue.take_batch(&mut frames, usize::MAX);
        self.0.queue.release_capacity(taken);
        frames
    }

    /// The ID of the link, unique within this process.
    pub fn id(&self) -> LinkId {
        self.0.id
    }

    /// The kind of frames that the link carries.
    pub fn kind(&self) -> LinkKind {
        self.0.kind
    }

    /// The node at the other end.
    pub fn peer(&self) -> NodeId {
        self.0.peer
    }

    /// Appends a frame to the queue without blocking. Success does not mean that the frame will arrive.
    ///
    /// # Errors
    /// [`FrameRejected`]: the frame was not accepted. A caller that needs every frame to arrive closes the link and
    /// starts again on the next one.
    pub fn send(&self, frame: Bytes) -> Result<(), FrameRejected> {
        self.0.queue.push(frame)
    }

    /// Size of the frames that are queued but not yet written to the connection, plus a small overhead per frame.
    pub fn queued_bytes(&self) -> usize {
        self.0.queue.queued_bytes()
    }

    /// Closes the link asynchronously. No more frames are delivered, and queued frames are dropped. The link's task
    /// then calls the service's `on_link_closed`. Idempotent.
    pub fn close(&self) {
        self.0.closing.cancel();
        self.0.queue.close();
    }

    fn is_closing(&self) -> bool {
        self.0.closing.is_cancelled()
    }

    fn wait_until_closing(&self) -> WaitForCancellationFuture<'_> {
        self.0.closing.cancelled()
    }

    fn wait_until_closed(&self) -> WaitForCancellationFuture<'_> {
        self.0.ended.cancelled()
    }
}
