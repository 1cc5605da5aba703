//! Interface through which this module passes on messages, calls and observations about peers.

use std::future::Future;
use std::pin::Pin;

use raft::{Boot, Message, NodeId};

use super::calls::{Call, CallReply};
use super::identity::{PeerIdentity, Target};
use super::refused::Refused;

/// A future that can be boxed and sent.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Handles what peers send. Except for [`PeerService::call`], the methods must not block: they are called by the tasks
/// that read the connections.
pub trait PeerService: Send + Sync + 'static {
    /// Messages of a member, in the order in which it sent them on one lane. The sender was checked to be the member
    /// that authenticated on this connection. Messages that cannot be accepted may be dropped, because raft sends
    /// again.
    fn raft(&self, from: &PeerIdentity, messages: Vec<Message>);

    /// A call that this kind of caller is allowed to make.
    fn call<'a>(&'a self, from: &'a PeerIdentity, call: Call) -> BoxFuture<'a, CallReply>;

    /// A message to this member may have been lost, or its connection broke.
    fn unreachable(&self, peer: NodeId);

    /// A member has authenticated, either on its own connection to this node or on the control lane to it. `peer`
    /// contains its current boot number, feature level and address.
    fn met(&self, peer: &PeerIdentity) {
        let _ = peer;
    }

    /// An authenticated caller was refused. `target` is the node it expected. When a *member* of another cluster calls
    /// this address, that cluster lists this address or this node id as its own, so a node that is about to found a
    /// cluster must not do so. A node that is already part of a cluster can ignore it.
    fn turned_away(&self, caller: &PeerIdentity, target: &Target, why: &Refused) {
        let _ = (caller, target, why);
    }

    /// A member has seen start `seen` of this node, which is newer than this process or another process with the same
    /// number. So this process runs on an older copy of its data folder.
    fn is_old_copy(&self, seen_by: NodeId, seen: Boot) {
        let _ = (seen_by, seen);
    }

    /// Returns whether this node knows the present members. During a catch-up it reads old log entries, with members that
    /// have left or have returned with new data since. Nobody must be advised because of these.
    fn knows_members(&self) -> bool {
        true
    }

    /// The node that answers at a member's address has refused this one.
    fn refused_by(&self, peer: NodeId, why: &Refused) {
        let _ = (peer, why);
    }
}
