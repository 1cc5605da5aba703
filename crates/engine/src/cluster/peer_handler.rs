//! Interface through which the peer server delivers raft messages, unary requests and connection events.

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

    /// Handles a unary peer request, such as a join. The sender has already been authorized.
    fn call<'a>(&'a self, from: &'a PeerIdentity, call: Call) -> BoxFuture<'a, CallReply>;

    /// Called when a message to this member may have been lost, or its connection failed.
    fn on_peer_unreachable(&self, peer: NodeId);

    /// Called when a member has authenticated, either on its connection to this node or on this node's control
    /// connection to it. `peer` contains its current boot number (restart counter), feature level and address.
    fn on_peer_authenticated(&self, peer: &PeerIdentity) {
        let _ = peer;
    }

    /// Called when a peer authenticated but was rejected. `target` is the node that it expected. If the peer is a
    /// *member* of another cluster, that cluster lists this address or node ID in its membership, so this node must not
    /// bootstrap a new cluster. A node that is already part of a cluster can ignore the event.
    fn on_caller_rejected(&self, caller: &PeerIdentity, target: &ExpectedPeer, reason: &HandshakeRejection) {
        let _ = (caller, target, reason);
    }

    /// Called when this process is found to run on an older copy of its data directory. A member has seen the restart
    /// counter `seen` for this node, which is either higher than the current one or was used by another process.
    fn on_stale_data_directory(&self, seen_by: NodeId, seen: Boot) {
        let _ = (seen_by, seen);
    }

    /// Returns whether this node knows the current membership. While catching up, it replays old memberships whose
    /// nodes may have since left or rejoined with new data. These must not trigger operator warnings.
    fn has_current_membership(&self) -> bool {
        true
    }

    /// Called when the node at a member's address has rejected this node.
    fn on_rejected_by_peer(&self, peer: NodeId, reason: &HandshakeRejection) {
        let _ = (peer, reason);
    }
}
