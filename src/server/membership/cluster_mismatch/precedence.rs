//! Selects one of several clusters. Nodes with the same information select the same one.

use std::cmp::Reverse;

use engine::cluster::Identity;
use storage::ClusterId;

/// What a member says about itself.
#[derive(Debug)]
pub(super) struct Claim {
    pub(super) address: String,
    pub(super) cluster: ClusterId,
    former_cluster: Option<ClusterId>,
    pub(super) is_ready: bool,
}

impl Claim {
    pub(super) fn new(identity: &Identity, is_ready: bool) -> Option<Claim> {
        Some(Claim {
            address: identity.address.clone(),
            cluster: identity.cluster_id?,
            former_cluster: identity.former_cluster_id,
            is_ready,
        })
    }
}

/// A member of the cluster that may become ready. `claims` must be in the order of the member list.
pub(super) fn winner(claims: &[Claim], member_count: usize) -> Option<&Claim> {
    // Of equal elements, `min_by_key` returns the first.
    claims.iter().min_by_key(|claim| {
        let members = Vec::from_iter(claims.iter().filter(|other| other.cluster == claim.cluster));
        let is_replaced = claims
            .iter()
            .any(|other| other.former_cluster == Some(claim.cluster));
        let has_majority = members.len() > member_count / 2;
        let is_ready = members.iter().any(|member| member.is_ready);
        Reverse((!is_replaced, has_majority, is_ready))
    })
}

/// Warns if a restored cluster wins against the running majority that it was restored from.
pub(super) fn mistaken_restore_warning(claims: &[Claim], member_count: usize) -> Option<String> {
    let restored = winner(claims, member_count)?;
    let former_members = claims
        .iter()
        .filter(|claim| Some(claim.cluster) == restored.former_cluster);
    (former_members.count() > member_count / 2).then(|| format!(
            "{} was restored or recovered, but most members still run the former cluster, and may have newer data. \
             To keep their data, stop that node, move its data directory aside, and let it join again. Only if its \
             data is to replace theirs, continue as follows", restored.address))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each member is its cluster, its former cluster or 0, and whether it is ready.
    fn claims(members: [(u128, u128, bool); 3]) -> [Claim; 3] {
        members.map(|(cluster, former, is_ready)| Claim {
            address: String::new(),
            cluster: ClusterId(cluster),
            former_cluster: Some(ClusterId(former)),
            is_ready,
        })
    }

    #[test]
    fn restore_beside_a_running_majority_is_questioned() {
        let mistaken = claims([(2, 1, true), (1, 0, true), (1, 0, true)]);
        assert!(mistaken_restore_warning(&mistaken, 3).is_some());
        let intended = claims([(2, 1, true), (2, 0, true), (1, 0, true)]);
        assert_eq!(mistaken_restore_warning(&intended, 3), None);
    }

    fn winning_cluster(members: [(u128, u128, bool); 3]) -> u128 {
        let claims = claims(members);
        winner(&claims, 3).unwrap().cluster.0
    }

    #[test]
    fn restored_cluster_beats_the_majority_that_it_replaces() {
        assert_eq!(winning_cluster([(1, 0, true), (1, 0, true), (2, 1, false)]), 2);
    }

    #[test]
    fn majority_beats_a_ready_node() {
        assert_eq!(winning_cluster([(1, 0, true), (2, 0, false), (2, 0, false)]), 2);
    }

    #[test]
    fn ready_node_beats_the_first_one() {
        assert_eq!(winning_cluster([(1, 9, false), (2, 9, true), (3, 9, false)]), 2);
        assert_eq!(winning_cluster([(1, 9, false), (2, 9, false), (3, 9, false)]), 1);
    }
}
