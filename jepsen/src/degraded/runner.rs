//! Tests one degraded condition on one cluster, and collects the results.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use harness::config_generator::SeededRng;
use tokio::time::Instant;

use super::condition::ReplicaState;
use super::revocation::RevocationCheck;
use super::scheduled_jobs::ScheduledJobs;
use super::sdks::Applications;
use super::secrets::SecretProbe;
use super::testbed::{InitialData, Testbed};
use super::write_tracker::WriteTracker;
use super::{DegradedCondition, DegradedPlan, commands, dns, http, probes, secret_faults};
use crate::secrets::leaks;
use crate::session::{ADMIN, Session, retry};

/// Time within which an operation must succeed on a node where it should be available.
pub(super) const AVAILABILITY_TIMEOUT: Duration = Duration::from_secs(30);
/// Time within which all nodes and clients must recover after the fault is healed.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// The result of testing one degraded condition.
#[derive(Debug)]
pub(super) struct ConditionTestResult {
    pub(super) checks: usize,
    pub(super) violations: Vec<String>,
    pub(super) recovery: Duration,
}

/// State shared by all checks of one degraded condition.
#[derive(Debug)]
pub(super) struct ConditionTest {
    pub(super) condition: DegradedCondition,
    pub(super) ledger: WriteTracker,
    checks: AtomicUsize,
    violations: Mutex<Vec<String>>,
}

/// A node that is tested while the degraded condition is active.
#[derive(Debug)]
pub(super) struct NodeUnderTest {
    pub(super) node: usize,
    pub(super) state: ReplicaState,
    /// Whether writes must succeed.
    pub(super) is_writable: bool,
    pub(super) admin: Session,
}

impl ConditionTest {
    /// Counts a check, and records its error as a violation.
    pub(super) fn record_check<T>(&self, what: &str, result: anyhow::Result<T>) -> Option<T> {
        self.checks.fetch_add(1, Ordering::Relaxed);
        let mut violations = self.violations.lock().unwrap_or_else(PoisonError::into_inner);
        result
            .map_err(|error| violations.push(format!("{what}: {error:#}")))
            .ok()
    }

    /// Runs an operation. If `is_required`, it must succeed within the timeout; otherwise it is tried once and may
    /// fail.
    pub(super) async fn try_operation<T, F: Future<Output = anyhow::Result<T>>>(
        &self,
        what: &str,
        is_required: bool,
        operation: impl Fn() -> F,
    ) -> Option<T> {
        match is_required {
            true => self.record_check(what, retry(AVAILABILITY_TIMEOUT, operation).await),
            false => operation().await.ok(),
        }
    }
}

pub(super) async fn run(
    template: &InitialData,
    directory: &Path,
    plan: &DegradedPlan,
    condition: DegradedCondition,
    mut rng: SeededRng,
) -> anyhow::Result<ConditionTestResult> {
    let mut bed = Testbed::start(template, directory, plan, condition.layout(), &mut rng).await?;
    let trial = ConditionTest {
        condition,
        ledger: WriteTracker::default(),
        checks: AtomicUsize::new(0),
        violations: Mutex::default(),
    };
    // Write through a node that the fault does not affect, if there is one.
    let writer = bed.node_spec((bed.affected + 1) % condition.node_count()).clone();
    let admin = retry(AVAILABILITY_TIMEOUT, || Session::login(&writer, ADMIN)).await?;
    http::publish_initial_configs(&trial, &bed, &admin).await?;
    commands::prepare(&trial, &bed, &admin).await?;
    dns::register_initial_instance(&trial, &admin).await?;
    let revocation = RevocationCheck::prepare(&admin, &mut rng).await?;
    let applications = Box::pin(Applications::start(&trial, &bed, &admin, plan)).await?;
    let probe = &Box::pin(SecretProbe::prepare(&bed, &admin, &applications)).await?;
    let schedules = ScheduledJobs::prepare(template, &bed, &admin).await?;

    condition.inject_first_phase(&mut bed).await?;
    let admin = retry(AVAILABILITY_TIMEOUT, || Session::login(&writer, ADMIN)).await?;
    Box::pin(write_during_fault(&trial, &bed, &admin, probe)).await;
    let is_revoked = revocation.revoke(&trial, &admin).await;
    Box::pin(condition.inject_second_phase(&mut bed, probe)).await?;
    // Write immediately, before any node can detect that it is stale.
    if is_revoked {
        tokio::join!(
            revocation.write_through_all_nodes(&trial, &bed),
            applications.write_as_revoked_user(&trial)
        );
    }
    Box::pin(check_degraded_cluster(&trial, &bed, &admin, &applications, probe)).await;

    let repaired = condition.heal(&mut bed).await;
    let ended = Instant::now();
    if trial.record_check("ending the condition", repaired).is_some() {
        let recovered = retry(RECOVERY_TIMEOUT, || {
            Box::pin(verify_recovery(&trial, &bed, &applications, &schedules, probe))
        })
        .await;
        trial.record_check("recovery within 90 s", recovered);
    }
    let recovery = ended.elapsed();
    Box::pin(check_secrets_after_recovery(&trial, &bed, &applications, probe)).await;
    Ok(ConditionTestResult {
        checks: trial.checks.into_inner(),
        violations: trial
            .violations
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner),
        recovery,
    })
}

/// Changes data through the majority, so that the affected node misses the changes.
async fn write_during_fault(trial: &ConditionTest, bed: &Testbed, admin: &Session, probe: &SecretProbe) {
    http::write_during_fault(trial, admin).await;
    tokio::join!(
        commands::write_during_fault(trial, bed, admin),
        dns::write_during_fault(trial, admin),
        probe.write_during_fault(trial, admin)
    );
}

/// Uses every node while the condition is active.
async fn check_degraded_cluster(
    trial: &ConditionTest,
    bed: &Testbed,
    admin: &Session,
    applications: &Applications,
    probe: &SecretProbe,
) {
    let targets = join_all(
        bed.nodes()
            .map(|node| wait_for_expected_state(trial, bed, node, admin)),
    )
    .await;
    join_all(
        targets
            .iter()
            .map(|target| Box::pin(run_all_checks(trial, bed, target, applications, probe))),
    )
    .await;
    tokio::join!(
        probes::check_cluster_status(trial, bed),
        applications.check_failover(trial, &targets),
        secret_faults::check_secret_fault_effects(trial, bed, &targets, probe)
    );
}

/// Waits until a node reaches its expected state, and logs in to it.
async fn wait_for_expected_state(
    trial: &ConditionTest,
    bed: &Testbed,
    node: usize,
    admin: &Session,
) -> NodeUnderTest {
    let (spec, state) = (
        bed.node_spec(node),
        trial.condition.expected_state(node == bed.affected),
    );
    trial
        .try_operation("the replica state", true, || {
            probes::check_replica_state(spec, state)
        })
        .await;
    let session = trial
        .try_operation("login", state != ReplicaState::Starting, || {
            Session::login(spec, ADMIN)
        })
        .await;
    NodeUnderTest {
        node,
        state,
        is_writable: state == ReplicaState::Current && trial.condition.allows_writes(),
        admin: session.unwrap_or_else(|| Session {
            spec: spec.clone(),
            token: admin.token.clone(),
        }),
    }
}

async fn run_all_checks(
    trial: &ConditionTest,
    bed: &Testbed,
    target: &NodeUnderTest,
    applications: &Applications,
    probe: &SecretProbe,
) {
    tokio::join!(
        Box::pin(probe.check_node(trial, bed, target, applications)),
        Box::pin(probes::check_health_probes(trial, bed, target)),
        Box::pin(http::check_http(trial, target)),
        Box::pin(dns::check_dns(trial, target)),
        Box::pin(commands::check_commands(trial, bed, target)),
        Box::pin(applications.check_sdk_operations(trial, target)),
    );
}

/// Checks that every node and client has recovered and has the correct data.
async fn verify_recovery(
    trial: &ConditionTest,
    bed: &Testbed,
    applications: &Applications,
    schedules: &ScheduledJobs,
    probe: &SecretProbe,
) -> anyhow::Result<()> {
    bed.check_healthy().await?;
    let admins = try_join_all(bed.nodes().map(|node| Session::login(bed.node_spec(node), ADMIN))).await?;
    for admin in &admins {
        probes::check_replica_state(&admin.spec, ReplicaState::Current).await?;
        trial
            .ledger
            .write(
                admin,
                &format!("recovered-{}", admin.spec.id),
                Some(http::NEW_CONTENT),
            )
            .await?;
    }
    if trial.condition == DegradedCondition::TwoDamaged {
        applications.resume_python_listeners().await?;
    }
    applications.verify(trial, &admins).await?;
    for admin in &admins {
        trial.ledger.verify(admin).await?;
        schedules.verify(admin).await?;
    }
    probe.verify(applications).await?;
    for node in bed.nodes() {
        secret_faults::check_missing_key_is_reported(bed, probe, node, false).await?;
    }
    schedules.verify_backups(bed).await
}

/// Rotates the secret through the repaired node, and collects the violations that concern secrets.
async fn check_secrets_after_recovery(
    trial: &ConditionTest,
    bed: &Testbed,
    applications: &Applications,
    probe: &SecretProbe,
) {
    let rotate = async || {
        probe
            .rotate(&Session::login(bed.node_spec(bed.affected), ADMIN).await?)
            .await
    };
    if let Some(last) = trial
        .try_operation("secret rotation after recovery", true, rotate)
        .await
    {
        let converge = async || probe.check_listeners(applications, last);
        trial
            .try_operation("notification of the last value", true, converge)
            .await;
    }
    for violation in probe.violations(applications) {
        trial.record_check::<()>("response with a secret", Err(anyhow::anyhow!(violation)));
    }
    for node in bed.nodes() {
        trial.record_check(
            "search for values of secrets",
            leaks::check_node(bed.node_spec(node)),
        );
    }
}
