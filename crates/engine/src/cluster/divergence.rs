//! Reports of members whose data differs from that of other members at the same log index.

use std::fmt;

use proto::cluster as pb;
use raft::{Index, NodeId};

/// A member whose data has diverged from that of other members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Divergence {
    /// The diverged member.
    pub node: NodeId,
    /// IDs of the members from which its data differs.
    pub from: Vec<NodeId>,
    /// True if a majority of the voters agree with each other and differ from this member, so this member's data is
    /// wrong.
    pub from_majority: bool,
    /// First log entry after which a difference was found.
    pub since: Index,
    /// Last log entry after which the data was equal; 0 if unknown.
    pub last_equal_index: Index,
}

impl Divergence {
    pub(super) fn to_proto(&self) -> pb::Divergence {
        pb::Divergence {
            node: self.node.0,
            from: self.from.iter().map(|node| node.0).collect(),
            from_majority: self.from_majority,
            since: self.since.0,
            equal: self.last_equal_index.0,
        }
    }

    pub(super) fn from_proto(found: &pb::Divergence) -> Divergence {
        Divergence {
            node: NodeId(found.node),
            from: found.from.iter().copied().map(NodeId).collect(),
            from_majority: found.from_majority,
            since: Index(found.since),
            last_equal_index: Index(found.equal),
        }
    }
}

/// Describes the divergence and how an operator can resolve it.
impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Divergence { node, since, .. } = self;
        let others: Vec<String> = self.from.iter().map(ToString::to_string).collect();
        let others = others.join(", ");
        write!(
            f,
            "the data of node {node} differs from that of node {others} since log entry {since}"
        )?;
        if self.last_equal_index > Index(0) {
            write!(f, " (last identical at entry {})", self.last_equal_index)?;
        }
        if self.from_majority {
            write!(
                f,
                "; node {node} is in the minority, but may have writes that the other nodes have lost: first \
                 run `rnacos backup FILE` on it. Then stop it, run `rnacos cluster remove {node}` on another \
                 member, move its data directory away, and start it with RNACOS_RAFT_JOIN_ADDR set to \
                 another member"
            )
        } else {
            write!(
                f,
                "; no majority of the nodes has identical data: all nodes continue to serve. Start the \
                 members that are down; if there is still no majority, see \
                 docs/operations/runbooks/data-divergence.md"
            )
        }
    }
}
