//! Schedule and results of health checks. Does not read the clock.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Checker, ClusterMetadata, ReplicatedNamingValue};

/// Number of consecutive equal results that change the health of an instance (Nacos: `checkTimes`).
const HEALTH_CHANGE_THRESHOLD: u8 = 3;
/// Delay before the first check of an instance, in milliseconds. Up to [`INITIAL_JITTER_MS`] is added.
const INITIAL_DELAY_MS: u64 = 2_000;
/// Range of the jitter, in milliseconds. It depends on a hash of the instance, so that the first checks after startup
/// are spread over time.
const INITIAL_JITTER_MS: u64 = 5_000;
/// Interval for rechecking whether this node has become responsible for an instance that another node checks, in
/// milliseconds.
const OWNERSHIP_RECHECK_MS: u64 = 5_000;

/// Identifies an instance.
pub type InstanceKey = (ServiceKey, Endpoint);

/// Why a health check has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckFailure {
    /// The connection was refused.
    #[error("connection refused")]
    Refused,
    /// The connection attempt timed out, or the network reported an error.
    #[error("no connection")]
    NoConnection,
    /// The host name could not be resolved.
    #[error("host name not found")]
    UnknownHost,
    /// The instance accepted the connection, but did not respond in time, or not with HTTP.
    #[error("no HTTP response")]
    NoResponse,
    /// The response has an unexpected status.
    #[error("HTTP status {0}")]
    Status(u16),
}

/// The most recent check of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastCheck {
    /// Time of the check, in milliseconds on the schedule's clock.
    pub at_ms: u64,
    /// Why the check failed; `None` if it passed.
    pub failure: Option<CheckFailure>,
    /// Number of consecutive failed checks.
    pub failures: u32,
}

/// Result of a health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    /// The instance responded as expected.
    Healthy {
        /// Response time, in milliseconds.
        took_ms: u64,
    },
    /// The instance did not respond in time, or reported that it is busy.
    TransientFailure(CheckFailure),
    /// The connection was refused, or the response was unexpected.
    DefiniteFailure(CheckFailure),
    /// The check was skipped because the operator does not allow it. The health is unchanged.
    Forbidden,
    /// The check was skipped because the instance is exempt, or too many name lookups are in progress. The health is unchanged.
    Skipped,
}

/// A health check that is due.
#[derive(Clone, Debug, PartialEq)]
pub struct Probe {
    /// The instance to check.
    pub instance: InstanceKey,
    /// Port to contact.
    pub port: u16,
    /// Type and settings of the health check.
    pub checker: Arc<Checker>,
    /// Sequence number that distinguishes this health check from others of the same instance.
    pub number: u64,
}

/// All persistent instances and the schedule of their checks.
#[derive(Debug, Default)]
pub struct ProbeSchedule {
    clusters: BTreeMap<(ServiceKey, Arc<str>), ClusterCheckSettings>,
    instances: BTreeMap<InstanceKey, CheckedInstance>,
    /// Checks by due time and sequence number. An entry is stale if its instance has a different sequence number.
    due: BTreeMap<(u64, u64), InstanceKey>,
    /// The last sequence number assigned to a health check.
    newest: u64,
    /// Number of service clusters seen so far with a checker of type MYSQL, which is not supported.
    pub mysql_seen: u64,
}

#[derive(Debug)]
struct ClusterCheckSettings {
    checker: Arc<Checker>,
    /// Port for checks; `None` to use the instance's port.
    port: Option<u16>,
}

#[derive(Debug)]
struct CheckedInstance {
    /// Health status of the instance as stored in the raft state machine.
    healthy: bool,
    /// The last result, and how many consecutive checks had it.
    consecutive_results: (bool, u8),
    /// Interval between health checks, in milliseconds: the moving average of the response time, clamped to the bounds
    /// for the check type.
    average_response_ms: u64,
    /// Sequence number of the check that is due or in progress.
    number: u64,
    last: Option<LastCheck>,
    /// True if the settings of this node did not allow the last check.
    is_forbidden: bool,
}

impl CheckedInstance {
    fn record_check_result(&mut self, at_ms: u64, found: ProbeResult) {
        self.is_forbidden = found == ProbeResult::Forbidden;
        let failure = match found {
            ProbeResult::Healthy { .. } => None,
            ProbeResult::TransientFailure(failure) | ProbeResult::DefiniteFailure(failure) => Some(failure),
            ProbeResult::Forbidden => {
                self.last = None;
                return;
            }
            ProbeResult::Skipped => return,
        };
        let before = self.last.map_or(0, |last| last.failures);
        self.last = Some(LastCheck {
            at_ms,
            failure,
            failures: failure.map_or(0, |_| before.saturating_add(1)),
        });
    }

    fn forget_results(&mut self) {
        self.consecutive_results.1 = 0;
        self.last = None;
        self.is_forbidden = false;
    }
}

/// Parameters of the interval between checks (Nacos `SwitchDomain.*HealthParams`).
struct IntervalBounds {
    min_ms: u64,
    max_ms: u64,
    /// Weight of the previous average, in percent.
    smoothing_percent: u64,
}

impl IntervalBounds {
    fn for_checker(checker: &Checker) -> IntervalBounds {
        match checker {
            Checker::Http(_) => IntervalBounds {
                min_ms: 500,
                max_ms: 5_000,
                smoothing_percent: 85,
            },
            Checker::Tcp | Checker::None | Checker::Mysql => IntervalBounds {
                min_ms: 1_000,
                max_ms: 5_000,
                smoothing_percent: 75,
            },
        }
    }

    fn next_interval_ms(&self, normal_ms: u64, took_ms: u64) -> u64 {
        let mixed = (normal_ms * self.smoothing_percent
            + took_ms.min(self.max_ms * 2) * (100 - self.smoothing_percent))
            / 100;
        mixed.clamp(self.min_ms, self.max_ms)
    }
}

impl ProbeSchedule {
    /// Applies a change of the replicated state.
    pub fn apply_change(&mut self, now_ms: u64, change: &ReplicatedNamingValue) {
        match change {
            ReplicatedNamingValue::Cluster {
                service,
                cluster,
                value,
            } => {
                self.set_cluster_settings(service, cluster, value.as_ref());
                self.schedule_cluster_checks(now_ms, service, cluster);
            }
            ReplicatedNamingValue::Instance {
                service,
                endpoint,
                value,
            } => {
                let place = (service.clone(), endpoint.clone());
                let Some(value) = value else {
                    self.instances.remove(&place);
                    return;
                };
                if let Some(known) = self.instances.get_mut(&place) {
                    if value.healthy != known.healthy && value.healthy != known.consecutive_results.0 {
                        // The health was set by a new registration, not by a check, so the count of
                        // consecutive results restarts.
                        known.consecutive_results.1 = 0;
                    }
                    known.healthy = value.healthy;
                    return;
                }
                let checked = CheckedInstance {
                    healthy: value.healthy,
                    consecutive_results: (value.healthy, 0),
                    average_response_ms: 0,
                    number: 0,
                    last: None,
                    is_forbidden: false,
                };
                self.instances.insert(place.clone(), checked);
                self.schedule_first_check(now_ms, place);
            }
            ReplicatedNamingValue::Service { .. }
            | ReplicatedNamingValue::Override { .. }
            | ReplicatedNamingValue::Copy { .. } => {}
        }
    }

    /// Replaces all instances and health check settings with those of the state machine.
    pub fn replace_all(&mut self, now_ms: u64, rows: impl IntoIterator<Item = ReplicatedNamingValue>) {
        self.clusters.clear();
        self.instances.clear();
        self.due.clear();
        for row in rows {
            self.apply_change(now_ms, &row);
        }
    }

    /// Discards all results so far, including those of the checks in progress, and schedules every instance again.
    pub fn restart(&mut self, now_ms: u64) {
        self.due.clear();
        for checked in self.instances.values_mut() {
            checked.consecutive_results.1 = 0;
        }
        for place in Vec::from_iter(self.instances.keys().cloned()) {
            self.schedule_first_check(now_ms, place);
        }
    }

    fn set_cluster_settings(
        &mut self,
        service: &ServiceKey,
        cluster: &Arc<str>,
        set: Option<&ClusterMetadata>,
    ) {
        let place = (service.clone(), Arc::clone(cluster));
        let Some(set) = set else {
            self.clusters.remove(&place);
            return;
        };
        // The checker was validated before it was stored. If it still cannot be parsed, no checks are run.
        let checker = Checker::parse(&set.checker).unwrap_or(Checker::None);
        self.mysql_seen += u64::from(checker == Checker::Mysql);
        let cluster = ClusterCheckSettings {
            checker: Arc::new(checker),
            port: (!set.use_instance_port).then_some(set.check_port),
        };
        self.clusters.insert(place, cluster);
    }

    /// Restarts the health checks of a cluster after its settings have changed. Earlier results are about another check.
    fn schedule_cluster_checks(&mut self, now_ms: u64, service: &ServiceKey, cluster: &Arc<str>) {
        let first = Endpoint {
            ip: "".into(),
            port: 0,
            cluster: "".into(),
        };
        let from = Bound::Included((service.clone(), first));
        let of_service = self.instances.range((from, Bound::Unbounded));
        let of_service = of_service.take_while(|((other, _), _)| other == service);
        let of_cluster = of_service.filter(|((_, endpoint), _)| endpoint.cluster == *cluster);
        let places: Vec<InstanceKey> = of_cluster.map(|(place, _)| place.clone()).collect();
        for place in places {
            if let Some(checked) = self.instances.get_mut(&place) {
                checked.forget_results();
            }
            self.schedule_first_check(now_ms, place);
        }
    }

    fn schedule_first_check(&mut self, now_ms: u64, place: InstanceKey) {
        let hash = xxhash_rust::xxh3::xxh3_64_with_seed(
            place.1.ip.as_bytes(),
            xxhash_rust::xxh3::xxh3_64_with_seed(place.0.as_bytes(), place.1.port.into()),
        );
        self.schedule_check(now_ms + INITIAL_DELAY_MS + hash % INITIAL_JITTER_MS, place);
    }

    /// Schedules the next health check of an instance, if its cluster has a checker. This invalidates any other pending
    /// check of the instance.
    fn schedule_check(&mut self, at_ms: u64, place: InstanceKey) {
        let checker = self.checker_and_port(&place).0;
        let Some(checked) = self.instances.get_mut(&place) else {
            return;
        };
        self.newest += 1;
        checked.number = self.newest;
        if !matches!(*checker, Checker::None | Checker::Mysql) {
            self.due.insert((at_ms, self.newest), place);
        }
    }

    fn checker_and_port(&self, place: &InstanceKey) -> (Arc<Checker>, u16) {
        let (service, endpoint) = place;
        let cluster = (service.clone(), Arc::clone(&endpoint.cluster));
        match self.clusters.get(&cluster) {
            Some(cluster) => (
                Arc::clone(&cluster.checker),
                cluster.port.unwrap_or(endpoint.port),
            ),
            None => (Arc::default(), endpoint.port),
        }
    }

    /// A check for every instance, with its stored health. The schedule does not change.
    pub fn all_probes(&self) -> Vec<(Probe, bool)> {
        let probes = self.instances.iter().map(|(instance, checked)| {
            let (checker, port) = self.checker_and_port(instance);
            let probe = Probe {
                instance: instance.clone(),
                port,
                checker,
                number: checked.number,
            };
            (probe, checked.healthy)
        });
        probes.collect()
    }

    /// When the next check is due. That check may have become stale by then.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.due.keys().next().map(|(at_ms, _)| *at_ms)
    }

    /// Takes the next check that is due and belongs to a service that this node is responsible for.
    pub fn take_due(&mut self, now_ms: u64, is_ours: impl Fn(&ServiceKey) -> bool) -> Option<Probe> {
        loop {
            let entry = self.due.first_entry()?;
            if entry.key().0 > now_ms {
                return None;
            }
            let ((_, number), instance) = entry.remove_entry();
            if self
                .instances
                .get(&instance)
                .is_none_or(|checked| checked.number != number)
            {
                continue;
            }
            if !is_ours(&instance.0) {
                if let Some(checked) = self.instances.get_mut(&instance) {
                    checked.forget_results();
                }
                self.schedule_check(now_ms + OWNERSHIP_RECHECK_MS, instance);
                continue;
            }
            let (checker, port) = self.checker_and_port(&instance);
            return Some(Probe {
                instance,
                port,
                checker,
                number,
            });
        }
    }

    /// Records the result of a check. Returns the new health if the replicated state has to change.
    pub fn record_result(
        &mut self,
        now_ms: u64,
        probe: Probe,
        found: ProbeResult,
    ) -> Option<(InstanceKey, bool)> {
        let bounds = IntervalBounds::for_checker(&probe.checker);
        let checked = self.instances.get_mut(&probe.instance)?;
        if checked.number != probe.number {
            return None;
        }
        let (well, took_ms) = match found {
            ProbeResult::Healthy { took_ms } => (true, took_ms),
            ProbeResult::TransientFailure(_) => (false, checked.average_response_ms * 2),
            ProbeResult::DefiniteFailure(_) | ProbeResult::Forbidden | ProbeResult::Skipped => {
                (false, bounds.max_ms)
            }
        };
        checked.record_check_result(now_ms, found);
        checked.average_response_ms = bounds.next_interval_ms(checked.average_response_ms, took_ms);
        let asked = !matches!(found, ProbeResult::Forbidden | ProbeResult::Skipped);
        if !asked {
            checked.average_response_ms = bounds.max_ms;
        } else if checked.consecutive_results.0 == well {
            checked.consecutive_results.1 = checked.consecutive_results.1.saturating_add(1);
        } else {
            checked.consecutive_results = (well, 1);
        }
        let sure = checked.consecutive_results.1 >= HEALTH_CHANGE_THRESHOLD
            || matches!(found, ProbeResult::DefiniteFailure(_));
        let is_change = sure && asked && checked.healthy != well;
        let at_ms = now_ms + checked.average_response_ms;
        self.schedule_check(at_ms, probe.instance.clone());
        // Keep returning the health change after every check until it is committed, because a raft proposal may fail.
        is_change.then_some((probe.instance, well))
    }

    /// The last check of an instance, if this node ran it and no other node has become responsible since.
    pub fn last_check(&self, place: &InstanceKey) -> Option<LastCheck> {
        self.instances.get(place)?.last
    }

    /// True if this node is responsible for an instance, but its settings do not allow the check.
    pub fn is_check_forbidden(&self, place: &InstanceKey) -> bool {
        self.instances
            .get(place)
            .is_some_and(|checked| checked.is_forbidden)
    }

    /// Number of persistent instances in the schedule.
    pub fn len(&self) -> usize {
        self.instances.len()
    }

    /// True if the schedule has no instances.
    pub fn is_empty(&self) -> bool {
        self.instances.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::NamespaceId;
    use domain::naming::StoredInstance;

    const CONNECT_TIMEOUT_RESULT: ProbeResult = ProbeResult::TransientFailure(CheckFailure::NoConnection);
    const CONNECTION_REFUSED_RESULT: ProbeResult = ProbeResult::DefiniteFailure(CheckFailure::Refused);

    fn service_key() -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", "s")
    }

    fn instance_change(port: u16, healthy: Option<bool>) -> ReplicatedNamingValue {
        ReplicatedNamingValue::Instance {
            service: service_key(),
            endpoint: Endpoint::new("10.0.0.1", port, "c"),
            value: healthy.map(|healthy| StoredInstance {
                instance: Arc::default(),
                healthy,
            }),
        }
    }

    fn cluster_change(checker: &str, port: Option<u16>) -> ReplicatedNamingValue {
        ReplicatedNamingValue::Cluster {
            service: service_key(),
            cluster: "c".into(),
            value: Some(ClusterMetadata {
                check_port: port.unwrap_or_default(),
                use_instance_port: port.is_none(),
                checker: checker.into(),
                metadata: Default::default(),
            }),
        }
    }

    /// Takes the next scheduled check, regardless of its due time.
    fn take_next_check(plan: &mut ProbeSchedule) -> (u64, Probe) {
        let at_ms = plan.next_due_ms().expect("something is due");
        (at_ms, plan.take_due(at_ms, |_| true).expect("it is due"))
    }

    fn next_health_change(plan: &mut ProbeSchedule, found: ProbeResult) -> Option<bool> {
        let (at_ms, probe) = take_next_check(plan);
        let is_change = plan.record_result(at_ms, probe, found);
        is_change.map(|(_, healthy)| healthy)
    }

    #[test]
    fn health_change_needs_three_equal_results_and_is_reported_until_committed() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        let (at_ms, probe) = take_next_check(&mut plan);
        assert!(
            (INITIAL_DELAY_MS..INITIAL_DELAY_MS + INITIAL_JITTER_MS).contains(&at_ms),
            "{at_ms}"
        );
        assert_eq!((probe.port, &*probe.checker), (1, &Checker::Tcp));
        assert_eq!(plan.next_due_ms(), None, "one at a time");
        assert_eq!(plan.record_result(at_ms, probe, CONNECT_TIMEOUT_RESULT), None);
        let well = ProbeResult::Healthy { took_ms: 3 };
        assert_eq!(next_health_change(&mut plan, well), None);
        for _ in 0..2 {
            assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), None);
        }
        assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), Some(false));
        assert_eq!(
            next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT),
            Some(false),
            "the proposal was lost"
        );
        plan.apply_change(1, &instance_change(1, Some(false)));
        assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), None);
        for _ in 0..2 {
            assert_eq!(next_health_change(&mut plan, well), None);
        }
        assert_eq!(next_health_change(&mut plan, well), Some(true));
    }

    #[test]
    fn restart_discards_earlier_failures() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        for _ in 0..2 {
            assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), None);
        }
        let (at_ms, in_progress) = take_next_check(&mut plan);
        plan.restart(at_ms);

        assert_eq!(
            plan.record_result(at_ms, in_progress, CONNECTION_REFUSED_RESULT),
            None
        );
        for _ in 0..2 {
            assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), None);
        }
        assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), Some(false));
    }

    #[test]
    fn refused_connection_fails_immediately_and_forbidden_check_is_ignored() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        for _ in 0..5 {
            assert_eq!(next_health_change(&mut plan, ProbeResult::Forbidden), None);
            assert_eq!(next_health_change(&mut plan, ProbeResult::Skipped), None);
        }
        assert_eq!(
            next_health_change(&mut plan, CONNECTION_REFUSED_RESULT),
            Some(false)
        );
        plan.apply_change(0, &instance_change(1, Some(false)));
        assert_eq!(next_health_change(&mut plan, CONNECTION_REFUSED_RESULT), None);
    }

    #[test]
    fn last_check_reports_consecutive_failures() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        let last = |plan: &ProbeSchedule| {
            let last = plan.last_check(&(service_key(), Endpoint::new("10.0.0.1", 1, "c")))?;
            Some((last.failure, last.failures))
        };
        assert_eq!(last(&plan), None);
        let rejected = Some(CheckFailure::Refused);
        for (found, reported) in [
            (CONNECT_TIMEOUT_RESULT, (Some(CheckFailure::NoConnection), 1)),
            (CONNECTION_REFUSED_RESULT, (rejected, 2)),
            (ProbeResult::Skipped, (rejected, 2)),
            (ProbeResult::Healthy { took_ms: 1 }, (None, 0)),
            (CONNECTION_REFUSED_RESULT, (rejected, 1)),
        ] {
            let _change = next_health_change(&mut plan, found);
            assert_eq!(last(&plan), Some(reported), "{found:?}");
        }
        let due_ms = plan.next_due_ms().expect("the next");
        assert_eq!(plan.take_due(due_ms, |_| false), None);
        assert_eq!(last(&plan), None, "another node knows newer ones");
    }

    #[test]
    fn result_is_forgotten_when_its_check_no_longer_runs() {
        let place = (service_key(), Endpoint::new("10.0.0.1", 1, "c"));
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        for found in [CONNECTION_REFUSED_RESULT, ProbeResult::Forbidden] {
            plan.apply_change(0, &cluster_change("{\"type\":\"TCP\"}", None));
            let _change = next_health_change(&mut plan, found);
            assert_eq!(plan.is_check_forbidden(&place), found == ProbeResult::Forbidden);

            plan.apply_change(0, &cluster_change("{\"type\":\"NONE\"}", None));
            assert_eq!(plan.last_check(&place), None);
            assert!(!plan.is_check_forbidden(&place));
        }
    }

    #[test]
    fn reregistration_resets_result_count() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        for result in [None, None, Some(false)] {
            assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), result);
        }
        plan.apply_change(1, &instance_change(1, Some(false)));
        plan.apply_change(2, &instance_change(1, Some(true)));
        for result in [None, None, Some(false)] {
            assert_eq!(next_health_change(&mut plan, CONNECT_TIMEOUT_RESULT), result);
        }
    }

    #[test]
    fn interval_tracks_response_time_within_bounds() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        let gap = |plan: &mut ProbeSchedule, found| {
            let (at_ms, probe) = take_next_check(plan);
            drop(plan.record_result(at_ms, probe, found));
            plan.next_due_ms().expect("the next") - at_ms
        };
        let quick = ProbeResult::Healthy { took_ms: 1 };
        assert_eq!(gap(&mut plan, quick), 1_000);
        let grown: Vec<u64> = (0..20)
            .map(|_| gap(&mut plan, CONNECTION_REFUSED_RESULT))
            .collect();
        assert!(grown.is_sorted() && grown[0] > 1_000, "{grown:?}");
        assert!(grown[19] > 4_900 && grown[19] <= 5_000, "{grown:?}");
        assert!(gap(&mut plan, quick) < 5_000);
        plan.apply_change(0, &cluster_change("{\"type\":\"HTTP\"}", None));
        let least = (0..20).map(|_| gap(&mut plan, quick)).min();
        assert_eq!(least, Some(500));
    }

    #[test]
    fn cluster_settings_select_checker_and_port() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &cluster_change("{\"type\":\"NONE\"}", None));
        plan.apply_change(0, &instance_change(1, Some(true)));
        assert_eq!(plan.next_due_ms(), None, "somebody tells");
        plan.apply_change(
            0,
            &cluster_change("{\"type\":\"HTTP\",\"path\":\"/up\"}", Some(99)),
        );
        let (at_ms, probe) = take_next_check(&mut plan);
        assert_eq!(probe.port, 99);
        assert!(matches!(&*probe.checker, Checker::Http(check) if &*check.path == "/up"));
        // The settings change during the check, so its result must be ignored.
        plan.apply_change(at_ms, &cluster_change("{\"type\":\"MYSQL\"}", None));
        assert_eq!(plan.record_result(at_ms, probe, CONNECTION_REFUSED_RESULT), None);
        assert_eq!((plan.next_due_ms(), plan.mysql_seen), (None, 1));
        let gone = ReplicatedNamingValue::Cluster {
            service: service_key(),
            cluster: "c".into(),
            value: None,
        };
        plan.apply_change(at_ms, &gone);
        assert_eq!(*take_next_check(&mut plan).1.checker, Checker::Tcp);
    }

    #[test]
    fn removed_and_unowned_instances_are_not_checked() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &instance_change(1, Some(true)));
        let far_ms = INITIAL_DELAY_MS + INITIAL_JITTER_MS;
        assert_eq!(plan.take_due(far_ms, |_| false), None);
        assert_eq!(plan.next_due_ms(), Some(far_ms + OWNERSHIP_RECHECK_MS));
        let probe = plan
            .take_due(far_ms + OWNERSHIP_RECHECK_MS, |_| true)
            .expect("now ours");
        plan.apply_change(0, &instance_change(1, None));
        assert_eq!(plan.record_result(far_ms, probe, CONNECTION_REFUSED_RESULT), None);
        plan.apply_change(0, &instance_change(2, Some(true)));
        plan.apply_change(0, &instance_change(2, None));
        assert_eq!(plan.take_due(u64::MAX / 2, |_| true), None);
        assert!(plan.is_empty());
    }

    #[test]
    fn snapshot_replaces_all_entries() {
        let mut plan = ProbeSchedule::default();
        plan.apply_change(0, &cluster_change("{\"type\":\"NONE\"}", None));
        plan.apply_change(0, &instance_change(1, Some(true)));
        plan.replace_all(10, [instance_change(2, Some(true))]);
        assert_eq!(take_next_check(&mut plan).1.port, 2);
        assert_eq!(plan.len(), 1);
    }

    #[test]
    fn first_checks_are_spread_over_time() {
        let mut plan = ProbeSchedule::default();
        for port in 0..1_000 {
            plan.apply_change(0, &instance_change(port, Some(true)));
        }
        let mut by_second = [0; 5];
        while let Some(at_ms) = plan.next_due_ms() {
            drop(plan.take_due(at_ms, |_| true));
            by_second[usize::try_from((at_ms - INITIAL_DELAY_MS) / 1_000).expect("small")] += 1;
        }
        assert!(
            by_second.iter().all(|count| (120..280).contains(count)),
            "{by_second:?}"
        );
    }
}
