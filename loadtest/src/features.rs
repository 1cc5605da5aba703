//! Measures each list, search, bulk operation and command at a usual size and at ten times that size.
//!
//! `loadtest/features/steps.txt` has the operations, and `loadtest/features/trivial.txt` lists all other routes and
//! commands.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use harness::child_process::ScratchDir;

use self::cost::Cost;
use self::rows::Row;
use self::runner::Runner;
use self::servers::Server;
use self::step::Step;

mod applications;
mod comparison;
mod cost;
#[cfg(test)]
mod coverage;
mod inputs;
mod request;
mod rows;
mod runner;
mod servers;
mod step;

const STEPS: &str = include_str!("../features/steps.txt");
/// The larger run has this many times the data of the usual one.
const LARGE_SCALE: usize = 10;

/// Options of `loadtest features`.
#[derive(Debug, Args)]
pub struct FeatureOptions {
    /// Server binary, which is also the command line.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Compare lists, searches, history and zip files with this binary of r-nacos instead.
    #[arg(long, value_name = "BINARY")]
    r_nacos: Option<PathBuf>,
    /// Run the steps of this file instead of all, for example to profile one operation.
    #[arg(long, value_name = "FILE", conflicts_with = "r_nacos")]
    steps: Option<PathBuf>,
    /// Seed of the contents.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of runs, each on new nodes. The lowest cost of each operation is reported.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// The printed results.
#[derive(Debug)]
pub struct FeatureReport {
    /// A Markdown table.
    pub table: String,
    /// Number of operations whose cost grows faster than their input and output.
    pub marked: usize,
}

/// Runs the benchmark.
///
/// # Errors
/// A server does not start, or an operation fails.
pub async fn run(options: &FeatureOptions) -> anyhow::Result<FeatureReport> {
    if let Some(r_nacos) = &options.r_nacos {
        let table = comparison::run(options, r_nacos).await?;
        return Ok(FeatureReport { table, marked: 0 });
    }
    let steps = match &options.steps {
        Some(path) => Step::parse_all(&std::fs::read_to_string(path)?)?,
        None => Step::parse_all(STEPS)?,
    };
    let mut usual = Vec::new();
    let mut large = Vec::new();
    for _ in 0..options.rounds {
        cost::keep_lowest(&mut usual, run_round(options, &steps, 1).await?);
        cost::keep_lowest(&mut large, run_round(options, &steps, LARGE_SCALE).await?);
    }
    let measured = steps.iter().filter(|step| step.is_measured());
    let rows: Vec<Row<'_>> = measured
        .zip(usual.into_iter().zip(large))
        .map(|(step, (usual, large))| Row { step, usual, large })
        .collect();
    Ok(FeatureReport {
        table: rows::table(&rows),
        marked: rows.iter().filter(|row| row.is_marked()).count(),
    })
}

/// Runs all steps on new nodes, and returns the costs of the measured ones.
async fn run_round(options: &FeatureOptions, steps: &[Step], scale: usize) -> anyhow::Result<Vec<Cost>> {
    let scratch = ScratchDir::new(None, "loadtest-features")?;
    inputs::write_files(scratch.path(), scale, options.seed)?;
    let main = Server::start_with_logins(&options.server, &scratch.path().join("main")).await?;
    let other = Server::start_with_logins(&options.server, &scratch.path().join("other")).await?;
    let applications = applications::connect(&main, scale).await?;
    let mut runner = Runner::new(vec![main, other], scratch.path(), scale, options.seed);
    runner.set_variable("client", applications[0].connection_id());
    let costs = runner.run_all(steps).await;
    costs.with_context(|| format!("at {scale} times the usual size"))
}
