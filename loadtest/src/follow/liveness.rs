//! Tracks which applications are alive, and detects instance lists that omit a live instance.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;

/// Maximum time from registration until an instance must appear in every list. If the syncing node is killed,
/// the new leader resumes the sync within this time.
const VISIBILITY_DEADLINE: Duration = Duration::from_secs(15);

/// The local or the remote registry of a live migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RegistrySide {
    /// The local rnacos cluster.
    Local,
    /// The remote registry that the cluster syncs with.
    Remote,
}

/// Statistics of the instance lists that readers of a registry received.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ListStats {
    /// Number of instance lists.
    pub lists: u64,
    /// Number of lists that were missing a live instance.
    pub incomplete: u64,
    /// Number of lists that contained none of the live instances.
    pub empty: u64,
    /// Description of the first instance list that was missing a live instance.
    pub first: Option<String>,
}

/// The state of the applications, by instance number.
#[derive(Debug)]
pub(super) struct LivenessTracker {
    /// Number of instances of a service.
    per_service: u32,
    state: Mutex<LivenessState>,
}

#[derive(Debug)]
struct LivenessState {
    /// Time since which each application has been running and registered; `None` while it is not running.
    alive: Vec<Option<Instant>>,
    local: ListStats,
    remote: ListStats,
    /// Lists from the remote registry are ignored while it restarts.
    is_remote_down: bool,
}

impl LivenessTracker {
    pub(super) fn new(services: u32, per_service: u32) -> LivenessTracker {
        LivenessTracker {
            per_service,
            state: Mutex::new(LivenessState {
                alive: vec![None; (services * per_service) as usize],
                local: ListStats::default(),
                remote: ListStats::default(),
                is_remote_down: false,
            }),
        }
    }

    fn state(&self) -> MutexGuard<'_, LivenessState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that an application has registered, possibly just after a reconnect.
    pub(super) fn record_registration(&self, instance: u32) {
        self.state().alive[instance as usize].get_or_insert_with(Instant::now);
    }

    /// Records that an application is about to stop.
    pub(super) fn record_stop(&self, instance: u32) {
        self.state().alive[instance as usize] = None;
    }

    pub(super) fn set_remote_down(&self, is_down: bool) {
        self.state().is_remote_down = is_down;
    }

    /// The instances that every instance list of this service must contain.
    pub(super) fn required_instances(&self, service: u32) -> Vec<u32> {
        let state = self.state();
        let all = service * self.per_service..(service + 1) * self.per_service;
        let is_settled = |instance: &u32| {
            let since = state.alive[*instance as usize];
            since.is_some_and(|since| since.elapsed() >= VISIBILITY_DEADLINE)
        };
        all.filter(is_settled).collect()
    }

    /// Checks an instance list. `settled` is what [`LivenessTracker::required_instances`] returned before the query.
    pub(super) fn check_list(&self, side: RegistrySide, service: u32, settled: &[u32], listed: &[u32]) {
        let mut state = self.state();
        if side == RegistrySide::Remote && state.is_remote_down {
            return;
        }
        let alive = settled.iter().filter(|one| state.alive[**one as usize].is_some());
        let alive: Vec<u32> = alive.copied().collect();
        let missing: Vec<u32> = alive
            .iter()
            .filter(|one| !listed.contains(one))
            .copied()
            .collect();
        let found = match side {
            RegistrySide::Local => &mut state.local,
            RegistrySide::Remote => &mut state.remote,
        };
        found.lists += 1;
        if missing.is_empty() {
            return;
        }
        found.incomplete += 1;
        found.empty += u64::from(missing.len() == alive.len());
        found
            .first
            .get_or_insert_with(|| format!("service {service} is missing {missing:?}: {listed:?}"));
    }

    /// Returns the statistics of the local and the remote registry, in that order.
    pub(super) fn stats(&self) -> (ListStats, ListStats) {
        let state = self.state();
        (state.local.clone(), state.remote.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_continuously_alive_instances_count_as_missing() {
        let ledger = LivenessTracker::new(2, 2);
        ledger.record_registration(2);
        assert!(ledger.required_instances(1).is_empty(), "it is new");
        tokio::time::advance(VISIBILITY_DEADLINE).await;
        ledger.record_registration(3);
        let settled = ledger.required_instances(1);
        assert_eq!(settled, [2]);
        ledger.check_list(RegistrySide::Local, 1, &settled, &[2]);
        ledger.check_list(RegistrySide::Local, 1, &settled, &[3]);
        ledger.record_stop(2);
        ledger.check_list(RegistrySide::Local, 1, &settled, &[]);
        let (here, there) = ledger.stats();
        assert_eq!((here.lists, here.incomplete, here.empty), (3, 1, 1));
        assert_eq!(there, ListStats::default());
    }
}
