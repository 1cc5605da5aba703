//! Tests startup with a data directory that is corrupt, or that the server cannot access because of OS errors.
//!
//! Real nodes write a [sample] data directory. Each [case] restores the sample, injects one fault, and starts
//! the node ([runner]). [checker] defines the permitted behaviour of the node.

pub mod case;
pub mod checker;
pub mod runner;
pub mod sample;

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use tokio::time::Instant;

use crate::node::NodeSpec;
use crate::strace;
use crate::verdict::{Report, log_progress};
use case::{Fault, FaultCase};
use runner::CaseRunner;
use sample::{SampleDataDirs, SampleKind};

/// Time within which a node must serve, exit, or recover.
const NODE_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of failed cases whose directories and logs are kept.
const KEPT_FAILURES_MAX: usize = 10;

/// Parameters of the data directory fault scenario.
#[derive(Debug, Clone, clap::Args)]
pub struct DataDirTestPlan {
    /// Seed for the order of the cases, and for the offsets at which files are truncated and bits are flipped.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Sample data directories to test.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "lone,member,lone-cut,member-cut"
    )]
    pub on: Vec<SampleKind>,
    /// Run only the cases with this name, such as `lone:missing:FORMAT`. `*` matches any string. Can be repeated.
    #[arg(long)]
    pub only: Vec<String>,
    /// Stop after this many cases. Fault types are interleaved.
    #[arg(long)]
    pub cases: Option<usize>,
    /// Start no new case after running cases for this many seconds.
    #[arg(long)]
    pub seconds: Option<u64>,
    /// List the case names instead of running the cases.
    #[arg(long)]
    pub list: bool,
    /// Multiplier for the 30 s that a node may take to serve, exit or recover. Increase it on slow machines.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    pub patience: u32,
}

/// Creates the sample data directories, and runs the selected fault cases on them.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &DataDirTestPlan) -> anyhow::Result<Report> {
    let mut report = Report::new("data-dir");
    report.add_measurement("seed", plan.seed);
    let mut benches = create_sample_dirs(server, scratch, plan, &mut report).await?;
    let mut cases = select_cases(&mut benches, plan, &mut report).await?;
    let known = cases.len();
    cases.truncate(plan.cases.unwrap_or(known));
    if plan.list {
        cases.iter().for_each(log_progress);
        report.mark_incomplete("--list only lists the test cases; none was run");
        return Ok(report);
    }
    let started = Instant::now();
    let mut outcomes: BTreeMap<String, usize> = BTreeMap::new();
    let (mut tried, mut happened) = (0, 0);
    for case in &cases {
        let bench = benches
            .get_mut(&case.sample_kind)
            .context("no sample data directory for this case")?;
        let case_begun = Instant::now();
        let seen = bench
            .run_case(case, plan.seed)
            .await
            .with_context(|| case.to_string())?;
        let outcome = match checker::check_case(case, &seen) {
            Ok(outcome) => outcome.to_owned(),
            Err(wrong) => {
                let again = format!(
                    "jepsen data-dir --seed {} --on {} --only '{case}'",
                    plan.seed, case.sample_kind
                );
                report.add_violation(format!("{case}: {wrong}\n    reproduce with: {again}"));
                if report.violations().len() <= KEPT_FAILURES_MAX {
                    bench.preserve_artifacts(&scratch.path().join(format!("case-{}", tried + 1)))?;
                }
                log_progress(format!("{case}: {wrong}\n    reproduce with: {again}"));
                "WRONG".to_owned()
            }
        };
        tried += 1;
        happened += usize::from(seen.fault_happened);
        let took = case_begun.elapsed().as_millis();
        log_progress(format!(
            "{tried} of {}: {case}: {outcome} ({took} ms)",
            cases.len()
        ));
        *outcomes
            .entry(format!("{}, {outcome}", case.sample_kind))
            .or_default() += 1;
        if plan
            .seconds
            .is_some_and(|seconds| started.elapsed().as_secs() >= seconds)
        {
            break;
        }
    }
    report.add_measurement("cases", format!("{tried} of {known}"));
    for (outcome, count) in outcomes {
        report.add_measurement(&outcome, count);
    }
    report.mark_incomplete_unless(happened > 0 && happened * 2 >= tried, || {
        format!("the fault was triggered in only {happened} of {tried} cases")
    });
    Ok(report)
}

/// Creates the sample data directories concurrently, because each waits for its Raft log to go idle.
async fn create_sample_dirs(
    server: &Path,
    scratch: &ScratchDir,
    plan: &DataDirTestPlan,
    report: &mut Report,
) -> anyhow::Result<BTreeMap<SampleKind, CaseRunner>> {
    let timeout = NODE_TIMEOUT * plan.patience;
    let (mut all, mut taken) = (BTreeMap::new(), Vec::new());
    for shape in &plan.on {
        let nodes = if shape.is_single_node() { 1 } else { 3 };
        let specs = NodeSpec::cluster(server, nodes, &scratch.path().join(shape.to_string()))?;
        // Reserve these ports, so that the nodes of the next sample directory get different ones.
        for spec in &specs {
            taken.push(TcpListener::bind(spec.address())?);
        }
        all.insert(*shape, specs);
    }
    drop(taken);
    let write = |(shape, specs)| {
        let bench = async move { CaseRunner::new(SampleDataDirs::write(specs, shape).await?, timeout).await };
        (shape, tokio::spawn(bench))
    };
    let tasks: Vec<_> = all.into_iter().map(write).collect();
    let mut benches = BTreeMap::new();
    for (shape, task) in tasks {
        let bench = task
            .await?
            .with_context(|| format!("failed to create the sample data directory {shape}"))?;
        report.add_measurement(&format!("data directory {shape}"), bench.sample_dirs());
        benches.insert(shape, bench);
    }
    Ok(benches)
}

/// Returns the cases that the plan requests and this machine supports, in seeded order.
async fn select_cases(
    benches: &mut BTreeMap<SampleKind, CaseRunner>,
    plan: &DataDirTestPlan,
    report: &mut Report,
) -> anyhow::Result<Vec<FaultCase>> {
    let can_trace = strace::is_available();
    if !can_trace {
        report.add_measurement(
            "SKIPPED",
            "system call fault injection needs strace and permission to trace",
        );
    }
    let can_forbid = runner::unprivileged_wrapper().is_some();
    if !can_forbid {
        report.add_measurement(
            "SKIPPED",
            "file permission tests need setpriv to drop root privileges",
        );
    }
    let mut cases = Vec::new();
    for (shape, bench) in benches {
        let mut faults = case::file_faults(bench.sample_dirs().image());
        faults.retain(|fault| can_forbid || !matches!(fault, Fault::Unreadable(_)));
        if can_trace {
            faults.extend(bench.startup_syscall_faults().await?);
        }
        cases.extend(faults.into_iter().map(|fault| FaultCase {
            sample_kind: *shape,
            fault,
        }));
    }
    if !plan.only.is_empty() {
        cases.retain(|case| {
            plan.only
                .iter()
                .any(|pattern| case::matches_glob(pattern, &case.to_string()))
        });
    }
    Ok(case::shuffle_and_interleave(cases, plan.seed))
}
