//! Runs one condition on one cluster, and collects the results.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use loadtest::content::SeededRng;
use tokio::time::Instant;

use super::condition::State;
use super::ledger::Ledger;
use super::revocation::Revocation;
use super::schedules::Schedules;
use super::sdks::Applications;
use super::session::{ADMIN, Session, retry};
use super::testbed::{Template, Testbed};
use super::{Condition, Plan, commands, dns, http, probes};

/// Time within which an operation must succeed on a node where it should be available.
pub(super) const AVAILABILITY_TIMEOUT: Duration = Duration::from_secs(30);
/// Time within which all nodes and clients must recover after the condition ends.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// The result of a trial.
#[derive(Debug)]
pub(super) struct TrialResult {
    pub(super) checks: usize,
    pub(super) violations: Vec<String>,
    pub(super) recovery: Duration,
}

/// State shared by all operations of a trial.
#[derive(Debug)]
pub(super) struct Trial {
    pub(super) condition: Condition,
    pub(super) ledger: Ledger,
    checks: AtomicUsize,
    violations: Mutex<Vec<String>>,
}

/// A node that is tested while the degraded condition is active.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) node: usize,
    pub(super) state: State,
    /// Whether writes must succeed.
    pub(super) is_writable: bool,
    pub(super) admin: Session,
}

impl Trial {
    /// Counts a check, and records its error as a violation.
    pub(super) fn check<T>(&self, what: &str, result: anyhow::Result<T>) -> Option<T> {
        self.checks.fetch_add(1, Ordering::Relaxed);
        let mut violations = self.violations.lock().unwrap_or_else(PoisonError::into_inner);
        result
            .map_err(|error| violations.push(format!("{what}: {error:#}")))
            .ok()
    }

    /// Runs an operation. If `is_required`, it must succeed within the timeout; otherwise it is tried once and may
    /// fail.
    pub(super) async fn attempt<T, F: Future<Output = anyhow::Result<T>>>(
        &self,
        what: &str,
        is_required: bool,
        operation: impl Fn() -> F,
    ) -> Option<T> {
        match is_required {
            true => self.check(what, retry(AVAILABILITY_TIMEOUT, operation).await),
            false => operation().await.ok(),
        }
    }
}

pub(super) async fn run(
    template: &Template,
    directory: &Path,
    plan: &Plan,
    condition: Condition,
    mut dice: SeededRng,
) -> anyhow::Result<TrialResult> {
    let mut bed = Testbed::start(template, directory, plan, condition, &mut dice).await?;
    let trial = Trial {
        condition,
        ledger: Ledger::default(),
        checks: AtomicUsize::new(0),
        violations: Mutex::default(),
    };
    // The unaffected node, if there is one.
    let writer = bed.spec((bed.affected + 1) % condition.node_count()).clone();
    let admin = retry(AVAILABILITY_TIMEOUT, || Session::login(&writer, ADMIN)).await?;
    http::prepare(&trial, &bed, &admin).await?;
    commands::prepare(&trial, &bed, &admin).await?;
    dns::prepare(&trial, &admin).await?;
    let revocation = Revocation::prepare(&admin, &mut dice).await?;
    let applications = Box::pin(Applications::start(&trial, &bed, &admin, plan)).await?;
    let schedules = Schedules::prepare(template, &bed, &admin).await?;

    condition.begin(&mut bed).await?;
    let admin = retry(AVAILABILITY_TIMEOUT, || Session::login(&writer, ADMIN)).await?;
    http::write_missed_changes(&trial, &admin).await;
    tokio::join!(
        commands::write_missed_changes(&trial, &bed, &admin),
        dns::write_missed_changes(&trial, &admin)
    );
    let is_revoked = revocation.revoke(&trial, &admin).await;
    condition.complete(&mut bed).await?;
    // Write immediately, before any node can detect that it is stale.
    if is_revoked {
        tokio::join!(
            revocation.write_through_all_nodes(&trial, &bed),
            applications.write_as_revoked_user(&trial)
        );
    }
    let targets = join_all(
        bed.nodes()
            .map(|node| wait_for_target(&trial, &bed, node, &admin)),
    )
    .await;
    join_all(
        targets
            .iter()
            .map(|target| Box::pin(run_all_checks(&trial, &bed, target, &applications))),
    )
    .await;
    tokio::join!(
        probes::check_status(&trial, &bed),
        applications.check_failover(&trial, &targets)
    );

    let repaired = condition.end(&mut bed).await;
    let ended = Instant::now();
    if trial.check("ending the condition", repaired).is_some() {
        let recovered = retry(RECOVERY_TIMEOUT, || {
            Box::pin(verify(&trial, &bed, &applications, &schedules))
        })
        .await;
        trial.check("recovery within 90 s", recovered);
    }
    Ok(TrialResult {
        checks: trial.checks.into_inner(),
        violations: trial
            .violations
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner),
        recovery: ended.elapsed(),
    })
}

/// Waits until a node reaches its expected state, and logs in to it.
async fn wait_for_target(trial: &Trial, bed: &Testbed, node: usize, admin: &Session) -> Target {
    let (spec, state) = (
        bed.spec(node),
        trial.condition.expected_state(node == bed.affected),
    );
    trial
        .attempt("the replica state", true, || probes::check_state(spec, state))
        .await;
    let session = trial
        .attempt("login", state != State::Starting, || Session::login(spec, ADMIN))
        .await;
    Target {
        node,
        state,
        is_writable: state == State::Current && trial.condition.is_writable(),
        admin: session.unwrap_or_else(|| Session {
            spec: spec.clone(),
            token: admin.token.clone(),
        }),
    }
}

async fn run_all_checks(trial: &Trial, bed: &Testbed, target: &Target, applications: &Applications) {
    tokio::join!(
        Box::pin(probes::check_probes(trial, target)),
        Box::pin(http::check_http(trial, target)),
        Box::pin(dns::check_dns(trial, target)),
        Box::pin(commands::check_commands(trial, bed, target)),
        Box::pin(applications.check_sdk_operations(trial, target)),
    );
}

/// Checks that every node and client has recovered and has the correct data.
async fn verify(
    trial: &Trial,
    bed: &Testbed,
    applications: &Applications,
    schedules: &Schedules,
) -> anyhow::Result<()> {
    bed.check_healthy().await?;
    let admins = try_join_all(bed.nodes().map(|node| Session::login(bed.spec(node), ADMIN))).await?;
    for admin in &admins {
        probes::check_state(&admin.spec, State::Current).await?;
        trial
            .ledger
            .write(
                admin,
                &format!("recovered-{}", admin.spec.id),
                Some(http::NEW_CONTENT),
            )
            .await?;
    }
    applications.verify(trial, &admins).await?;
    for admin in &admins {
        trial.ledger.verify(admin).await?;
        schedules.verify(admin).await?;
    }
    schedules.verify_backups(bed).await
}
