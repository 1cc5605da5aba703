//! Tracks which nodes are reachable, and hands over or drops the instance records of the others.

use std::collections::BTreeSet;

use crate::model::ServiceKey;
use crate::naming::injected_bugs::{RegistryBug, is_bug_enabled};
use crate::naming::{LostRun, Origin, Registry, ReplicaRemovalProgress};

use super::{Distro, GRACE_PERIOD_MS, VERIFY_INTERVAL_MS};
use crate::distro::responsible_member;

/// Delay until the instances of a lost node are adopted, in milliseconds. This is shortly before the grace period ends,
/// because clients can still be waiting for a node that is frozen or partitioned.
const INSTANCE_TAKEOVER_DELAY_MS: u64 = GRACE_PERIOD_MS - 15_000;
/// Delay until the HTTP instances of a process that has ended are adopted, in milliseconds. Its clients fail over
/// immediately, so their heartbeats have moved most instances by then.
const HTTP_TAKEOVER_DELAY_MS: u64 = 10_000;
/// Number of dropped runs that a node remembers. It forgets the oldest first.
const DROPPED_RUNS_MAX: usize = 256;

impl Distro {
    /// The runs that this node or one of its peers is connected to.
    pub(super) fn reachable_origins(&self) -> BTreeSet<Origin> {
        let mut origins = BTreeSet::new();
        for peer in self.peers.values() {
            origins.extend(peer.origin);
            let connected = peer
                .origin_reachability
                .iter()
                .filter(|(_, is_connected)| **is_connected);
            origins.extend(connected.map(|(origin, _)| *origin));
        }
        origins
    }

    /// Time without a majority does not count towards a grace period. Otherwise, the first two nodes to meet after a
    /// network outage would immediately drop the instances of the third.
    pub(super) fn suspend_grace_periods_if_isolated(&mut self, now_ms: u64, registry: &mut Registry) {
        let elapsed_ms = now_ms - std::mem::replace(&mut self.polled_ms, now_ms);
        registry.is_isolated = !self.is_connected_to_majority();
        if !registry.is_isolated {
            registry.majority_ms = now_ms;
        }
        if self.live_members().count() < self.membership.count() {
            registry.missed_member_ms = Some(now_ms);
        }
        if registry.is_isolated && !is_bug_enabled(RegistryBug::TimersRunWhileIsolated) {
            for since_ms in self.absent.values_mut().chain(self.last_contact_ms.values_mut()) {
                *since_ms = now_ms.min(*since_ms + elapsed_ms);
            }
        }
    }

    /// Drops the instance records of an unreachable origin node once the grace period since its last message
    /// has ended.
    pub(super) fn expire_unreachable_nodes(&mut self, now_ms: u64, registry: &mut Registry) {
        // A peer that has just connected may be able to reach an origin that this node cannot.
        let may_drop =
            self.is_connected_to_majority() && self.peers.values().all(|peer| peer.load_to.is_some());
        let origins: Vec<Origin> = registry
            .replicated_origins()
            .map(|(origin, _, _)| origin)
            .collect();
        // An origin node can be known to be unreachable before its instance records have been fetched.
        let fetched = |origin: &Origin| self.peers.values().any(|peer| peer.pulls.contains_key(origin));
        self.absent
            .retain(|origin, _| origins.contains(origin) || fetched(origin));
        self.last_contact_ms
            .retain(|origin, _| origins.contains(origin) || fetched(origin));
        self.closed_runs.retain(|origin| origins.contains(origin));
        let reachable = self.reachable_origins();
        registry.set_reachable_origins(now_ms, &reachable);
        for origin in origins {
            if reachable.contains(&origin) {
                self.absent.remove(&origin);
                registry.on_node_recovered(now_ms, origin);
                continue;
            }
            let heard_ms = self.last_contact_ms.get(&origin).copied();
            let since = *self.absent.entry(origin).or_insert(heard_ms.unwrap_or(now_ms));
            let since = since.max(heard_ms.unwrap_or_default());
            if may_drop {
                self.adopt_records(now_ms, registry, origin, since);
            }
            let grace_ms = if is_bug_enabled(RegistryBug::NoGracePeriod) {
                0
            } else {
                GRACE_PERIOD_MS
            };
            if now_ms >= since + grace_ms && may_drop && !is_bug_enabled(RegistryBug::GraceNeverEnds) {
                self.remember_dropped_run(origin);
                self.cancel_fetches(origin);
                match registry.drop_records_of_origin(now_ms, origin) {
                    ReplicaRemovalProgress::All => drop(self.absent.remove(&origin)),
                    // The next poll drops more of the unreachable node's instance records.
                    ReplicaRemovalProgress::More => {}
                    // The remaining tombstones are checked again after [`VERIFY_INTERVAL_MS`].
                    ReplicaRemovalProgress::TombstonesRemain => {
                        let again = (now_ms + VERIFY_INTERVAL_MS).saturating_sub(GRACE_PERIOD_MS);
                        self.absent.insert(origin, again);
                    }
                }
            }
        }
    }

    /// Adopts those records of a lost run that are due. Its grace period began at `since_ms`.
    fn adopt_records(&self, now_ms: u64, registry: &mut Registry, origin: Origin, since_ms: u64) {
        let has_restarted = self.live_members().any(|member| member == origin.node);
        let has_ended = has_restarted || self.closed_runs.contains(&origin);
        let http_delay_ms = if has_ended {
            HTTP_TAKEOVER_DELAY_MS
        } else {
            INSTANCE_TAKEOVER_DELAY_MS
        };
        if now_ms >= since_ms + http_delay_ms && !self.may_have_outdated_records(now_ms) {
            // A node in a crash loop would restart the timers of its own records forever.
            let candidates = || self.live_members().filter(|member| *member != origin.node);
            let is_responsible = |service: &ServiceKey| {
                responsible_member(service, candidates())
                    .is_none_or(|member| member == self.local_origin.node)
            };
            registry.adopt_http_instances(now_ms, origin, is_responsible);
        }

        if now_ms >= since_ms + INSTANCE_TAKEOVER_DELAY_MS {
            let lost = LostRun {
                origin,
                last_contact_ms: self.last_contact_ms.get(&origin).copied().unwrap_or_default(),
                reconnect_deadline_ms: has_restarted.then_some(since_ms + GRACE_PERIOD_MS),
            };
            registry.adopt_connections(now_ms, lost);
        }
    }

    /// Ends the fetches of a run's records. A page that arrived after the drop would start another grace period.
    fn cancel_fetches(&mut self, origin: Origin) {
        for peer in self.peers.values_mut() {
            peer.pulls.remove(&origin);
        }
    }

    fn remember_dropped_run(&mut self, origin: Origin) {
        if !self.dropped_runs.contains(&origin) {
            self.dropped_runs.push_front(origin);
            self.dropped_runs.truncate(DROPPED_RUNS_MAX);
        }
    }
}
