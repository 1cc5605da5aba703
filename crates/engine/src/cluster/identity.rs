//! Identities of nodes and CLI clients in the peer protocol.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;
use raft::{Boot, Incarnation, NodeId};
use storage::ClusterId;

use super::limits::ADDRESS_BYTES_MAX;
use proto::cluster as pb;

/// Identity of a running node, as presented in the handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Cluster of the node; `None` before it is part of one.
    pub cluster_id: Option<ClusterId>,
    /// ID of the node; 0 for a CLI command, which is not a node.
    pub node_id: NodeId,
    /// Distinguishes successive members with the same ID: a node that has lost its data gets a new incarnation.
    pub incarnation: Incarnation,
    /// Number of times the node has started on this data directory; 0 before the first start.
    pub boot: Boot,
    /// Highest feature level of the replicated state that the node's binary supports.
    pub feature_level: u32,
    /// `host:port` of the node's peer port, for connections from other nodes.
    pub address: String,
    /// The cluster to which the node belonged before it was recovered as the only member of a new one
    /// (`rnacos recover force-single`).
    pub former_cluster_id: Option<ClusterId>,
    /// Random number chosen by each process, see [`super::KnownBoots`]; 0 for versions that do not send it.
    pub process: u64,
    /// Whether the node has backups although it belongs to no cluster.
    pub has_backups: bool,
}

/// Role of a caller on the peer port. It determines which requests are allowed ([`super::Call`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CallerKind {
    /// A member of this cluster: may send raft messages and any request.
    Member,
    /// A node that wants to become a member: may request to join.
    Joiner,
    /// An `rnacos cluster …` command: may query the status and request changes.
    Operator,
}

impl CallerKind {
    fn to_wire_code(self) -> u32 {
        match self {
            CallerKind::Member => 1,
            CallerKind::Joiner => 2,
            CallerKind::Operator => 3,
        }
    }

    fn from_wire_code(number: u32) -> Option<CallerKind> {
        match number {
            1 => Some(CallerKind::Member),
            2 => Some(CallerKind::Joiner),
            3 => Some(CallerKind::Operator),
            _ => None,
        }
    }
}

/// The authenticated node at the other end of a connection, valid as long as the connection exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerIdentity {
    /// Role of the remote node. The server side of a connection always counts as a member.
    pub kind: CallerKind,
    /// The negotiated protocol version.
    pub version: u32,
    /// The identity that the peer claims. Any holder of the cluster token could claim it.
    pub identity: Identity,
    /// Remote address of the connection.
    pub remote: SocketAddr,
}

/// Identity of this node. It changes once, when the node becomes part of a cluster. Clones share the value.
#[derive(Clone, Debug)]
pub struct LocalIdentity(Arc<RwLock<Arc<Identity>>>);

impl LocalIdentity {
    /// Wraps the initial identity of this node.
    pub fn new(identity: Identity) -> LocalIdentity {
        LocalIdentity(Arc::new(RwLock::new(Arc::new(identity))))
    }

    /// The current identity.
    pub fn get(&self) -> Arc<Identity> {
        self.0.read().clone()
    }

    /// Replaces the identity. Existing connections keep the identity sent in their handshake.
    pub fn set(&self, identity: Identity) {
        *self.0.write() = Arc::new(identity);
    }
}

/// The first handshake message of a connecting peer. It follows the peer's proof of the cluster token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    /// Peer protocol version of the caller.
    pub(super) version: u32,
    /// Role of the caller; `None` for a role that this version does not know.
    pub(super) kind: Option<CallerKind>,
    /// Whether the caller's nonce has the correct length. Its bytes are only used in the HMAC.
    pub(super) has_nonce: bool,
    /// Identity of the caller.
    pub(super) caller: Identity,
    /// The node that the caller expects to reach.
    pub(super) target: ExpectedPeer,
}

/// The node that a connecting peer expects to reach at an address. A field that is `None` matches any node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExpectedPeer {
    /// The expected cluster ID.
    pub cluster_id: Option<ClusterId>,
    /// The expected node ID.
    pub node_id: Option<NodeId>,
    /// The expected incarnation of the node.
    pub incarnation: Option<Incarnation>,
    /// Restart counter and per-process nonce of the expected node, as last seen by the caller.
    pub newest: Option<(Boot, u64)>,
}

impl ExpectedPeer {
    /// Any member of a cluster, or any node if the cluster is not known yet.
    pub fn in_cluster(cluster_id: Option<ClusterId>) -> ExpectedPeer {
        ExpectedPeer {
            cluster_id,
            ..ExpectedPeer::default()
        }
    }

    /// Detects that this process runs on an older copy of its data directory: the connecting peer has seen a higher
    /// restart counter for this node, or the same counter from another process. Returns the counter that the peer has
    /// seen.
    pub(super) fn conflicting_boot(&self, identity: &Identity) -> Option<Boot> {
        let (boot, process) = self.newest?;
        let is_later = boot > identity.boot || (boot == identity.boot && process != identity.process);
        is_later.then_some(boot)
    }
}

impl Hello {
    pub(super) fn to_proto(&self, kind: CallerKind, nonce: &[u8]) -> pb::Hello {
        pb::Hello {
            version: self.version,
            kind: kind.to_wire_code(),
            nonce: Bytes::copy_from_slice(nonce),
            caller: Some(self.caller.to_proto()),
            target_cluster_id: cluster_id_bytes(self.target.cluster_id),
            target_node_id: self.target.node_id.map_or(0, |id| id.0),
            target_incarnation: self.target.incarnation.map_or(0, |incarnation| incarnation.0),
            target_boot: self.target.newest.map_or(0, |(boot, _)| boot.0),
            target_process: self.target.newest.map_or(0, |(_, process)| process),
        }
    }

    /// Decodes a hello. Returns `None` if the message is invalid in every protocol version.
    pub(super) fn from_proto(hello: pb::Hello) -> Option<Hello> {
        Some(Hello {
            version: hello.version,
            kind: CallerKind::from_wire_code(hello.kind),
            has_nonce: hello.nonce.len() == 32,
            caller: Identity::from_proto(hello.caller?)?,
            target: ExpectedPeer {
                cluster_id: cluster_id_from_bytes(&hello.target_cluster_id)?,
                node_id: (hello.target_node_id != 0).then_some(NodeId(hello.target_node_id)),
                incarnation: (hello.target_incarnation != 0).then_some(Incarnation(hello.target_incarnation)),
                newest: (hello.target_boot != 0).then_some((Boot(hello.target_boot), hello.target_process)),
            },
        })
    }
}

impl Identity {
    /// Identity of a CLI command, which is neither a node nor part of a cluster.
    pub fn for_cli_command() -> Identity {
        Identity {
            cluster_id: None,
            node_id: NodeId(0),
            incarnation: Incarnation(0),
            boot: Boot(0),
            feature_level: 0,
            address: String::new(),
            former_cluster_id: None,
            process: 0,
            has_backups: false,
        }
    }

    pub(super) fn to_proto(&self) -> pb::Identity {
        pb::Identity {
            cluster_id: cluster_id_bytes(self.cluster_id),
            node_id: self.node_id.0,
            incarnation: self.incarnation.0,
            boot: self.boot.0,
            feature_level: self.feature_level,
            address: self.address.clone(),
            software: env!("CARGO_PKG_VERSION").to_owned(),
            former_cluster_id: cluster_id_bytes(self.former_cluster_id),
            process: self.process,
            has_backups: self.has_backups,
        }
    }

    /// Returns `None` if the cluster ID has the wrong length or the address is invalid.
    pub(super) fn from_proto(identity: pb::Identity) -> Option<Identity> {
        if identity.address.len() > ADDRESS_BYTES_MAX || identity.address.contains(char::is_control) {
            return None;
        }
        Some(Identity {
            cluster_id: cluster_id_from_bytes(&identity.cluster_id)?,
            node_id: NodeId(identity.node_id),
            incarnation: Incarnation(identity.incarnation),
            boot: Boot(identity.boot),
            feature_level: identity.feature_level,
            address: identity.address,
            former_cluster_id: cluster_id_from_bytes(&identity.former_cluster_id)?,
            process: identity.process,
            has_backups: identity.has_backups,
        })
    }
}

/// The 16 bytes of the cluster ID; empty for `None`.
pub(super) fn cluster_id_bytes(id: Option<ClusterId>) -> Bytes {
    id.map(|id| Bytes::copy_from_slice(&id.0.to_be_bytes()))
        .unwrap_or_default()
}

/// Inverse of [`cluster_id_bytes`]. The outer `None` indicates a wrong length.
pub(super) fn cluster_id_from_bytes(bytes: &[u8]) -> Option<Option<ClusterId>> {
    if bytes.is_empty() {
        return Some(None);
    }
    let id = u128::from_be_bytes(bytes.try_into().ok()?);
    Some((id != 0).then_some(ClusterId(id)))
}
