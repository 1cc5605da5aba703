//! Simulates a company's applications over a working day, against any server that speaks the Nacos 2 gRPC protocol.
//!
//! Each application has one connection, one instance, 30 subscriptions and 10 listeners. Ten applications form a
//! service. The phases are startup, idle, instance changes, and loss of a node. Every list that the applications
//! receive is compared with the registered instances (`lists`).

mod application;
mod lists;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use harness::config_generator::SeededRng;
use harness::grpc::wait_for_grpc_ports;
use harness::load::resolve_addresses;
use harness::load::results::Latency;
use harness::metrics::fetch_metric;
use harness::procfs::{self, Usage};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use self::application::SimulatedApplications;

// Phase names, as shown in the results.
pub(crate) const APPLICATION_START_PHASE: &str = "arrive";
pub(crate) const IDLE_PHASE: &str = "idle";
pub(crate) const CHANGE_PHASE: &str = "change";
pub(crate) const SLOW_CHANGE_PHASE: &str = "change slowly";
const NODE_LOSS_PHASE: &str = "lose a node";

/// Interval at which convergence is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Parameters of the application simulation.
#[derive(Debug, Clone)]
pub struct SimulationPlan {
    /// Name of the server under test.
    pub name: String,
    /// HTTP addresses of the nodes.
    pub addresses: Vec<String>,
    /// Process IDs of the server, in node order if a node is to be killed.
    pub pids: Vec<u32>,
    /// Access tokens, which the applications use in turn; empty for anonymous requests.
    pub tokens: Vec<String>,
    /// Number of applications.
    pub applications: usize,
    /// Duration of the idle phase, and of the change phase.
    pub phase: Duration,
    /// Instance changes per second.
    pub changes_per_second: f64,
    /// How long instance lists are checked after a node is killed. Servers retain that node's instances for a
    /// while.
    pub after_loss: Duration,
    /// Phases to skip.
    pub skipped: Vec<OptionalPhase>,
    /// Time limit for all instance lists to converge after the applications start, or a node is killed.
    pub connect_timeout: Duration,
    /// Time limit for all instance lists to converge at the end of the idle and change phases.
    pub change_timeout: Duration,
}

/// A simulation phase after application startup that can be skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum OptionalPhase {
    /// Applications only send health checks.
    Idle,
    /// Applications update their instances at a fixed rate, and then at a fifth of it.
    Change,
    /// A node is killed.
    NodeLoss,
}

/// Results of the application simulation.
#[derive(Debug, Clone, Serialize)]
pub struct SimulationResults {
    /// Name of the server under test.
    pub name: String,
    /// Number of applications.
    pub applications: usize,
    /// The phases, in order.
    pub phases: Vec<PhaseResults>,
}

/// Results of a phase.
#[derive(Debug, Clone, Serialize)]
pub struct PhaseResults {
    /// Name of the load test phase: `arrive`, `idle`, `change`, `change slowly` or `lose a node`.
    pub name: &'static str,
    /// Duration in seconds.
    pub seconds: f64,
    /// Seconds from the last action until every application is connected and every instance list is correct;
    /// `None` on timeout.
    pub right_after_s: Option<f64>,
    /// Number of instance lists received, in responses and pushes.
    pub lists: u64,
    /// Number of instance lists received as pushes.
    pub pushed_lists: u64,
    /// Time from an instance change until a subscriber receives it, in µs.
    pub delay_us: Latency,
    /// CPU time of all running nodes, in seconds.
    pub cpu_s: f64,
    /// Resident memory of all running nodes at the end, in MiB.
    pub rss_mib: f64,
    /// Number of requests and connections that a running node rejected or did not respond to.
    pub refusals: u64,
    /// Description of the first rejection.
    pub first_refusal: Option<String>,
    /// Number of instance lists that were missing a previously listed instance. No application ever stops, so no
    /// instance should disappear.
    pub short_lists: u64,
}

/// Runs all phases. `kill` kills the node at an index; without it, or with fewer than three nodes, the node loss phase
/// is skipped. A phase that does not converge ends the run, because its backlog would distort later phases.
pub async fn run(
    plan: &SimulationPlan,
    kill: Option<impl FnOnce(usize) -> anyhow::Result<()>>,
) -> anyhow::Result<SimulationResults> {
    let nodes = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&nodes).await?;
    let company = Arc::new(SimulatedApplications::new(
        plan.applications,
        &nodes,
        plan.tokens.clone(),
    ));
    let mut phases = Vec::new();

    let measure = PhaseMeasurement::begin(&company, &plan.pids)?;
    // Dropping this stops the applications.
    let mut running = JoinSet::new();
    for number in 0..plan.applications {
        running.spawn(application::run_application(Arc::clone(&company), number));
    }
    phases.push(measure.end(
        APPLICATION_START_PHASE,
        wait_for_convergence(&company, plan.connect_timeout).await,
    )?);
    let should_run = |phase, earlier: &[PhaseResults]| {
        !plan.skipped.contains(&phase) && earlier.iter().all(|phase| phase.right_after_s.is_some())
    };

    if should_run(OptionalPhase::Idle, &phases) {
        let measure = PhaseMeasurement::begin(&company, &plan.pids)?;
        sleep(plan.phase).await;
        phases.push(measure.end(
            IDLE_PHASE,
            wait_for_convergence(&company, plan.change_timeout).await,
        )?);
    }

    let mut rng = SeededRng::new(1);
    // The second rate leaves CPU time spare, so that its latency is that of the server and not of a queue.
    for (name, rate) in [
        (CHANGE_PHASE, plan.changes_per_second),
        (SLOW_CHANGE_PHASE, plan.changes_per_second / 5.0),
    ] {
        if !should_run(OptionalPhase::Change, &phases) {
            break;
        }
        let (measure, started) = (PhaseMeasurement::begin(&company, &plan.pids)?, Instant::now());
        for number in 0..(plan.phase.as_secs_f64() * rate) as u32 {
            sleep_until(started + Duration::from_secs_f64(f64::from(number) / rate)).await;
            company.change_instance(rng.next_below(plan.applications));
        }
        phases.push(measure.end(name, wait_for_convergence(&company, plan.change_timeout).await)?);
    }

    if let Some(kill) = kill.filter(|_| nodes.len() >= 3 && should_run(OptionalPhase::NodeLoss, &phases)) {
        let lost = nodes.len() - 1;
        let measure = PhaseMeasurement::begin(&company, plan.pids.get(..lost).unwrap_or_default())?;
        company.mark_node_lost(lost);
        kill(lost)?;
        let watched_until = Instant::now() + plan.after_loss;
        let right_after = wait_for_convergence(&company, plan.connect_timeout).await;
        sleep_until(watched_until).await;
        let is_still_right = right_after.is_some()
            && wait_for_convergence(&company, plan.connect_timeout)
                .await
                .is_some();
        phases.push(measure.end(NODE_LOSS_PHASE, right_after.filter(|_| is_still_right))?);
    }
    record_redirects(&nodes, &mut phases).await;
    Ok(SimulationResults {
        name: plan.name.clone(),
        applications: plan.applications,
        phases,
    })
}

/// Counts clients that an rnacos node has asked to move as rejections: load alone must not make a node give them up.
async fn record_redirects(nodes: &[SocketAddr], phases: &mut [PhaseResults]) {
    for node in nodes {
        let count = fetch_metric(*node, "rnacos_grpc_resets_total")
            .await
            .unwrap_or(0.0) as u64;
        if let Some(last) = phases.last_mut().filter(|_| count > 0) {
            last.refusals += count;
            last.first_refusal
                .get_or_insert(format!("{node} asked {count} clients to move"));
        }
    }
}

/// Waits until every application is connected and has the correct instance lists. Returns how long that took.
async fn wait_for_convergence(company: &SimulatedApplications, limit: Duration) -> Option<Duration> {
    let (started, mut from) = (Instant::now(), 0);
    while started.elapsed() < limit {
        // Resume from the first application that had not converged, which is cheap. At the end, recheck all
        // applications in one pass.
        match company.first_unconverged_application(from) {
            None if from == 0 => return Some(started.elapsed()),
            None => from = 0,
            Some(wrong) => {
                from = wrong;
                sleep(POLL_INTERVAL).await;
            }
        }
    }
    None
}

/// A phase that is being measured.
struct PhaseMeasurement<'a> {
    applications: &'a SimulatedApplications,
    pids: &'a [u32],
    before: Usage,
    started: Instant,
}

impl<'a> PhaseMeasurement<'a> {
    fn begin(applications: &'a SimulatedApplications, pids: &'a [u32]) -> anyhow::Result<Self> {
        Ok(Self {
            applications,
            pids,
            before: procfs::usage(pids)?,
            started: Instant::now(),
        })
    }

    fn end(self, name: &'static str, right_after: Option<Duration>) -> anyhow::Result<PhaseResults> {
        let (used, tally) = (
            procfs::usage(self.pids)?.since(self.before),
            self.applications.take_stats(),
        );
        Ok(PhaseResults {
            name,
            seconds: self.started.elapsed().as_secs_f64(),
            right_after_s: right_after.map(|time| time.as_secs_f64()),
            lists: tally.lists,
            pushed_lists: tally.pushed_lists,
            delay_us: Latency::from_histogram(&tally.delays),
            cpu_s: used.cpu.as_secs_f64(),
            rss_mib: used.rss_bytes as f64 / f64::from(1 << 20),
            refusals: tally.rejections,
            first_refusal: tally.first_rejection,
            short_lists: tally.incomplete_lists,
        })
    }
}

impl SimulationResults {
    /// Returns true if nothing was rejected, no list was incomplete, and all instance lists converged in each phase.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        let is_ok =
            |phase: &PhaseResults| phase.refusals + phase.short_lists == 0 && phase.right_after_s.is_some();
        self.phases.iter().all(is_ok)
    }
}

impl fmt::Display for SimulationResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} applications", self.name, self.applications)?;
        for phase in &self.phases {
            let right = phase.right_after_s.map_or("NEVER converged".to_owned(), |time| {
                format!("converged after {time:.2} s")
            });
            write!(
                f,
                "\n  {:<13} {:>6.1} s: {right}, {} lists pushed, {} in responses",
                phase.name,
                phase.seconds,
                phase.pushed_lists,
                phase.lists - phase.pushed_lists
            )?;
            if phase.delay_us.max > 0 {
                let (p50, p99) = (phase.delay_us.p50 as f64 / 1e3, phase.delay_us.p99 as f64 / 1e3);
                write!(f, " (delay p50 {p50:.1} ms, p99 {p99:.1} ms)")?;
            }
            write!(
                f,
                ", {:.2} s of CPU, {:.0} MiB, {} rejections, {} incomplete lists",
                phase.cpu_s, phase.rss_mib, phase.refusals, phase.short_lists
            )?;
            if let Some(first) = &phase.first_refusal {
                write!(f, "\n    first rejection: {first}")?;
            }
        }
        Ok(())
    }
}
