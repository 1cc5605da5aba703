//! Tests a degraded cluster: HTTP clients, released SDKs and the CLI use every node under each [`DegradedCondition`].
//!
//! Three invariants are checked. An operation returns the same result as on a healthy cluster, an error, or a stale
//! response that the state of its node allows. No acknowledged write, history row or backup is lost. Within 90 s after
//! the condition ends, every node and client recovers, without operator action unless two members are corrupt or the
//! encryption key for secrets is missing.
//!
//! `lasting` judges longer faults by what running applications see throughout.

mod commands;
mod condition;
mod dns;
mod http;
mod lasting;
mod probes;
mod repair;
mod revocation;
mod runner;
mod scheduled_jobs;
mod sdks;
mod secret_faults;
mod secrets;
mod testbed;
mod write_tracker;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::ValueEnum as _;
use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use tokio::time::Instant;

pub use self::condition::DegradedCondition;
pub use self::lasting::Scenario;
use self::testbed::InitialData;
use crate::chaos::network::PartitionMethod;
use crate::chaos::seed_from_clock;
use crate::sdk::{ALL_SDKS, SDKS_WITH_HTTP};
use crate::verdict::{Report, log_progress};

/// Parameters of the degraded cluster scenario.
#[derive(Debug, Clone, clap::Args)]
pub struct DegradedPlan {
    /// Seed for the node roles, the revocation type and the order of the conditions [default: random].
    #[arg(long)]
    pub seed: Option<u64>,
    /// Test only these degraded conditions.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<DegradedCondition>,
    /// Test only these lasting faults. Each is a name, or several joined by `+`, such as `cut-off+nginx`.
    #[arg(long, value_delimiter = ',')]
    pub lasting: Vec<Scenario>,
    /// Run only this many conditions, chosen by the seed.
    #[arg(long)]
    pub count: Option<usize>,
    /// Divide the conditions and lasting faults into this many parts.
    #[arg(long, default_value_t = NonZeroUsize::MIN)]
    pub parts: NonZeroUsize,
    /// Run only this part, counted from 1.
    #[arg(long, default_value_t = NonZeroUsize::MIN)]
    pub part: NonZeroUsize,
    /// The SDKs to use.
    #[arg(long, value_delimiter = ',', num_args = 0.., default_values = SDKS_WITH_HTTP, value_parser = ALL_SDKS)]
    pub with: Vec<String>,
    /// Directory of the SDKs built by `tests/suites/sdk/run --prepare`.
    #[arg(long, default_value = "target/sdk")]
    pub sdks: PathBuf,
    /// Path to libfaketimeMT.so.1, from the Debian package faketime.
    #[arg(long, default_value = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")]
    pub library: PathBuf,
    /// Enable this injected bug in a server built with the `seeded-bugs` feature. The run must then fail, except with `never-moves`, the control for lasting faults.
    #[arg(long, value_parser = ["never-lagging", "revoked-writes", "clock-trusted", "never-moves"])]
    pub bug: Option<String>,
    /// How to simulate network partitions.
    #[arg(skip = PartitionMethod::Auto)]
    pub network: PartitionMethod,
}

impl DegradedPlan {
    fn selected_part<T>(&self, all: Vec<T>) -> Vec<T> {
        all.into_iter()
            .skip(self.part.get() - 1)
            .step_by(self.parts.get())
            .collect()
    }
}

/// Tests each degraded condition on a new cluster.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &DegradedPlan) -> anyhow::Result<Report> {
    anyhow::ensure!(plan.part <= plan.parts, "--part exceeds --parts");
    let mut report = Report::new("degraded");
    let seed = plan.seed.unwrap_or_else(seed_from_clock);
    report.add_measurement("seed", seed);
    if plan.network != PartitionMethod::Namespaces
        || !rustix::process::geteuid().is_root()
        || !plan.library.exists()
    {
        report
            .mark_incomplete("this scenario needs root, network namespaces and the Debian package faketime");
        return Ok(report);
    }
    let template = InitialData::create(server, &scratch.path().join("template")).await?;
    for condition in select_conditions(plan, seed) {
        let (started, directory) = (Instant::now(), scratch.path().join(condition.to_string()));
        let rng = SeededRng::new(seed.wrapping_mul(100).wrapping_add(condition as u64));
        let result = Box::pin(runner::run(&template, &directory, plan, condition, rng))
            .await
            .with_context(|| format!("{condition} with seed {seed}"))?;
        let summary = format!(
            "{} checks, {} violated, recovered after {:.0?}, {:.0?} in total",
            result.checks,
            result.violations.len(),
            result.recovery,
            started.elapsed()
        );
        log_progress(format!("{condition}: {summary}"));
        report.add_measurement(&condition.to_string(), summary);
        for violation in result.violations {
            log_progress(format!("  {violation}"));
            report.add_violation(format!("{condition}: {violation}"));
        }
    }
    for scenario in plan.selected_part(lasting::select_scenarios(plan, seed)) {
        let directory = scratch.path().join(format!("lasting-{scenario}"));
        Box::pin(lasting::run(
            &template,
            &directory,
            plan,
            &scenario,
            seed,
            &mut report,
        ))
        .await
        .with_context(|| format!("{scenario} with seed {seed}"))?;
    }
    Ok(report)
}

fn select_conditions(plan: &DegradedPlan, seed: u64) -> Vec<DegradedCondition> {
    let mut conditions = match plan.only.is_empty() && plan.lasting.is_empty() {
        true => DegradedCondition::value_variants().to_vec(),
        false => plan.only.clone(),
    };
    conditions = plan.selected_part(conditions);
    let mut rng = SeededRng::new(seed);
    conditions.sort_by_cached_key(|_| rng.next_u64());
    conditions.truncate(plan.count.unwrap_or(usize::MAX));
    conditions
}
