//! The applications of a company through a working day, against any server with the gRPC protocol of Nacos 2.
//!
//! Each application has one connection, one instance, 30 subscriptions and 10 listeners. Ten applications form a
//! service. They arrive, idle, change their instances, and lose a node. Every list that they get is compared with what
//! was registered (`lists`).

mod application;
mod lists;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use self::application::Company;
use crate::content::Dice;
use crate::figures::Latency;
use crate::grpc::wait_until_open;
use crate::procfs::{self, Usage};
use crate::run::resolve;

/// Time limit for all lists to become right.
const PATIENCE: Duration = Duration::from_secs(300);
/// Interval at which they are checked meanwhile.
const POLL: Duration = Duration::from_millis(10);

/// Parameters of a run.
#[derive(Debug, Clone)]
pub struct CompanyPlan {
    /// Name of the server.
    pub name: String,
    /// HTTP addresses of its nodes.
    pub addresses: Vec<String>,
    /// Its processes, in the order of the nodes if a node is to be lost.
    pub pids: Vec<u32>,
    /// Number of applications.
    pub applications: usize,
    /// Duration of idling, and of the changes.
    pub phase: Duration,
    /// Changed instances a second.
    pub changes_per_second: f64,
    /// Time for which lists are watched after the loss of a node. Servers keep its instances for a while.
    pub after_loss: Duration,
}

/// Results of a run.
#[derive(Debug, Clone, Serialize)]
pub struct CompanyFigures {
    /// Name of the server.
    pub name: String,
    /// Number of applications.
    pub applications: usize,
    /// The phases in their order.
    pub phases: Vec<Phase>,
}

/// Results of a phase.
#[derive(Debug, Clone, Serialize)]
pub struct Phase {
    /// `arrive`, `idle`, `change` or `lose a node`.
    pub name: &'static str,
    /// Duration in seconds.
    pub seconds: f64,
    /// Seconds from the last action until every application is connected and every list right; `None` if that did not
    /// happen in time.
    pub right_after_s: Option<f64>,
    /// Lists that were received, in answers and pushes.
    pub lists: u64,
    /// Time from a change until a subscriber has it, in µs.
    pub delay_us: Latency,
    /// CPU time of all running nodes, in seconds.
    pub cpu_s: f64,
    /// Their resident memory at the end, in MiB.
    pub rss_mib: f64,
    /// Requests and connections that a running node has refused or not answered.
    pub refusals: u64,
    /// The first of them.
    pub first_refusal: Option<String>,
    /// Lists that lacked an instance which an earlier list had. No application ever ends, so all are alive.
    pub short_lists: u64,
}

/// Runs all phases. `kill` ends the node at a position; without it, or with fewer than three nodes, none is lost.
pub async fn run(
    plan: &CompanyPlan,
    kill: Option<impl FnOnce(usize) -> anyhow::Result<()>>,
) -> anyhow::Result<CompanyFigures> {
    let nodes = resolve(&plan.addresses)?;
    wait_until_open(&nodes).await?;
    let company = Arc::new(Company::new(plan.applications, &nodes));
    let mut phases = Vec::new();

    let measure = Measure::begin(&company, &plan.pids)?;
    // Dropping this ends the applications.
    let mut running = JoinSet::new();
    for number in 0..plan.applications {
        running.spawn(application::live(Arc::clone(&company), number));
    }
    phases.push(measure.end("arrive", until_right(&company).await)?);

    let measure = Measure::begin(&company, &plan.pids)?;
    sleep(plan.phase).await;
    phases.push(measure.end("idle", until_right(&company).await)?);

    let measure = Measure::begin(&company, &plan.pids)?;
    let (begun, mut dice) = (Instant::now(), Dice::new(1));
    for number in 0..(plan.phase.as_secs_f64() * plan.changes_per_second) as u32 {
        sleep_until(begun + Duration::from_secs_f64(f64::from(number) / plan.changes_per_second)).await;
        company.change(dice.below(plan.applications));
    }
    phases.push(measure.end("change", until_right(&company).await)?);

    if let Some(kill) = kill.filter(|_| nodes.len() >= 3) {
        let lost = nodes.len() - 1;
        let measure = Measure::begin(&company, plan.pids.get(..lost).unwrap_or_default())?;
        company.lose(lost);
        kill(lost)?;
        let watched_until = Instant::now() + plan.after_loss;
        let right_after = until_right(&company).await;
        sleep_until(watched_until).await;
        let is_still_right = right_after.is_some() && until_right(&company).await.is_some();
        phases.push(measure.end("lose a node", right_after.filter(|_| is_still_right))?);
    }
    Ok(CompanyFigures {
        name: plan.name.clone(),
        applications: plan.applications,
        phases,
    })
}

/// Waits until every application is connected and has the right lists. Returns how long that took.
async fn until_right(company: &Company) -> Option<Duration> {
    let (begun, mut from) = (Instant::now(), 0);
    while begun.elapsed() < PATIENCE {
        // Waiting for one application after the other is cheap. At the end, all are checked together.
        match company.first_wrong(from) {
            None if from == 0 => return Some(begun.elapsed()),
            None => from = 0,
            Some(wrong) => {
                from = wrong;
                sleep(POLL).await;
            }
        }
    }
    None
}

/// A phase that is being measured.
struct Measure<'a> {
    company: &'a Company,
    pids: &'a [u32],
    before: Usage,
    begun: Instant,
}

impl<'a> Measure<'a> {
    fn begin(company: &'a Company, pids: &'a [u32]) -> anyhow::Result<Self> {
        Ok(Self {
            company,
            pids,
            before: procfs::usage(pids)?,
            begun: Instant::now(),
        })
    }

    fn end(self, name: &'static str, right_after: Option<Duration>) -> anyhow::Result<Phase> {
        let (used, tally) = (
            procfs::usage(self.pids)?.since(self.before),
            self.company.take_tally(),
        );
        Ok(Phase {
            name,
            seconds: self.begun.elapsed().as_secs_f64(),
            right_after_s: right_after.map(|time| time.as_secs_f64()),
            lists: tally.lists,
            delay_us: Latency::of(&tally.delays),
            cpu_s: used.cpu.as_secs_f64(),
            rss_mib: used.rss_bytes as f64 / f64::from(1 << 20),
            refusals: tally.refusals,
            first_refusal: tally.first_refusal,
            short_lists: tally.short_lists,
        })
    }
}

impl CompanyFigures {
    /// True if nothing was refused, no list was short, and all lists became right in each phase.
    #[must_use]
    pub fn is_well(&self) -> bool {
        let is_well =
            |phase: &Phase| phase.refusals + phase.short_lists == 0 && phase.right_after_s.is_some();
        self.phases.iter().all(is_well)
    }
}

impl fmt::Display for CompanyFigures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} applications", self.name, self.applications)?;
        for phase in &self.phases {
            let right = phase.right_after_s.map_or("NEVER converged".to_owned(), |time| {
                format!("converged after {time:.2} s")
            });
            write!(
                f,
                "\n  {:<12} {:>6.1} s: {right}, {} lists",
                phase.name, phase.seconds, phase.lists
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
