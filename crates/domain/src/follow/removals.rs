//! Decides when a removal in one registry is propagated to the other during a live migration.
//!
//! A restarting server can return an incomplete list without any error. The more configs or instances disappear
//! together, the less likely it is that they were removed on purpose:
//!
//! | Missing within one minute | Action |
//! |---|---|
//! | up to a tenth, and no service becomes empty | removed immediately |
//! | more than a tenth, or a service becomes empty | removed if still missing from a list 30 s later |
//! | more than half | kept until an operator confirms the removal |
//!
//! A single removal never counts as a tenth or a half of a small registry. Mirrored instances of applications that
//! appear to have migrated do not count towards the half, because all remaining remote instances disappear at the end
//! of a migration.
//!
//! An instance that the server listed and then dropped within one uninterrupted session was not lost in a restart. It
//! is removed immediately, unless more than ten disappear together and make up more than half.

use std::collections::{BTreeMap, VecDeque};

/// How long an entry must stay missing before a deferred removal is applied, in milliseconds.
const REMOVAL_DELAY_MS: u64 = 30_000;
/// Window in which removals are counted together, in milliseconds.
const REMOVAL_WINDOW_MS: u64 = 60_000;
/// Maximum number of removals per comparison that need no operator confirmation, provided that the remote registry did
/// not restart in between.
const OBSERVED_REMOVALS_MAX: usize = 10;

/// How deleting a synced config or instance would affect the clients that use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalEffect {
    /// After the deletion, the registry still has configs, or the service still has instances.
    LeavesOthers,
    /// A service is left without instances.
    EmptiesService,
    /// The service has at least as many local instances as have disappeared remotely. The applications have
    /// probably migrated and have different addresses now.
    Replaced,
    /// The remote registry removed the instance without a restart, so its own clients no longer receive the instance
    /// either.
    Observed,
    /// The instance was deregistered in this cluster while the sync ran. The removal is not delayed, because it could
    /// then delete the application's next registration.
    Received,
    /// An operator must confirm the removal, because it is already held, or is inferred only from a copied base.
    Unverified,
    /// The removal could deregister a running application. It is held, and a confirmation of all held removals does not
    /// cover it.
    MayBeRunning,
}

/// Guards one registry against mass removal of configs or instances by tracking pending and recent removals.
#[derive(Debug)]
pub struct RemovalGuard<K> {
    /// Pending removals, with the time of the first list that omitted the entry, in milliseconds.
    waiting: BTreeMap<K, u64>,
    /// Recent removals, oldest first.
    recent: VecDeque<RecentRemoval<K>>,
}

#[derive(Debug)]
struct RecentRemoval<K> {
    key: K,
    at_ms: u64,
    /// Whether the removal counts toward the "more than half" threshold. False if the application appears to have
    /// migrated.
    is_loss: bool,
}

/// Which missing configs or instances are removed now, and how many removals must wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemovalDecision<K> {
    /// The configs or instances to remove now.
    pub remove: Vec<K>,
    /// Number of removals that are deferred until a later listing confirms them.
    pub waiting: usize,
    /// The removals that require confirmation by an operator.
    pub needs_confirmation: Vec<K>,
}

impl<K> Default for RemovalGuard<K> {
    fn default() -> RemovalGuard<K> {
        RemovalGuard {
            waiting: BTreeMap::new(),
            recent: VecDeque::new(),
        }
    }
}

impl<K: Ord + Clone> RemovalGuard<K> {
    /// Returns the configs or instances whose removal is deferred or requires operator confirmation.
    pub fn pending_removals(&self) -> impl Iterator<Item = &K> {
        self.waiting.keys()
    }

    /// Stops counting the removed items that exist again, so that a rolling restart is not taken for a mass removal.
    pub fn forget_returned(&mut self, exists: impl Fn(&K) -> bool) {
        self.recent.retain(|removal| !exists(&removal.key));
    }

    /// Decides which missing configs or instances to remove. `remaining_count` is the number that still exist.
    /// `confirmed_count` is the maximum number of operator-confirmed removals, which bypass the mass-removal
    /// thresholds.
    ///
    /// `confirmed_count` is `None` if no complete list was read since the last call. In that case deferred removals
    /// stay pending, and `missing` must still contain them.
    pub fn decide_removals(
        &mut self,
        now_ms: u64,
        mut missing: Vec<(K, RemovalEffect)>,
        remaining_count: usize,
        confirmed_count: Option<u64>,
    ) -> RemovalDecision<K> {
        while let Some(removed) = self.recent.front()
            && removed.at_ms + REMOVAL_WINDOW_MS <= now_ms
        {
            self.recent.pop_front();
        }
        let is_observed = |(_, effect): &(K, RemovalEffect)| *effect == RemovalEffect::Observed;
        let observed_count = missing.iter().filter(|removal| is_observed(removal)).count();
        let is_observed_count_plausible = observed_count <= OBSERVED_REMOVALS_MAX.max(remaining_count);
        let observed_removals =
            missing.extract_if(.., |removal| is_observed_count_plausible && is_observed(removal));
        let observed_removals: Vec<K> = observed_removals.map(|(key, _)| key).collect();
        let is_lost = |effect: RemovalEffect| effect != RemovalEffect::Replaced;
        let lost_now = missing.iter().filter(|(_, effect)| is_lost(*effect)).count();
        let lost_in_window = lost_now + self.recent.iter().filter(|removal| removal.is_loss).count();
        let total_in_window = missing.len() + self.recent.len();
        let exceeds_half = lost_in_window > 1 && lost_in_window * 2 > remaining_count + lost_in_window;
        let exceeds_tenth = total_in_window > 1 && total_in_window * 10 > remaining_count + total_in_window;
        let is_always_held =
            |effect| matches!(effect, RemovalEffect::Unverified | RemovalEffect::MayBeRunning);
        let needs_operator = |effect| (exceeds_half && is_lost(effect)) || is_always_held(effect);
        let held_count = missing
            .iter()
            .filter(|(_, effect)| needs_operator(*effect))
            .count();
        let confirmation_covers =
            |count: usize| confirmed_count.is_some_and(|confirmed_count| count as u64 <= confirmed_count);
        let previously_waiting = std::mem::take(&mut self.waiting);
        let mut remove = Vec::new();
        let mut needs_confirmation = Vec::new();
        for (key, effect) in missing {
            let since_ms = previously_waiting.get(&key).copied().unwrap_or(now_ms);
            let is_still_missing = confirmed_count.is_some() && now_ms - since_ms >= REMOVAL_DELAY_MS;
            let needs_no_delay = is_still_missing
                || effect == RemovalEffect::Received
                || !(exceeds_tenth || effect == RemovalEffect::EmptiesService);
            let needs_operator = needs_operator(effect);
            let is_confirmed = effect != RemovalEffect::MayBeRunning
                && confirmation_covers(if needs_operator { held_count } else { lost_now });
            if (is_confirmed && is_lost(effect)) || (needs_no_delay && !needs_operator) {
                self.recent.push_back(RecentRemoval {
                    key: key.clone(),
                    at_ms: now_ms,
                    is_loss: is_lost(effect),
                });
                remove.push(key);
            } else {
                if needs_operator {
                    needs_confirmation.push(key.clone());
                }
                self.waiting.insert(key, since_ms);
            }
        }
        remove.extend(observed_removals);
        RemovalDecision {
            remove,
            waiting: self.waiting.len() - needs_confirmation.len(),
            needs_confirmation,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use super::RemovalEffect::{EmptiesService, LeavesOthers, Observed, Replaced};

    fn missing_entries(range: std::ops::Range<u32>, effect: RemovalEffect) -> Vec<(u32, RemovalEffect)> {
        range.map(|thing| (thing, effect)).collect()
    }

    fn decision_counts(judged: &RemovalDecision<u32>) -> (usize, usize, usize) {
        (
            judged.remove.len(),
            judged.waiting,
            judged.needs_confirmation.len(),
        )
    }

    #[test]
    fn single_removal_is_applied_immediately() {
        let mut removals = RemovalGuard::default();
        let judged = removals.decide_removals(0, missing_entries(0..1, LeavesOthers), 1, Some(0));
        assert_eq!(judged.remove, [0]);
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..10, LeavesOthers), 90, Some(0))),
            (10, 0, 0)
        );
    }

    #[test]
    fn removal_that_empties_service_waits_30_seconds() {
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                29_999,
                missing_entries(0..1, EmptiesService),
                99,
                Some(0)
            )),
            (0, 1, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                30_000,
                missing_entries(0..1, EmptiesService),
                99,
                Some(0)
            )),
            (1, 0, 0)
        );
        // The entry reappears before the delay has passed.
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(10_000, vec![], 100, Some(0))),
            (0, 0, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                30_000,
                missing_entries(0..1, EmptiesService),
                99,
                Some(0)
            )),
            (0, 1, 0)
        );
    }

    #[test]
    fn deferred_removal_requires_complete_list() {
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..1, EmptiesService), 99, Some(0))),
            (0, 1, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                31_000,
                missing_entries(0..1, EmptiesService),
                99,
                None
            )),
            (0, 1, 0)
        );
        let one_more = [
            missing_entries(0..1, EmptiesService),
            missing_entries(1..2, LeavesOthers),
        ]
        .concat();
        assert_eq!(
            decision_counts(&removals.decide_removals(32_000, one_more, 98, None)),
            (1, 1, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                33_000,
                missing_entries(0..1, EmptiesService),
                98,
                Some(0)
            )),
            (1, 0, 0)
        );
    }

    #[test]
    fn removals_above_ten_percent_per_minute_are_deferred() {
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..10, LeavesOthers), 90, Some(0))),
            (10, 0, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                1_000,
                missing_entries(10..11, LeavesOthers),
                89,
                Some(0)
            )),
            (0, 1, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                31_000,
                missing_entries(10..11, LeavesOthers),
                89,
                Some(0)
            )),
            (1, 0, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                92_000,
                missing_entries(11..15, LeavesOthers),
                85,
                Some(0)
            )),
            (4, 0, 0)
        );
    }

    #[test]
    fn last_applications_can_migrate_to_new_addresses() {
        let mut removals = RemovalGuard::default();
        let last = || missing_entries(0..5, Replaced);
        assert_eq!(
            decision_counts(&removals.decide_removals(0, last(), 0, Some(0))),
            (0, 5, 0)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(30_000, last(), 0, Some(0))),
            (5, 0, 0)
        );
        // Removals of instances that have not migrated still require confirmation, and do not delay other
        // removals.
        let mut removals = RemovalGuard::default();
        let both = || [last(), missing_entries(5..8, LeavesOthers)].concat();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, both(), 1, Some(0))),
            (0, 5, 3)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(30_000, both(), 1, Some(0))),
            (5, 0, 3)
        );
        // A single removal among many entries is still applied immediately.
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..1, Replaced), 20, Some(0))),
            (1, 0, 0)
        );
    }

    #[test]
    fn removals_by_running_remote_registry_are_delayed_only_in_bulk() {
        let mut removals = RemovalGuard::default();
        for (gone, kept, expected) in [(10, 0, (10, 0, 0)), (30, 30, (30, 0, 0)), (11, 10, (0, 0, 11))] {
            let judged = removals.decide_removals(0, missing_entries(0..gone, Observed), kept, None);
            assert_eq!(decision_counts(&judged), expected);
        }
    }

    #[test]
    fn removing_more_than_half_requires_confirmation() {
        let mut removals = RemovalGuard::default();
        for now_ms in [0, 40_000, 3_600_000] {
            assert_eq!(
                decision_counts(&removals.decide_removals(
                    now_ms,
                    missing_entries(0..51, LeavesOthers),
                    49,
                    Some(0)
                )),
                (0, 0, 51)
            );
        }
        // The operator's confirmation does not cover the additional missing entry.
        let judged = removals.decide_removals(3_600_001, missing_entries(0..52, LeavesOthers), 48, Some(51));
        assert_eq!(decision_counts(&judged), (0, 0, 52));
        let judged = removals.decide_removals(3_600_002, missing_entries(0..51, LeavesOthers), 49, Some(51));
        assert_eq!(decision_counts(&judged), (51, 0, 0));
        // Most entries reappeared without intervention.
        let mut removals = RemovalGuard::default();
        assert_eq!(
            decision_counts(&removals.decide_removals(0, missing_entries(0..51, LeavesOthers), 49, Some(0))),
            (0, 0, 51)
        );
        assert_eq!(
            decision_counts(&removals.decide_removals(
                60_000,
                missing_entries(0..20, LeavesOthers),
                80,
                Some(0)
            )),
            (20, 0, 0)
        );
    }
}
