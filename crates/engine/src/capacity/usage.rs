//! A node's usage of each capacity limit, as reported to operators and other nodes.

use serde::{Deserialize, Serialize};

/// Fraction of a capacity limit at which operators are warned.
const WARNING_THRESHOLD: f64 = 0.8;

/// A node's usage of one capacity limit, such as connections or registry memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct LimitUsage {
    /// Name of the limit: one of the constants below, or a name added by a later version.
    pub of: String,
    /// Amount in use: a count for connections, otherwise bytes.
    pub used: u64,
    /// The limit, in the same unit as `used`.
    pub max: u64,
}

impl LimitUsage {
    /// Name of the limit on the resident memory of the process. This limit is not enforced.
    pub const MEMORY: &str = "memory";
    /// Name of the limit on gRPC client connections.
    pub const CONNECTIONS: &str = "connections";
    /// Name of the memory limit for the service instances of all nodes.
    pub const REGISTRY: &str = "registry";
    /// Name of the memory limit for config listeners and service subscriptions.
    pub const LISTENERS: &str = "listeners";
    /// Name of the memory limit for cached instance list responses. At this limit the oldest responses are evicted,
    /// which is normal.
    pub const RESPONSE_CACHE: &str = "answers";

    /// Creates a usage entry. `of` is the name of the limit.
    pub fn new(of: &str, used: usize, max: usize) -> LimitUsage {
        LimitUsage {
            of: of.to_owned(),
            used: used as u64,
            max: max as u64,
        }
    }

    /// The fraction in use, from 0 to 1.
    pub fn fraction_used(&self) -> f64 {
        (self.used as f64 / self.max.max(1) as f64).min(1.0)
    }

    /// Returns a notice for operators if usage is close to the limit. The notice omits the current usage, so that its
    /// text is stable and is logged only once.
    pub fn near_limit_notice(&self) -> Option<String> {
        let sentence = format!(
            "over 80 % of the capacity for {} is in use: see docs/operations/capacity.md",
            self.of
        );
        (self.of != LimitUsage::RESPONSE_CACHE && self.fraction_used() > WARNING_THRESHOLD)
            .then_some(sentence)
    }
}

/// Returns a notice for operators if the remaining members could not absorb the clients of a failed member. `members`
/// contains the ID and usage of each member. Also returns `None` if a member has not reported its usage.
pub fn failover_capacity_notice(members: &[(u64, &[LimitUsage])]) -> Option<String> {
    if members.len() < 2 {
        return None;
    }
    // Every node already stores all instances, so only connections and listeners move with the clients.
    [LimitUsage::CONNECTIONS, LimitUsage::LISTENERS].into_iter().find_map(|of| {
        let mut shares = Vec::new();
        for (id, all) in members {
            shares.push((*id, all.iter().find(|share| share.of == of)?));
        }
        let used: u128 = shares.iter().map(|(_, share)| u128::from(share.used)).sum();
        let max: u128 = shares.iter().map(|(_, share)| u128::from(share.max)).sum();
        // The worst case is the loss of the largest node, or of the most loaded one among nodes of equal size.
        let (id, lost) = shares.iter().max_by_key(|(_, share)| (share.max, share.used))?;
        let sentence = format!(
            "if node {id} fails, the other nodes do not have enough capacity for its {of}: add a node, or give the \
             nodes more memory"
        );
        (used > max - u128::from(lost.max)).then_some(sentence)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failover_notice_for_connections(connections: &[(usize, usize)]) -> Option<String> {
        let share = |(used, max): &(usize, usize)| [LimitUsage::new(LimitUsage::CONNECTIONS, *used, *max)];
        let shares: Vec<[LimitUsage; 1]> = connections.iter().map(share).collect();
        let members: Vec<(u64, &[LimitUsage])> = (1..).zip(shares.iter().map(|shares| &shares[..])).collect();
        failover_capacity_notice(&members)
    }

    #[test]
    fn nearly_reached_limit_is_reported() {
        assert_eq!(
            LimitUsage::new(LimitUsage::REGISTRY, 80, 100).near_limit_notice(),
            None
        );
        let notice = LimitUsage::new(LimitUsage::REGISTRY, 81, 100).near_limit_notice();
        assert!(notice.is_some_and(|sentence| sentence.contains("for registry")));
        assert_eq!(
            LimitUsage::new(LimitUsage::RESPONSE_CACHE, 100, 100).near_limit_notice(),
            None
        );
        assert_eq!(LimitUsage::new(LimitUsage::MEMORY, 300, 100).fraction_used(), 1.0);
    }

    #[test]
    fn remaining_nodes_must_absorb_clients_of_any_node() {
        assert_eq!(
            failover_notice_for_connections(&[(60, 100), (70, 100), (70, 100)]),
            None
        );
        let equal = failover_notice_for_connections(&[(60, 100), (75, 100), (70, 100)]).expect("a notice");
        assert!(
            equal.starts_with(
                "if node 2 fails, the other nodes do not have enough capacity for its connections"
            )
        );
        let unequal =
            failover_notice_for_connections(&[(90, 100), (90, 100), (90, 1_000)]).expect("a notice");
        assert!(unequal.starts_with("if node 3 fails"), "{unequal}");
        assert_eq!(failover_notice_for_connections(&[(99, 100)]), None);
    }

    #[test]
    fn no_notice_if_member_usage_is_unknown() {
        let full = [LimitUsage::new(LimitUsage::CONNECTIONS, 100, 100)];
        assert_eq!(
            failover_capacity_notice(&[(1, &full), (2, &full), (3, &[])]),
            None
        );
    }
}
