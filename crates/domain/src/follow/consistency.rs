//! Consistency check of the sync: verifies that consumers get the same instances from both registries.

use std::collections::BTreeMap;

use super::Registered;
use super::remote_mirrors::without_heartbeat_settings;
use crate::model::Endpoint;

/// Number of consecutive checks that must find a difference before it is reported. A single check may see a change that
/// is in flight.
const CONSECUTIVE_CHECKS_MIN: u8 = 3;
/// Maximum number of tracked differences between the local cluster and the remote registry.
const TRACKED_DIFFERENCES_MAX: usize = 1_000;

/// Describes how the instance lists that SDKs get for a service differ; `None` if they match. Instances for which
/// `may_differ` is true are compared only by presence.
pub fn describe_difference(
    remote_instances: &[(Endpoint, Registered)],
    local_instances: &[(Endpoint, Registered)],
    may_differ: impl Fn(&Endpoint) -> bool,
) -> Option<String> {
    let mut by_endpoint: BTreeMap<&Endpoint, [Vec<&Registered>; 2]> = BTreeMap::new();
    for (side, list) in [remote_instances, local_instances].into_iter().enumerate() {
        for (endpoint, registered) in list
            .iter()
            .filter(|(_, registered)| registered.healthy && !registered.instance.is_offline())
        {
            by_endpoint.entry(endpoint).or_default()[side].push(registered);
        }
    }
    let mut reasons = by_endpoint.into_iter().filter_map(|(endpoint, [remote, local])| {
        let reason = match (remote.first(), local.first()) {
            (Some(_), None) => format!("{endpoint} is served only by the remote registry"),
            (None, _) => format!("{endpoint} is served only by the local cluster"),
            _ if may_differ(endpoint) => return None,
            (Some(remote), Some(local)) if remote.instance.weight != local.instance.weight => {
                let remote = remote.instance.weight;
                let local = local.instance.weight;
                format!(
                    "{endpoint} has weight {remote} in the remote registry and {local} in the local cluster"
                )
            }
            (Some(remote), Some(local))
                if without_heartbeat_settings(&remote.instance)
                    != without_heartbeat_settings(&local.instance) =>
            {
                format!("{endpoint} has different metadata in the remote registry")
            }
            _ => return None,
        };
        Some(reason)
    });
    let reason = reasons.next()?;
    Some(match reasons.count() {
        0 => reason,
        more => format!("{reason} (and {more} more with differences)"),
    })
}

/// Tracks the differences found by consistency checks, and which of them persist.
#[derive(Debug)]
pub struct DifferenceTracker<K>(BTreeMap<K, TrackedDifference>);

#[derive(Debug, Clone)]
struct TrackedDifference {
    /// Number of consecutive checks that have found a difference.
    consecutive_checks: u8,
    reason: String,
}

impl<K> Default for DifferenceTracker<K> {
    fn default() -> DifferenceTracker<K> {
        DifferenceTracker(BTreeMap::new())
    }
}

impl<K: Ord> DifferenceTracker<K> {
    /// Records the result of comparing one service between the two registries.
    pub fn record_check(&mut self, key: K, difference: Option<String>) {
        let consecutive_checks = self
            .0
            .remove(&key)
            .map_or(0, |tracked| tracked.consecutive_checks);
        if let Some(reason) = difference.filter(|_| self.0.len() < TRACKED_DIFFERENCES_MAX) {
            self.0.insert(
                key,
                TrackedDifference {
                    consecutive_checks: consecutive_checks.saturating_add(1),
                    reason,
                },
            );
        }
    }

    /// Returns the keys of the entries that differed between the two registries, and which must be compared again soon.
    pub fn keys_to_recheck(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }

    /// Returns the differences between the registries that several consecutive checks found, with
    /// descriptions.
    pub fn persistent_differences(&self) -> impl Iterator<Item = (&K, &str)> {
        let persistent = self
            .0
            .iter()
            .filter(|(_, tracked)| tracked.consecutive_checks >= CONSECUTIVE_CHECKS_MIN);
        persistent.map(|(key, tracked)| (key, tracked.reason.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::naming::Instance;

    fn served_instance(port: u16, weight: f64, healthy: bool) -> (Endpoint, Registered) {
        let instance = Arc::new(Instance {
            weight,
            ..Instance::default()
        });
        (
            Endpoint::new("10.0.0.1", port, ""),
            Registered { instance, healthy },
        )
    }

    #[test]
    fn only_instances_with_traffic_are_compared() {
        let theirs = [
            served_instance(1, 1.0, true),
            served_instance(2, 1.0, false),
            served_instance(3, 0.0, true),
        ];
        assert_eq!(describe_difference(&theirs, &theirs[..1], |_| false), None);
        let ours = [served_instance(1, 2.0, true), served_instance(2, 1.0, true)];
        assert_eq!(
            describe_difference(&theirs, &ours, |_| false).as_deref(),
            Some(
                "10.0.0.1:1:DEFAULT has weight 1 in the remote registry and 2 in the local cluster (and 1 more with differences)"
            )
        );
        assert_eq!(
            describe_difference(&theirs, &ours, |_| true).as_deref(),
            Some("10.0.0.1:2:DEFAULT is served only by the local cluster")
        );
    }

    #[test]
    fn difference_is_reported_after_three_consecutive_checks() {
        let mut differences = DifferenceTracker::default();
        let counts = [true, true, false, true, true, true, true, false].map(|differs| {
            differences.record_check("order", differs.then(String::new));
            differences.persistent_differences().count()
        });
        assert_eq!(counts, [0, 0, 0, 0, 0, 1, 1, 0]);
    }
}
