//! Reasons why a node rejects a peer handshake, with messages that tell the operator what to change.

use raft::{Boot, Incarnation, NodeId};
use storage::ClusterId;

use super::identity::{ExpectedPeer, Identity};
use super::limits::{ADDRESS_BYTES_MAX, PEER_PROTOCOL_VERSION, PEER_PROTOCOL_VERSION_MIN};
use domain::model::FEATURE_LEVEL_FLOOR;
use proto::cluster as pb;

/// Reason why a node rejected a peer handshake. The first variants are sent unauthenticated, as a numeric code only, so
/// any process at that address could send them. They are hints for the operator: a joining node stops and prints them,
/// and a member retries as after any failed connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeRejection {
    /// The remote node has no cluster token, and the connecting node is on another machine.
    #[error(
        "the remote node has no cluster token, so it accepts only nodes on the same machine: set \
         RNACOS_CLUSTER_TOKEN to the same secret on every node"
    )]
    LoopbackOnly,
    /// The connecting node used a cluster token, but the remote node has none.
    #[error(
        "the remote node has no cluster token, but this node has one: set RNACOS_CLUSTER_TOKEN to the same secret on \
         every node"
    )]
    TokenUnset,
    /// The remote node has a cluster token, but the connecting node used none.
    #[error(
        "the remote node requires a cluster token: set RNACOS_CLUSTER_TOKEN to the same secret on every node"
    )]
    TokenMissing,
    /// The two nodes have different cluster tokens.
    #[error("cluster token mismatch: set RNACOS_CLUSTER_TOKEN to the same secret on every node")]
    TokenWrong,
    /// The connecting node sent a malformed handshake message.
    #[error("failed to decode the handshake: the versions of the two nodes are incompatible")]
    Malformed,
    /// The connecting node did not use TLS, which the remote node requires.
    #[error("the remote node requires TLS: set RNACOS_PEER_TLS=prefer or require on this node")]
    TlsNeeded,
    /// A rejection code added by a newer version.
    #[error("unknown rejection code {0}: check that the node versions are compatible")]
    Unknown(u32),

    /// The remote node supports only other versions of the peer protocol.
    #[error(
        "the remote node supports peer protocol versions {min} to {max}, and this node supports {PEER_PROTOCOL_VERSION_MIN} to \
         {PEER_PROTOCOL_VERSION}: upgrade the older node"
    )]
    Version {
        /// Oldest protocol version supported by the remote node.
        min: u32,
        /// Newest protocol version supported by the remote node.
        max: u32,
    },
    /// One of the two nodes is older than the previous release, or is limited to a lower feature level.
    #[error(
        "node {node} supports feature levels only up to {level}, and cannot be in a cluster with a node that needs \
         level {FEATURE_LEVEL_FLOOR}: stop all nodes, and start them with the new version. For a rolling upgrade, first \
         run version 0.{FEATURE_LEVEL_FLOOR} on all nodes, without RNACOS_FEATURE_LEVEL_MAX (docs/operations/upgrade.md)"
    )]
    TooOld {
        /// The older node.
        node: NodeId,
        /// The highest feature level that it has announced.
        level: u32,
    },
    /// The remote node is not part of a cluster yet.
    #[error("node {node} is not part of a cluster yet")]
    NotFormed {
        /// ID of the remote node.
        node: NodeId,
        /// Incarnation of the remote node, which identifies its data directory.
        incarnation: Incarnation,
        /// Whether the remote node has backups.
        has_backups: bool,
    },
    /// The remote node belongs to another cluster.
    #[error(
        "node {node} belongs to cluster {}, not to {}: the address was reused, or the cluster was recovered and the \
         calling node still has its old data. To join another cluster, a node needs an empty data directory and \
         RNACOS_RAFT_JOIN_ADDR set to a member of that cluster",
        format_cluster_id(.theirs), format_cluster_id(.ours)
    )]
    OtherCluster {
        /// The cluster ID that the connecting node expected.
        ours: Option<ClusterId>,
        /// The cluster ID of the remote node.
        theirs: Option<ClusterId>,
        /// ID of the remote node.
        node: NodeId,
    },
    /// The remote node has left the connecting node's cluster, because it was recovered as the only member of a new
    /// one.
    #[error(
        "node {node} has left cluster {}: the node was restored or recovered as cluster {}. \
         It runs at {address}. Stop the cluster that you do not want (docs/operations/cluster.md#split-clusters)",
        format_cluster_id(.ours), format_cluster_id(.theirs)
    )]
    LeftBehind {
        /// The connecting node's cluster, which the remote node has left.
        ours: Option<ClusterId>,
        /// The new cluster of the remote node.
        theirs: Option<ClusterId>,
        /// ID of the remote node.
        node: NodeId,
        /// The address at which the remote node accepts joining nodes.
        address: String,
    },
    /// A different node responds at the dialled address.
    #[error(
        "expected node {expected} at this address, found node {found}: the address was reused or is wrong"
    )]
    OtherNode {
        /// The expected node.
        expected: NodeId,
        /// The node that responded.
        found: NodeId,
    },
    /// The node has the expected ID but a different incarnation.
    #[error(
        "node {node} has a different data directory than when it joined the cluster: if the original is lost, remove \
         the member (rnacos cluster remove {node}) and let the node join again"
    )]
    OtherIncarnation {
        /// ID of the remote node.
        node: NodeId,
        /// The incarnation (data directory ID) that the connecting node expected.
        expected: Incarnation,
        /// The incarnation (data directory ID) of the node that responded.
        found: Incarnation,
    },
    /// The connecting node has the same ID as the remote node.
    #[error("both nodes have the ID {0}: give each node a unique ID (RNACOS_RAFT_NODE_ID)")]
    SameNode(NodeId),
    /// Another process with the connecting node's identity is already connected to the remote node.
    #[error(
        "another process is running as node {node} on a copy of this data directory: start count {boot}, at \
         {address}, connected from {remote}. Stop the duplicate (the one that was never set up as a member) and \
         delete its data directory"
    )]
    DuplicateProcess {
        /// The node ID used by both processes.
        node: NodeId,
        /// Restart counter of the other process.
        boot: Boot,
        /// The advertised address of the other process.
        address: String,
        /// The address from which the other process connects.
        remote: String,
    },
    /// One of the two nodes runs on an outdated data directory: its restart counter was already used.
    #[error(
        "the data directory of node {node} is an outdated copy: the node reports start count {boot}, but previously \
         reported {seen}"
    )]
    StaleDataDirectory {
        /// The node that owns the data directory.
        node: NodeId,
        /// The restart counter that the node reports.
        boot: Boot,
        /// The highest restart counter seen for this node.
        seen: Boot,
    },
}

impl HandshakeRejection {
    /// Creates the handshake rejection for a member of a different cluster. `caller` is that member's cluster ID.
    pub(super) fn for_cluster_mismatch(caller: Option<ClusterId>, server: &Identity) -> HandshakeRejection {
        let ours = caller;
        let theirs = server.cluster_id;
        let node = server.node_id;
        if ours.is_some() && ours == server.former_cluster_id {
            let address = server.address.clone();
            return HandshakeRejection::LeftBehind {
                ours,
                theirs,
                node,
                address,
            };
        }
        HandshakeRejection::OtherCluster { ours, theirs, node }
    }

    /// Returns whether the responding node differs from the member listed at its address. This rejection is
    /// meaningless if the member list is stale.
    pub(super) fn is_member_mismatch(&self) -> bool {
        matches!(
            self,
            HandshakeRejection::OtherNode { .. } | HandshakeRejection::OtherIncarnation { .. }
        )
    }

    /// Returns whether the rejection persists until an operator stops a node or changes its settings.
    pub(super) fn needs_operator_action(&self) -> bool {
        matches!(
            self,
            HandshakeRejection::OtherCluster { .. }
                | HandshakeRejection::LeftBehind { .. }
                | HandshakeRejection::TooOld { .. }
                | HandshakeRejection::SameNode(_)
                | HandshakeRejection::DuplicateProcess { .. }
                | HandshakeRejection::StaleDataDirectory { .. }
        )
    }

    /// The numeric code sent to unauthenticated callers. `None` for reasons that are only sent after authentication.
    pub(super) fn code_for_unauthenticated_caller(&self) -> Option<u8> {
        match self {
            HandshakeRejection::LoopbackOnly => Some(1),
            HandshakeRejection::TokenUnset => Some(2),
            HandshakeRejection::TokenMissing => Some(3),
            HandshakeRejection::TokenWrong => Some(4),
            HandshakeRejection::Malformed => Some(5),
            HandshakeRejection::TlsNeeded => Some(6),
            _ => None,
        }
    }

    /// Inverse of `HandshakeRejection::code_for_unauthenticated_caller`.
    pub(super) fn from_unauthenticated_code(number: u8) -> HandshakeRejection {
        match number {
            1 => HandshakeRejection::LoopbackOnly,
            2 => HandshakeRejection::TokenUnset,
            3 => HandshakeRejection::TokenMissing,
            4 => HandshakeRejection::TokenWrong,
            5 => HandshakeRejection::Malformed,
            6 => HandshakeRejection::TlsNeeded,
            other => HandshakeRejection::Unknown(u32::from(other)),
        }
    }

    pub(super) fn to_proto(&self, server: &Identity) -> pb::Refused {
        let reason = match self {
            HandshakeRejection::Version { .. } => 16,
            HandshakeRejection::NotFormed { .. } => 17,
            HandshakeRejection::OtherCluster { .. } | HandshakeRejection::LeftBehind { .. } => 18,
            HandshakeRejection::OtherNode { .. } => 19,
            HandshakeRejection::OtherIncarnation { .. } => 20,
            HandshakeRejection::SameNode(_) => 21,
            HandshakeRejection::DuplicateProcess { .. } => 22,
            HandshakeRejection::StaleDataDirectory { .. } => 23,
            HandshakeRejection::TooOld { .. } => 24,
            HandshakeRejection::Unknown(number) => *number,
            early => early.code_for_unauthenticated_caller().map_or(0, u32::from),
        };
        let known = |boot: Boot, address: &str| {
            let known = Identity {
                boot,
                address: address.to_owned(),
                ..Identity::for_cli_command()
            };
            Some(known.to_proto())
        };
        let (known, known_remote) = match self {
            HandshakeRejection::DuplicateProcess {
                boot,
                address,
                remote,
                ..
            } => (known(*boot, address), remote.clone()),
            HandshakeRejection::StaleDataDirectory { seen, .. } => (known(*seen, ""), String::new()),
            _ => (None, String::new()),
        };
        pb::Refused {
            reason,
            door: Some(server.to_proto()),
            version_min: PEER_PROTOCOL_VERSION_MIN,
            version_max: PEER_PROTOCOL_VERSION,
            known,
            known_remote,
        }
    }

    /// Decodes the reason sent by the called node. `caller` and `target` supply the details that the response omits.
    pub(super) fn from_proto(
        rejected: &pb::Refused,
        caller: &Identity,
        target: &ExpectedPeer,
    ) -> HandshakeRejection {
        let server = rejected.door.clone().and_then(Identity::from_proto);
        let server = server.unwrap_or_else(Identity::for_cli_command);
        let node = server.node_id;
        let incarnation = server.incarnation;
        match rejected.reason {
            16 => HandshakeRejection::Version {
                min: rejected.version_min,
                max: rejected.version_max,
            },
            17 => HandshakeRejection::NotFormed {
                node,
                incarnation,
                has_backups: server.has_backups,
            },
            18 => HandshakeRejection::for_cluster_mismatch(target.cluster_id, &server),
            19 => HandshakeRejection::OtherNode {
                expected: target.node_id.unwrap_or_default(),
                found: node,
            },
            20 => HandshakeRejection::OtherIncarnation {
                node,
                expected: target.incarnation.unwrap_or_default(),
                found: incarnation,
            },
            21 => HandshakeRejection::SameNode(node),
            22 | 23 => {
                let known = rejected.known.clone().and_then(Identity::from_proto);
                let known = known.unwrap_or_else(Identity::for_cli_command);
                HandshakeRejection::from_boot_conflict(rejected, caller, known)
            }
            24 => HandshakeRejection::TooOld {
                node: caller.node_id,
                level: caller.feature_level,
            },
            number => match u8::try_from(number) {
                Ok(number) => HandshakeRejection::from_unauthenticated_code(number),
                Err(_) => HandshakeRejection::Unknown(number),
            },
        }
    }
}

impl HandshakeRejection {
    fn from_boot_conflict(rejected: &pb::Refused, caller: &Identity, known: Identity) -> HandshakeRejection {
        match rejected.reason {
            22 => HandshakeRejection::DuplicateProcess {
                node: caller.node_id,
                boot: known.boot,
                address: known.address,
                remote: rejected.known_remote.chars().take(ADDRESS_BYTES_MAX).collect(),
            },
            _ => HandshakeRejection::StaleDataDirectory {
                node: caller.node_id,
                boot: caller.boot,
                seen: known.boot,
            },
        }
    }
}

fn format_cluster_id(id: &Option<ClusterId>) -> String {
    id.map_or_else(|| "none".to_owned(), |id| format!("{:032x}", id.0))
}
