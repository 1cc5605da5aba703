//! Sending messages to other nodes: one [`Transport`] per node, and three lanes (one connection per message class) per
//! member.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use raft::{Body, Configuration, Member, Message, NodeId, Proposal};
use tokio::time::Instant;
use tracing::debug;

use super::calls::{Call, CallReply};
use super::client::{CallError, PeerClient};
use super::dial::Credentials;
use super::identity::{ExpectedPeer, Identity, PeerIdentity};
use super::limits::{DIAL_TIMEOUT, FORWARD_BYTES_MAX, NON_MEMBER_PEERS_MAX, PEER_PROTOCOL_VERSION};
use super::link::LinkManager;
use super::peer::{InboundSecurity, Peer, PeerConnectionStatus, PeerParams};
use super::peer_handler::PeerService;
use super::wire::estimated_size_bytes;
use crate::clock;
use crate::shutdown::Shutdown;

/// Sends raft messages to members. Clones share the connections.
#[derive(Clone)]
pub struct Transport(Arc<TransportState>);

struct TransportState {
    /// Credentials of kind `Member`, including the cluster ID.
    credentials: Credentials,
    service: Arc<dyn PeerService>,
    routes: ArcSwap<Routes>,
    /// Locked while the routes are replaced.
    change: Mutex<()>,
    /// Number of messages dropped because this node has no route to the receiver.
    unknown: AtomicU64,
    /// Manager of the bidirectional peer streams, notified of membership changes. Weak, because it owns this transport.
    links: OnceLock<Weak<LinkManager>>,
    shutdown: Shutdown,
}

/// The nodes to which messages can be sent. Replaced atomically, so that sending needs no lock.
#[derive(Clone, Default)]
struct Routes {
    /// The members, excluding this node.
    members: BTreeMap<NodeId, Arc<Peer>>,
    /// Nodes of this cluster that have connected but are not in the known membership, or not with this incarnation.
    /// They must get responses: a new member may not know its leader yet, and vice versa.
    non_members: BTreeMap<NodeId, NonMemberPeer>,
}

#[derive(Clone)]
struct NonMemberPeer {
    peer: Arc<Peer>,
    /// Number of open connections from this non-member node.
    connections: usize,
    last_seen: Instant,
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}

impl Transport {
    /// Creates a transport without members, see [`Transport::set_members`]. `credentials` must be those of this node as
    /// a member (`CallerKind::Member`) of its cluster.
    pub fn new(credentials: Credentials, service: Arc<dyn PeerService>, shutdown: Shutdown) -> Transport {
        Transport(Arc::new(TransportState {
            credentials,
            service,
            routes: ArcSwap::default(),
            change: Mutex::new(()),
            unknown: AtomicU64::new(0),
            links: OnceLock::new(),
            shutdown,
        }))
    }

    /// Queues a message without blocking. If it cannot be accepted it is dropped, and
    /// [`PeerService::on_peer_unreachable`] is called soon after. Order is preserved within a message class.
    pub fn send(&self, to: NodeId, message: Message) {
        let routes = self.0.routes.load();
        let Some(peer) = routes.peer(to) else {
            self.0.unknown.fetch_add(1, Ordering::Relaxed);
            debug!(to = to.0, "dropped message to a node with an unknown address");
            return;
        };
        if estimated_size_bytes(&message) > FORWARD_BYTES_MAX && matches!(message.body, Body::Forward(_)) {
            split_forwarded_proposals(message)
                .into_iter()
                .for_each(|message| enqueue_message(peer, message));
        } else {
            enqueue_message(peer, message);
        }
    }

    /// Sets the members and their addresses. Messages already queued for removed members are still sent.
    pub fn set_members(&self, configuration: &Configuration) {
        let own = self.0.credentials.identity.node_id;
        self.update_routes(|routes| {
            let mut before = std::mem::take(&mut routes.members);
            for member in configuration.members.values().filter(|member| member.id != own) {
                let peer = match before.remove(&member.id) {
                    Some(peer) if peer.incarnation() == member.incarnation => {
                        peer.set_address(&member.address);
                        peer
                    }
                    other => {
                        other.iter().for_each(|peer| peer.mark_removed());
                        self.start_peer(member, false)
                    }
                };
                routes.members.insert(member.id, peer);
                routes.remove_non_member_if_joined(member);
            }
            before.values().for_each(|peer| peer.mark_removed());
        });
        self.update_links();
    }

    /// Subscribes the manager of bidirectional peer streams to membership changes. Must be called only once.
    pub(super) fn attach_links(&self, links: &Arc<LinkManager>) {
        let first = self.0.links.set(Arc::downgrade(links));
        assert!(first.is_ok(), "Transport::attach_links must be called only once");
        // Report the members that were already set. `set_members` reports later changes.
        self.update_links();
    }

    fn update_links(&self) {
        if let Some(links) = self.0.links.get().and_then(Weak::upgrade) {
            links.update_members(self.0.routes.load().members.values());
        }
    }

    /// The ID of this node.
    pub(super) fn own_id(&self) -> NodeId {
        self.0.credentials.identity.node_id
    }

    /// The member with this ID, if known.
    pub(super) fn member(&self, id: NodeId) -> Option<Arc<Peer>> {
        self.0.routes.load().members.get(&id).cloned()
    }

    /// The latest time at which a ping to this member was overdue.
    pub fn last_stall(&self, id: NodeId) -> Option<tokio::time::Instant> {
        self.member(id)?.last_stall()
    }

    /// Sends a unary request to a member on a separate connection. These requests are rare and must not wait behind
    /// raft messages. The member may be this node, so that a request has the same checks wherever it was received.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call(&self, to: &Member, call: &Call, within: Duration) -> Result<CallReply, CallError> {
        let credentials = &self.0.credentials;
        if to.id == credentials.identity.node_id && to.incarnation == credentials.identity.incarnation {
            return self.call_this_node(call, within).await;
        }

        let target = ExpectedPeer {
            cluster_id: credentials.identity.cluster_id,
            node_id: Some(to.id),
            incarnation: Some(to.incarnation),
            newest: credentials.known_boots.newest_boot(to.id, to.incarnation),
        };
        let mut client =
            PeerClient::connect(&to.address, credentials, target, within.min(DIAL_TIMEOUT)).await?;
        client.call(call, within).await
    }

    /// Needs no connection, because a node cannot always reach its own advertised address.
    async fn call_this_node(&self, call: &Call, within: Duration) -> Result<CallReply, CallError> {
        let credentials = &self.0.credentials;
        let caller = PeerIdentity {
            kind: credentials.kind,
            version: PEER_PROTOCOL_VERSION,
            identity: credentials.identity.clone(),
            remote: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
        };
        let node = caller.identity.node_id.0;
        let reply = tokio::time::timeout(within, self.0.service.call(&caller, call.clone())).await;
        reply.map_err(|_| CallError::NoResponse { node })
    }

    /// State of all peers: members first, then connected non-members, each ordered by ID.
    pub fn peers(&self) -> Vec<PeerConnectionStatus> {
        let routes = self.0.routes.load();
        let guests = routes.non_members.values().map(|guest| &guest.peer);
        routes
            .members
            .values()
            .chain(guests)
            .map(|peer| peer.status())
            .collect()
    }

    /// Number of messages dropped because this node had no route to the receiver.
    pub fn unroutable_message_count(&self) -> u64 {
        self.0.unknown.load(Ordering::Relaxed)
    }

    /// Called when a node of this cluster has authenticated on a connection to this node.
    pub(super) fn on_peer_connected(&self, caller: &PeerIdentity, arrival: InboundSecurity) {
        let Identity {
            node_id: id,
            incarnation,
            ref address,
            ..
        } = caller.identity;
        self.update_routes(|routes| {
            if let Some(member) = routes.members.get(&id)
                && member.incarnation() == incarnation
            {
                // The address that a peer advertises takes precedence over the one in the membership, which may be
                // outdated. If a majority of the nodes have changed their addresses, they must reconnect in this way
                // before the membership can be updated.
                member.set_address(address);
                member.record_inbound_security(arrival);
                member.notify_inbound_connection();
                return;
            }
            if let Some(guest) = routes.non_members.get_mut(&id) {
                if guest.peer.incarnation() == incarnation {
                    guest.connections += 1;
                    guest.last_seen = clock::now();
                    guest.peer.set_address(address);
                    return;
                }
                guest.peer.mark_removed();
            }
            routes.evict_non_member_if_full();
            let peer = self.start_peer(
                &Member {
                    id,
                    incarnation,
                    address: address.clone(),
                },
                true,
            );
            routes.non_members.insert(
                id,
                NonMemberPeer {
                    peer,
                    connections: 1,
                    last_seen: clock::now(),
                },
            );
        });
    }

    /// Called when an incoming connection from `caller` has closed.
    pub(super) fn on_peer_disconnected(&self, caller: &PeerIdentity) {
        let id = caller.identity.node_id;
        let has_guest = self.0.routes.load().non_members.contains_key(&id);
        if !has_guest {
            return;
        }
        self.update_routes(|routes| {
            let Some(guest) = routes.non_members.get_mut(&id) else {
                return;
            };
            if guest.peer.incarnation() != caller.identity.incarnation {
                return;
            }
            guest.connections = guest.connections.saturating_sub(1);
            if guest.connections == 0 {
                guest.peer.mark_removed();
                routes.non_members.remove(&id);
            }
        });
    }

    fn start_peer(&self, member: &Member, is_non_member: bool) -> Arc<Peer> {
        let parts = PeerParams {
            id: member.id,
            incarnation: member.incarnation,
            address: member.address.clone(),
            is_non_member,
            credentials: self.0.credentials.clone(),
            service: self.0.service.clone(),
        };
        Peer::start(parts, &self.0.shutdown)
    }

    fn update_routes(&self, change: impl FnOnce(&mut Routes)) {
        let _one_at_a_time = self.0.change.lock();
        let mut routes = Routes::clone(&self.0.routes.load());
        change(&mut routes);
        self.0.routes.store(Arc::new(routes));
    }
}

impl Routes {
    /// Returns the member or, if it is unreachable, the connected non-member with the same ID. After a node was removed
    /// and added again, a lagging member only knows the earlier incarnation, but must be able to respond to the new
    /// one.
    fn peer(&self, id: NodeId) -> Option<&Peer> {
        let guest = self.non_members.get(&id).map(|guest| &*guest.peer);
        match self.members.get(&id) {
            Some(member) if guest.is_none() || member.is_connected() => Some(member),
            _ => guest,
        }
    }

    fn remove_non_member_if_joined(&mut self, member: &Member) {
        if self
            .non_members
            .get(&member.id)
            .is_some_and(|guest| guest.peer.incarnation() == member.incarnation)
            && let Some(guest) = self.non_members.remove(&member.id)
        {
            guest.peer.mark_removed();
        }
    }

    fn evict_non_member_if_full(&mut self) {
        while self.non_members.len() >= NON_MEMBER_PEERS_MAX {
            let Some(oldest) = self
                .non_members
                .iter()
                .min_by_key(|(_, guest)| guest.last_seen)
                .map(|(id, _)| *id)
            else {
                return;
            };
            if let Some(guest) = self.non_members.remove(&oldest) {
                guest.peer.mark_removed();
            }
        }
    }
}

fn enqueue_message(peer: &Peer, message: Message) {
    let weight = estimated_size_bytes(&message);
    peer.enqueue(message, weight);
}

/// Splits forwarded proposals that would not fit into one frame, or would delay other messages, into several equivalent
/// messages.
fn split_forwarded_proposals(message: Message) -> Vec<Message> {
    let Message { sender, term, body } = message;
    let Body::Forward(proposals) = body else {
        return vec![Message { sender, term, body }];
    };
    let mut parts: Vec<Vec<Proposal>> = Vec::new();
    let mut bytes = 0;
    for proposal in proposals {
        let size = proposal.payload.len() + 16;
        match parts.last_mut() {
            Some(part) if bytes + size <= FORWARD_BYTES_MAX => {
                bytes += size;
                part.push(proposal);
            }
            _ => {
                bytes = size;
                parts.push(vec![proposal]);
            }
        }
    }
    parts
        .into_iter()
        .map(|part| Message {
            sender,
            term,
            body: Body::Forward(part),
        })
        .collect()
}
