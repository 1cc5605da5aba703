//! Selects one of several clusters. Nodes with the same information select the same one.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use engine::cluster::NodeDescription;

/// The decision for a node that belongs to a cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict<'a> {
    /// Its cluster already has a ready member.
    Established,
    /// No known cluster comes before its own.
    First,
    /// The cluster of `winner` has precedence.
    Lost {
        winner: &'a NodeDescription,
        /// Whether that cluster is or was ready. It then keeps its precedence when it restarts.
        has_yielded: bool,
    },
}

/// The criteria for a cluster, most important first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// A node that has lost its disk can bootstrap an empty cluster, and be ready before the others start. Unless a
    /// minority was restored or recovered, it must not shut out the majority.
    is_not_outvoted: bool,
    is_ready_majority: bool,
    /// A ready node stays ready, so any other winner would be a second cluster that serves applications.
    is_ready: bool,
    has_not_yielded: bool,
    is_not_replaced: bool,
    has_majority: bool,
}

fn is_in_majority(node: &NodeDescription, nodes: &[&NodeDescription], member_count: usize) -> bool {
    let cluster = node.identity.cluster_id;
    let members = nodes.iter().filter(|other| other.identity.cluster_id == cluster);
    members.count() > member_count / 2
}

fn rank(node: &NodeDescription, nodes: &[&NodeDescription], member_count: usize) -> Rank {
    let cluster = node.identity.cluster_id;
    let members = || nodes.iter().filter(|other| other.identity.cluster_id == cluster);
    let has_majority = is_in_majority(node, nodes, member_count);
    let is_majority_known = nodes
        .iter()
        .any(|other| is_in_majority(other, nodes, member_count));
    let is_successor = members().any(|member| member.identity.former_cluster_id.is_some());
    let is_ready = members().any(|member| member.has_been_ready);
    Rank {
        is_not_outvoted: has_majority || is_successor || !is_majority_known,
        is_ready_majority: is_ready && has_majority,
        is_ready,
        has_not_yielded: members().all(|member| !member.has_yielded),
        is_not_replaced: nodes
            .iter()
            .all(|other| other.identity.former_cluster_id != cluster),
        has_majority,
    }
}

/// The position of a member of the cluster that has precedence. `nodes` must be in the order of the member list.
pub(super) fn winner(nodes: &[&NodeDescription], member_count: usize) -> Option<usize> {
    // Of equal elements, `min_by_key` returns the first.
    (0..nodes.len()).min_by_key(|position| Reverse(rank(nodes[*position], nodes, member_count)))
}

/// Decides for the node `own`, which must be among `nodes`.
pub(super) fn decide<'a>(
    own: &NodeDescription,
    nodes: &[&'a NodeDescription],
    member_count: usize,
) -> Verdict<'a> {
    if rank(own, nodes, member_count).is_ready {
        return Verdict::Established;
    }
    match winner(nodes, member_count).map(|position| nodes[position]) {
        Some(winner) if winner.identity.cluster_id != own.identity.cluster_id => Verdict::Lost {
            winner,
            has_yielded: own.has_yielded || rank(winner, nodes, member_count).is_ready,
        },
        _ => Verdict::First,
    }
}
