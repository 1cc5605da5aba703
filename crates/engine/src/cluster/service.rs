//! Interface through which this module delivers messages, calls and peer events.

use std::future::Future;
use std::pin::Pin;

use raft::{Boot, Message, NodeId};

use super::calls::{Call, CallReply};
use super::identity::{ExpectedPeer, PeerIdentity};
use super::rejection::HandshakeRejection;

/// A boxed future that is `Send`.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Handles incoming peer traffic. Except for [`PeerService::call`], the methods must not block: they are called by the
/// tasks that read the connections.
pub trait PeerService: Send + Sync + 'static {
    /// Receives messages from a member, in the order in which it sent them on one connection. The sender has been
    /// verified to be the member that authenticated on this connection. Messages that cannot be accepted may be
    /// dropped, because raft resends them.
    fn on_raft_messages(&self, from: &PeerIdentity, messages: Vec<Message>);

    /// Handles a unary peer request, such as a join. The caller is already authorized to send it.
    fn call<'a>(&'a self, from: &'a PeerIdentity, call: Call) -> BoxFuture<'a, CallReply>;

    /// Called when a message to this member may have been lost, or its connection failed.
    fn on_peer_unreachable(&self, peer: NodeId);

    /// Called when a member has authenticated, either on its connection to this node or on this node's control
    /// connection to it. `peer` contains its current boot number (restart counter), feature level and address.
    fn on_peer_authenticated(&self, peer: &PeerIdentity) {
        let _ = peer;
    }

    /// Called when an authenticated caller was rejected. `target` is the node it expected. If a *member* of another
    /// cluster calls this address, that cluster lists this address or this node ID as its own, so a node that is about
    /// to bootstrap a cluster must not do so. A node that is already part of a cluster can ignore the event.
    fn on_caller_rejected(&self, caller: &PeerIdentity, target: &ExpectedPeer, reason: &HandshakeRejection) {
        let _ = (caller, target, reason);
    }

    /// Called when a member has seen the restart counter `seen` for this node, which is higher than that of this
    /// process or belongs to another process with the same counter. This process therefore runs on an older copy of
    /// its data directory.
    fn on_stale_data_directory(&self, seen_by: NodeId, seen: Boot) {
        let _ = (seen_by, seen);
    }

    /// Returns whether this node knows the current membership. While catching up, it reads old log entries,
    /// with members that have since left or rejoined with new data. Outdated members must not trigger
    /// operator warnings.
    fn has_current_membership(&self) -> bool {
        true
    }

    /// Called when the node at a member's address has rejected this node.
    fn on_rejected_by_peer(&self, peer: NodeId, reason: &HandshakeRejection) {
        let _ = (peer, reason);
    }
}
