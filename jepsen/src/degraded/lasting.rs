//! Faults that last longer than every grace period, judged by what applications see during the fault and its healing.
//!
//! - A1: a running provider stays listed.
//! - A2: a dead or offline provider leaves every consumer's list in time.
//! - A3: a listener never gets an older config after a newer one, and gets the newest in time.
//! - A4: lock expiry, scheduled releases and health checks happen in time.
//!
//! `moves` checks A5 to A8.

mod applications;
mod checker;
mod faults;
mod java_listeners;
mod jobs;
mod moves;
mod name_server;
mod proxy;
mod restarting_node;
mod returned_clients;

use std::path::Path;
use std::time::Duration;

use harness::config_generator::SeededRng;
use tokio::time::Instant;

use self::applications::Applications;
use self::checker::{Invariant, Timelines};
pub use self::faults::Scenario;
use self::faults::{Environment, Fault};
use self::java_listeners::JavaListeners;
use self::jobs::Jobs;
use self::moves::MoveChecks;
use super::DegradedPlan;
use super::runner::AVAILABILITY_TIMEOUT;
use super::testbed::InitialData;
use crate::session::{ADMIN, Session, retry};
use crate::verdict::{Report, log_progress};

/// How long applications are observed after the fault has ended.
const HEALING: Duration = Duration::from_secs(50);
/// Time for all clients to leave a partitioned node after the others have regained their quorum.
const RETURN_TO_MAJORITY: Duration = Duration::from_secs(60);

pub(super) fn select_scenarios(plan: &DegradedPlan, seed: u64) -> Vec<Scenario> {
    let is_unrestricted = plan.only.is_empty() && plan.lasting.is_empty() && plan.count.is_none();
    let selected = if is_unrestricted {
        Scenario::all()
    } else {
        plan.lasting.clone()
    };
    selected.into_iter().map(|it| it.with_seed(seed)).collect()
}

pub(super) async fn run(
    template: &InitialData,
    directory: &Path,
    plan: &DegradedPlan,
    scenario: &Scenario,
    seed: u64,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut environment =
        Environment::start(template, directory, plan, scenario, &mut SeededRng::new(seed)).await?;
    let admins = login_on_healthy_nodes(&environment, scenario).await?;
    let admin = &admins[0];
    let mut restarting = None;
    if scenario.has(Fault::CrashLoop) && !scenario.is_partition() {
        restarting = Some(restarting_node::login(&environment.bed, admin).await?);
    }
    let servers = environment.client_addresses();
    let applications = Applications::start(plan, scenario, directory, &servers, admin).await?;
    let mut java_listeners = None;
    let has_java = plan.with.iter().any(|name| name == java_listeners::SDK);
    if scenario.has(Fault::LaterQuorumLoss) && !scenario.has_proxy() && has_java {
        let affected = servers[environment.bed.affected];
        java_listeners = Some(JavaListeners::start(&plan.sdks, directory, &servers, affected).await?);
    }
    if scenario.has(Fault::RestoreAfterCrashes) {
        environment.crash_and_restore(admin).await?;
    }
    applications.wait_until_listed(&admins).await?;
    let moves = MoveChecks {
        scenario,
        applications: &applications,
        servers,
        admins: &admins,
    };
    let locks = moves.prepare(&plan.sdks, directory).await?;
    let (jobs, term) = (Jobs::prepare(admin).await?, raft_term(admin).await?);
    let start = Instant::now();
    let healed = start + scenario.duration();
    log_progress(format!(
        "{scenario}: begins on node {}",
        environment.bed.affected + 1
    ));
    // Without a healthy majority, only A1 and the order of versions apply.
    let is_writable = scenario.quorum_returns_after().is_none() && !scenario.has(Fault::SlowDisks);
    // All applications share one address, whose instances are kept while any of its clients is reconnecting.
    let has_departures = is_writable && !scenario.has(Fault::LateStart);
    let (faulted, polled, restarted, published, departed, job_delays, findings) = tokio::join!(
        environment.run_fault(scenario, start),
        applications::poll_nodes(&admins, healed + HEALING),
        restarting_node::poll(restarting, healed + HEALING),
        applications::publish_versions(admin, healed + HEALING / 5),
        applications.remove_providers(admin, has_departures.then_some(start)),
        jobs.measure_delays(admin, is_writable.then_some(start)),
        moves.run(locks, start),
    );
    faulted?;
    let mut findings = findings?;
    let (mut lists, failed_reads) = polled;
    let (restart_lists, restart_versions) = restarted;
    lists.extend(restart_lists);
    // Known client issue: this SDK polls a random node, and accepts the list of an isolated one.
    let polls_isolated_node = scenario.is_partition() && !scenario.has_proxy();
    lists.extend(
        applications
            .consumers()
            .into_iter()
            .filter(|(name, _)| !(polls_isolated_node && name.starts_with("java1"))),
    );
    let mut listeners = applications.listeners();
    listeners.extend(restart_versions);
    listeners.extend(java_listeners.iter().flat_map(JavaListeners::versions));
    let mut invariant = Invariant::Config;
    let mut listed_since = start;
    let mut writable_since = if is_writable { start } else { healed };
    if let Some(outage) = scenario
        .quorum_returns_after()
        .filter(|_| scenario.is_partition())
    {
        // Without a quorum, clients also try the partitioned node, which has older data.
        invariant = Invariant::ConfigAfterQuorum;
        writable_since = start + outage;
        listed_since = writable_since + RETURN_TO_MAJORITY;
        listeners
            .values_mut()
            .for_each(|versions| versions.retain(|(at, _)| *at >= writable_since));
    }
    // Known client issue: this SDK listens again only five minutes after a reconnect.
    listeners.retain(|name, _| !name.starts_with("go22"));
    // Known client issue: this SDK repeats a poll that has timed out at the same node.
    if scenario.has(Fault::Frozen) && !scenario.has_proxy() {
        let waiting = Timelines::from_iter(listeners.extract_if(.., |name, _| name.starts_with("java1")));
        findings.check_listeners(&waiting, &published, healed, invariant);
    }
    let mut returned = None;
    // By chance, nginx can return a client to the partitioned node several times in a row.
    if scenario.has(Fault::CutOff) && scenario.has(Fault::Nginx) {
        let connections = proxy::nginx_connections(&environment.bed)?;
        let clients = returned_clients::ReturnedClients::new(start..healed, connections);
        findings.check_returned_listeners(&mut listeners, &published, &clients);
        returned = Some(clients);
    }
    findings.check_consumers(&lists, &applications.ports(), &departed?, listed_since, returned);
    findings.check_listeners(&listeners, &published, writable_since, invariant);
    for (job, delay) in job_delays {
        findings.record_delay(Invariant::Job, job, delay);
    }
    if scenario.quorum_returns_after().is_some() {
        findings.require(failed_reads == 0, || {
            format!("{failed_reads} reads failed without a quorum")
        });
    }
    let elections = raft_term(admin).await? - term;
    if scenario.has(Fault::SlowDisks) {
        findings.require(elections == 0, || {
            format!("{elections} elections, although no disk was faster")
        });
    }
    findings.report(&format!("lasting {scenario}"), report);
    environment.bed.wait_until_healthy().await
}

async fn login_on_healthy_nodes(
    environment: &Environment,
    scenario: &Scenario,
) -> anyhow::Result<Vec<Session>> {
    let mut admins = Vec::new();
    for node in environment.healthy_nodes(scenario) {
        let login = || Session::login(environment.bed.node_spec(node), ADMIN);
        admins.push(retry(AVAILABILITY_TIMEOUT, login).await?);
    }
    Ok(admins)
}

async fn raft_term(admin: &Session) -> anyhow::Result<u64> {
    let status = admin.request_json("GET", "/nacos/v1/raft/metrics", &[]).await?;
    status["current_term"]
        .as_u64()
        .ok_or_else(|| anyhow::anyhow!("no term in {status}"))
}
