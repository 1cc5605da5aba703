//! Describes a split to the operator. The server cannot know which data is wanted, so it gives no such advice.

use domain::model::format_date_time;
use engine::cluster::{Identity, NodeDescription};

const GUIDE: &str = "docs/operations/cluster.md#split-clusters";

pub(super) const CHECKING: &str = "this node is checking that its members belong to the same cluster";

/// For a node whose cluster serves applications.
pub(super) fn split(own: &NodeDescription, other: &NodeDescription) -> String {
    format!(
        "the members are split: {}. Stop the cluster that you do not want ({GUIDE})",
        compare(own, other)
    )
}

/// For a node whose cluster has lost.
pub(super) fn lost(own: &NodeDescription, winner: &NodeDescription) -> String {
    format!(
        "the members are split: {}. This node serves no applications. Stop the cluster that you do not want. If that is \
         the other one, restart this node afterwards ({GUIDE})",
        compare(own, winner)
    )
}

/// For the only member of a cluster, which a member of another cluster has called.
pub(super) fn listed_by_other_cluster(own: &NodeDescription, caller: &Identity) -> String {
    format!(
        "the members are split: {} belongs to cluster {}, which lists this node, but this node belongs to {}. It may have \
         started without its data. This node serves no applications. Stop the cluster that you do not want. If that is the \
         other one, restart this node afterwards ({GUIDE})",
        caller.address,
        cluster_id(caller),
        describe_cluster(own)
    )
}

pub(super) fn unused_join_address(own: &NodeDescription, other: &NodeDescription) -> String {
    format!(
        "RNACOS_RAFT_JOIN_ADDR has no effect: {}. Only a node with an empty data directory joins a cluster ({GUIDE})",
        compare(own, other)
    )
}

fn compare(own: &NodeDescription, other: &NodeDescription) -> String {
    format!(
        "{} belongs to {}, but this node belongs to {}",
        other.identity.address,
        describe_cluster(other),
        describe_cluster(own)
    )
}

fn cluster_id(node: &Identity) -> String {
    node.cluster_id.map(|id| id.to_string()).unwrap_or_default()
}

fn describe_cluster(node: &NodeDescription) -> String {
    let id = cluster_id(&node.identity);
    let mut facts = vec![format!("members: {}", node.configuration.members.len())];
    if let Some(count) = node.config_count {
        facts.push(format!("configs: {count}"));
    }
    match node.last_change_ms {
        Some(at_ms) => facts.push(format!("last change: {} UTC", format_date_time(at_ms))),
        None => facts.push("last change: unknown".to_owned()),
    }
    format!("cluster {id} ({})", facts.join(", "))
}
