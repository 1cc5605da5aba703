//! Runs health checks when they are due.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::prober::Prober;
use super::schedule::{InstanceKey, LastCheck, Probe, ProbeResult, ProbeSchedule};
use crate::clock;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Checker, ReplicatedNamingValue};

/// Maximum number of concurrent health checks on a node. Additional ones wait.
pub const CONCURRENT_CHECKS_MAX: usize = 64;
/// Interval at which the schedule is polled if nothing is due.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of health changes waiting to be reported. Additional ones are dropped; the next check of the instance
/// detects them again.
const PENDING_CHANGES_MAX: usize = 65_536;

/// The kinds of health checks that the operator has enabled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AllowedChecks {
    /// No checks. Instances keep the health with which they were registered.
    #[default]
    Off,
    /// Only checks that open a TCP connection.
    Tcp,
    /// TCP and HTTP checks.
    All,
}

/// Writes health changes to the raft log, at most as many as fit in one command. The future also completes on failure:
/// the next checks detect the same changes again.
pub type HealthChangeCallback =
    Box<dyn Fn(Vec<(ServiceKey, Endpoint, bool)>) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

/// Decides before each health check whether the instance is exempt.
pub type ExemptionCallback =
    Box<dyn Fn(InstanceKey) -> Pin<Box<dyn Future<Output = bool> + Send>> + Send + Sync>;

/// Arguments of [`ProbeRunner::new`].
pub struct ProbeRunnerParams {
    /// The kinds of health checks that are enabled. They may change before the first instance is applied, and before
    /// [`ProbeRunner::replace_all`].
    pub allowed: Box<dyn Fn() -> AllowedChecks + Send + Sync>,
    /// True for an instance that is not checked, because its health has another source.
    pub is_exempt: ExemptionCallback,
    /// Performs the TCP and HTTP health checks.
    pub prober: Arc<Prober>,
    /// True for services that this node is responsible for.
    pub is_responsible: Box<dyn Fn(&ServiceKey) -> bool + Send + Sync>,
    /// Writes changes of instance health to the raft log.
    pub report: HealthChangeCallback,
    /// Maximum number of health changes in one raft proposal.
    pub report_max: usize,
}

/// Health checks of this node. There is one per server.
pub struct ProbeRunner {
    schedule: Mutex<ProbeSchedule>,
    started: Instant,
    changed: Notify,
    parts: ProbeRunnerParams,
    has_warned_of_mysql: AtomicBool,
    has_logged_off: AtomicBool,
    has_warned_of_forbidden: AtomicBool,
}

impl fmt::Debug for ProbeRunner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Probes").finish_non_exhaustive()
    }
}

/// Health checks, and raft proposals of health changes, that are in progress.
struct ProbeTasks {
    checks: JoinSet<(Probe, ProbeResult)>,
    /// Health changes that were not proposed to the raft log yet: the newest for each instance.
    waiting: BTreeMap<InstanceKey, bool>,
    reporting: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl ProbeRunner {
    /// Creates the health checker without instances.
    pub fn new(parts: ProbeRunnerParams) -> Arc<ProbeRunner> {
        Arc::new(ProbeRunner {
            schedule: Mutex::default(),
            started: clock::now(),
            changed: Notify::new(),
            parts,
            has_warned_of_mysql: AtomicBool::new(false),
            has_logged_off: AtomicBool::new(false),
            has_warned_of_forbidden: AtomicBool::new(false),
        })
    }

    /// True if checks are disabled, in which case changes of the replicated state need not be delivered.
    pub fn is_disabled(&self) -> bool {
        (self.parts.allowed)() == AllowedChecks::Off
    }

    /// Applies a change of the replicated state. Takes a short lock and never waits.
    pub fn apply_change(&self, change: &ReplicatedNamingValue) {
        let instance = matches!(change, ReplicatedNamingValue::Instance { value: Some(_), .. });
        if self.is_disabled() {
            if instance && !self.has_logged_off.swap(true, Ordering::Relaxed) {
                tracing::info!(
                    "health checks are disabled (RNACOS_NAMING_HEALTH_CHECKS): persistent instances keep the health \
                     status with which they were registered"
                );
            }
            return;
        }
        if matches!(
            change,
            ReplicatedNamingValue::Instance { .. } | ReplicatedNamingValue::Cluster { .. }
        ) {
            self.schedule.lock().apply_change(self.now_ms(), change);
            self.changed.notify_one();
            self.warn_about_mysql_checkers();
        }
    }

    /// Replaces all instances and health check settings with those of the state machine, at startup or after a
    /// snapshot.
    pub fn replace_all(&self, rows: impl IntoIterator<Item = ReplicatedNamingValue>) {
        if self.is_disabled() {
            return;
        }
        self.schedule.lock().replace_all(self.now_ms(), rows);
        self.changed.notify_one();
        self.warn_about_mysql_checkers();
    }

    fn warn_about_mysql_checkers(&self) {
        if self.schedule.lock().mysql_seen > 0 && !self.has_warned_of_mysql.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "health checks of type MYSQL are not supported: the health status of these instances changes only \
                 with PUT /v1/ns/health"
            );
        }
    }

    /// The latest health checks that this node ran for these instances, each with its age.
    pub fn last_checks(&self, places: &[InstanceKey]) -> Vec<Option<(Duration, LastCheck)>> {
        let now_ms = self.now_ms();
        let plan = self.schedule.lock();
        let last = places.iter().map(|place| {
            let last = plan.last_check(place)?;
            Some((Duration::from_millis(now_ms.saturating_sub(last.at_ms)), last))
        });
        last.collect()
    }

    /// For each instance, whether this node would check it, if its settings allowed that.
    pub fn forbidden_checks(&self, places: &[InstanceKey]) -> Vec<bool> {
        let plan = self.schedule.lock();
        places
            .iter()
            .map(|place| plan.is_check_forbidden(place))
            .collect()
    }

    /// Checks each exempt instance once, and stores nothing. Returns those whose health will change when their exemption
    /// ends, each with its new health.
    pub async fn predict_changes_of_exempt_instances(self: &Arc<Self>) -> Vec<(InstanceKey, bool)> {
        let mut probes = self.schedule.lock().all_probes();
        probes.retain(|(probe, _)| self.is_checker_allowed(&probe.checker));
        let mut changes = Vec::new();
        for batch in probes.chunks(CONCURRENT_CHECKS_MAX) {
            let predict = |(probe, is_healthy)| Arc::clone(self).predict_change(probe, is_healthy);
            let checks = JoinSet::from_iter(batch.iter().cloned().map(predict));
            changes.extend(checks.join_all().await.into_iter().flatten());
        }
        changes.sort();
        changes
    }

    async fn predict_change(self: Arc<Self>, probe: Probe, was_healthy: bool) -> Option<(InstanceKey, bool)> {
        if !(self.parts.is_exempt)(probe.instance.clone()).await {
            return None;
        }
        let is_healthy = match self.parts.prober.check(&probe).await {
            ProbeResult::Healthy { .. } => true,
            ProbeResult::TransientFailure(_) | ProbeResult::DefiniteFailure(_) => false,
            ProbeResult::Forbidden | ProbeResult::Skipped => return None,
        };
        (is_healthy != was_healthy).then_some((probe.instance, is_healthy))
    }

    /// Runs health checks as they become due; never returns.
    ///
    /// # Cancel safety
    /// Dropping the future cancels the checks and the report in progress. The next call discards all earlier results.
    pub async fn run(self: Arc<Self>) {
        self.schedule.lock().restart(self.now_ms());
        let mut work = ProbeTasks {
            checks: JoinSet::new(),
            waiting: BTreeMap::new(),
            reporting: None,
        };
        loop {
            let next = self.start_due_checks(&mut work);
            self.start_health_report(&mut work);
            tokio::select! {
                () = sleep_until(next) => {}
                () = self.changed.notified() => {}
                Some(done) = work.checks.join_next() => match done {
                    Ok((probe, found)) => self.handle_result(&mut work, probe, found),
                    // The check panicked, which is a bug. The instance is not checked again until the
                    // settings of its cluster change.
                    Err(error) => tracing::error!(
                        %error,
                        "health check panicked: the instance will not be checked until its cluster settings change"
                    ),
                },
                () = wait_for_health_report(&mut work.reporting) => work.reporting = None,
            }
        }
    }

    /// Starts the health checks that are due, up to the concurrency limit. Returns when this function must be called
    /// again.
    fn start_due_checks(&self, work: &mut ProbeTasks) -> Instant {
        let mut plan = self.schedule.lock();
        let now_ms = self.now_ms();
        while work.checks.len() < CONCURRENT_CHECKS_MAX {
            let Some(probe) = plan.take_due(now_ms, |service| (self.parts.is_responsible)(service)) else {
                break;
            };
            let requester = Arc::clone(&self.parts.prober);
            let allowed = self.is_checker_allowed(&probe.checker);
            let is_exempt = (self.parts.is_exempt)(probe.instance.clone());
            work.checks.spawn(async move {
                let found = if is_exempt.await {
                    ProbeResult::Skipped
                } else if allowed {
                    requester.check(&probe).await
                } else {
                    ProbeResult::Forbidden
                };
                (probe, found)
            });
        }
        let full = work.checks.len() >= CONCURRENT_CHECKS_MAX;
        match plan.next_due_ms() {
            // At the concurrency limit, this function runs again as soon as any check completes.
            Some(due_ms) if !full => self.started + Duration::from_millis(due_ms),
            _ => clock::now() + IDLE_POLL_INTERVAL,
        }
    }

    fn is_checker_allowed(&self, checker: &Checker) -> bool {
        match ((self.parts.allowed)(), checker) {
            (AllowedChecks::All, _) | (AllowedChecks::Tcp, Checker::Tcp) => true,
            (AllowedChecks::Off | AllowedChecks::Tcp, _) => false,
        }
    }

    fn handle_result(&self, work: &mut ProbeTasks, probe: Probe, found: ProbeResult) {
        if found == ProbeResult::Forbidden && !self.has_warned_of_forbidden.swap(true, Ordering::Relaxed) {
            let (service, endpoint) = &probe.instance;
            tracing::warn!(
                %service,
                %endpoint,
                "skipping health checks of this instance: not allowed by RNACOS_NAMING_HEALTH_CHECKS, \
                 RNACOS_NAMING_HEALTH_CHECK_NETWORKS or RNACOS_NAMING_HEALTH_CHECK_PORTS. This warning is logged only \
                 once"
            );
        }
        let changed = self.schedule.lock().record_result(self.now_ms(), probe, found);
        if let Some((place, healthy)) = changed
            && (work.waiting.len() < PENDING_CHANGES_MAX || work.waiting.contains_key(&place))
        {
            work.waiting.insert(place, healthy);
        }
    }

    /// Proposes all pending health changes in one batch, unless a proposal is in progress. Batches therefore grow
    /// under load.
    fn start_health_report(&self, work: &mut ProbeTasks) {
        if work.reporting.is_some() || work.waiting.is_empty() {
            return;
        }
        let mut batch = Vec::new();
        while batch.len() < self.parts.report_max
            && let Some(((service, endpoint), healthy)) = work.waiting.pop_first()
        {
            tracing::debug!(%service, %endpoint, healthy, "instance health changed");
            batch.push((service, endpoint, healthy));
        }
        tracing::info!(count = batch.len(), "health status of instances changed");
        work.reporting = Some((self.parts.report)(batch));
    }

    fn now_ms(&self) -> u64 {
        u64::try_from((clock::now() - self.started).as_millis()).unwrap_or(u64::MAX)
    }
}

/// Waits for the in-flight raft proposal of health changes. Never completes if there is none.
async fn wait_for_health_report(reporting: &mut Option<Pin<Box<dyn Future<Output = ()> + Send>>>) {
    match reporting {
        Some(reporting) => reporting.await,
        None => std::future::pending().await,
    }
}
