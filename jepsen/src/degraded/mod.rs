//! A cluster that is partly broken: HTTP clients, released SDKs and the command line use every node under each
//! [`Condition`].
//!
//! There are three rules. An operation has the result of a healthy cluster, or an error, or a stale answer that the state
//! of its node allows. No acknowledged write, history row or backup is lost. Within 90 s after the condition, every node
//! and client is correct again, without an operator unless two members are damaged.

mod commands;
mod condition;
mod dns;
mod http;
mod ledger;
mod probes;
mod repair;
mod revocation;
mod schedules;
mod sdks;
mod session;
mod testbed;
mod trial;

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::ValueEnum as _;
use loadtest::content::Dice;
use loadtest::process::Scratch;
use tokio::time::Instant;

pub use self::condition::Condition;
use self::testbed::Template;
use crate::chaos::fresh_seed;
use crate::chaos::network::Kind;
use crate::sdk::SDKS;
use crate::verdict::{Report, tell};

/// Parameters of the scenario.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    /// Seed of the roles of the nodes, the kind of revocation and the order of the conditions; random if not given.
    #[arg(long)]
    pub seed: Option<u64>,
    /// Only these conditions.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<Condition>,
    /// Only this many conditions, chosen by the seed.
    #[arg(long)]
    pub count: Option<usize>,
    /// The SDKs to use.
    #[arg(long, value_delimiter = ',', num_args = 0.., default_values = SDKS, value_parser = SDKS)]
    pub with: Vec<String>,
    /// Directory of the SDKs that `tests/suites/sdk/run --prepare` has built.
    #[arg(long, default_value = "target/sdk")]
    pub sdks: PathBuf,
    /// libfaketimeMT.so.1, from the Debian package faketime.
    #[arg(long, default_value = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")]
    pub library: PathBuf,
    /// Enables this deliberate bug in a server that was built with the feature `seeded-bugs`. The run must then fail.
    #[arg(long, value_parser = ["never-lagging", "revoked-writes", "clock-trusted"])]
    pub bug: Option<String>,
    /// How links can be cut on this machine.
    #[arg(skip = Kind::Auto)]
    pub network: Kind,
}

/// Runs one trial for each condition, each on a new cluster.
pub async fn run(server: &Path, scratch: &Scratch, plan: &Plan) -> anyhow::Result<Report> {
    let mut report = Report::new("degraded");
    let seed = plan.seed.unwrap_or_else(fresh_seed);
    report.figure("seed", seed);
    if plan.network != Kind::Namespaces || !rustix::process::geteuid().is_root() || !plan.library.exists() {
        report.void("this scenario needs root, network namespaces and the Debian package faketime");
        return Ok(report);
    }
    let template = Template::create(server, &scratch.path().join("template")).await?;
    for condition in conditions(plan, seed) {
        let (began, directory) = (Instant::now(), scratch.path().join(condition.to_string()));
        let dice = Dice::new(seed.wrapping_mul(100).wrapping_add(condition as u64));
        let result = Box::pin(trial::run(&template, &directory, plan, condition, dice))
            .await
            .with_context(|| format!("{condition} with seed {seed}"))?;
        let summary = format!(
            "{} checks, {} violated, recovered after {:.0?}, {:.0?} in total",
            result.checks,
            result.violations.len(),
            result.recovery,
            began.elapsed()
        );
        tell(format!("{condition}: {summary}"));
        report.figure(&condition.to_string(), summary);
        for violation in result.violations {
            tell(format!("  {violation}"));
            report.violate(format!("{condition}: {violation}"));
        }
    }
    Ok(report)
}

fn conditions(plan: &Plan, seed: u64) -> Vec<Condition> {
    let mut conditions = match plan.only.is_empty() {
        true => Condition::value_variants().to_vec(),
        false => plan.only.clone(),
    };
    let mut dice = Dice::new(seed);
    conditions.sort_by_cached_key(|_| dice.roll());
    conditions.truncate(plan.count.unwrap_or(usize::MAX));
    conditions
}
