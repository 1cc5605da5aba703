//! The `instructions` subcommand: counts the instructions that a server executes for an operation.
//!
//! Unlike CPU time, this number hardly depends on the machine and its load. It excludes the kernel. Each server runs
//! twice under valgrind, with a short load and a long one. The difference between the two counts excludes startup,
//! preparation and shutdown, but includes flushing and compacting the rows.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use harness::child_process::ScratchDir;
use harness::config_generator::ContentGenerator;
use harness::load::stored_configs;
use harness::load::{LoadPlan, VerificationLevel, Workload};
use harness::node::NodeSpec;

use crate::{print_line, single_node};

/// File to which valgrind writes its counts.
const INSTRUCTION_COUNTS_FILE: &str = "counts";

/// Shutdown timeout. Shutdown waits for a running compaction.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Debug, Args)]
pub(super) struct InstructionsArguments {
    /// Server binaries. The first is the baseline for the others.
    #[arg(required = true)]
    servers: Vec<PathBuf>,
    /// Operations to count.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "write")]
    work: Vec<Workload>,
    /// Number of configs or instances.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    configs: u32,
    /// Number of times each config is overwritten by `write`.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Seconds of the long load of the other operations.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(2..))]
    seconds: u64,
    /// Connections of the operations other than `write`. With many, a server under valgrind can detect overload, and
    /// the count then includes admission control.
    #[arg(long, default_value_t = 4)]
    connections: usize,
    /// Content size in bytes.
    #[arg(long, default_value_t = 1_024)]
    size: usize,
    /// Fail if a server's instruction count exceeds this percentage of the baseline.
    #[arg(long)]
    percent_max: Option<u64>,
    /// Directory for the servers' data [default: the system's temporary directory].
    #[arg(long)]
    scratch: Option<PathBuf>,
}

/// Measures the servers one after the other.
pub(super) async fn run(arguments: InstructionsArguments) -> anyhow::Result<()> {
    let mut highest = 0;
    for work in &arguments.work {
        let mut first = None;
        for server in &arguments.servers {
            let short = count_instructions(&arguments, server, *work, (0, 1)).await?;
            let long =
                count_instructions(&arguments, server, *work, (arguments.rounds, arguments.seconds)).await?;
            let operations = long.operations.saturating_sub(short.operations);
            anyhow::ensure!(
                operations >= if *work == Workload::Write { 1 } else { 1_000 },
                "VOID: {operations} operations are too few; increase --seconds"
            );
            let each = long.instructions.saturating_sub(short.instructions) / operations;
            anyhow::ensure!(
                each > 0,
                "VOID: {operations} operations are too few to count instructions"
            );
            let percent = (each * 100).div_ceil(*first.get_or_insert(each));
            highest = highest.max(percent);
            let (server, work) = (server.display(), work.name());
            print_line(&format!(
                "{server}: {each} instructions per {work} over {operations} operations, {percent} % of the baseline"
            ))?;
        }
    }
    anyhow::ensure!(
        arguments.percent_max.is_none_or(|most| highest <= most),
        "VIOLATED: an operation costs {highest} % of the instructions of the first server"
    );
    Ok(())
}

struct Counts {
    instructions: u64,
    operations: u64,
}

/// Counts the instructions of a server that starts, serves this load, and stops.
async fn count_instructions(
    arguments: &InstructionsArguments,
    server: &Path,
    workload: Workload,
    (rounds, seconds): (u32, u64),
) -> anyhow::Result<Counts> {
    let scratch = ScratchDir::new(arguments.scratch.as_deref(), "loadtest-instructions")?;
    let node = wrap_in_valgrind(single_node(server, &scratch)?);
    let (address, mut child) = (node.address(), node.start_serving().await?);
    let plan = LoadPlan::for_stored_configs(
        &address.to_string(),
        child.pid(),
        arguments.size,
        arguments.configs,
    );
    let operations = match workload {
        Workload::Write => overwrite_configs(&plan, address, rounds).await?,
        _ => {
            run_timed_load(
                LoadPlan {
                    connections: arguments.connections,
                    ..plan
                },
                workload,
                seconds,
            )
            .await?
        }
    };
    let status = child.terminate(SHUTDOWN_TIMEOUT)?;
    anyhow::ensure!(
        status.is_some_and(|status| status.success()),
        "the server did not shut down cleanly ({status:?}); output:\n{}",
        child.output()
    );
    let counts = std::fs::read_to_string(scratch.path().join(INSTRUCTION_COUNTS_FILE))
        .context("failed to read the valgrind output")?;
    let summary = counts.lines().find_map(|line| line.strip_prefix("summary:"));
    Ok(Counts {
        instructions: summary
            .context("the valgrind output contains no summary")?
            .trim()
            .parse()?,
        operations,
    })
}

/// Creates the configs, and overwrites each `rounds` times. Returns the number of overwrites.
async fn overwrite_configs(plan: &LoadPlan, address: SocketAddr, rounds: u32) -> anyhow::Result<u64> {
    let (contents, keys) = (
        ContentGenerator::new(plan.seed, plan.size),
        Vec::from_iter(0..plan.keys),
    );
    for version in 0..=rounds {
        stored_configs::publish(plan, &[address], &contents, &keys, version).await?;
    }
    Ok(u64::from(plan.keys) * u64::from(rounds))
}

/// Returns the number of operations.
async fn run_timed_load(plan: LoadPlan, workload: Workload, seconds: u64) -> anyhow::Result<u64> {
    let results = harness::load::run(LoadPlan {
        workload,
        duration: Duration::from_secs(seconds),
        // Reading writes back would be counted too.
        check: match workload.is_write() || workload.is_register() {
            true => VerificationLevel::Length,
            false => VerificationLevel::Content,
        },
        ..plan
    })
    .await?;
    anyhow::ensure!(
        results.errors.total() == 0,
        "requests failed: {:?}",
        results.errors
    );
    Ok(results.operations)
}

/// Wraps a server in valgrind. valgrind runs one thread at a time; with its fair scheduler, no thread has to wait for
/// long.
///
/// strace makes `prctl` fail, as `PR_GET_AUXV` does before Linux 6.4. The server would otherwise get the address of the
/// vDSO from it and crash, because valgrind has unmapped the vDSO. strace intercepts no other call.
fn wrap_in_valgrind(mut node: NodeSpec) -> NodeSpec {
    let words = format!(
        "strace -DD --follow-forks --seccomp-bpf --output=calls --trace=prctl --inject=prctl:error=EINVAL \
         valgrind --tool=cachegrind --cache-sim=no --fair-sched=yes --cachegrind-out-file={INSTRUCTION_COUNTS_FILE}"
    );
    node.wrapper = words.split(' ').map(Into::into).collect();
    node.set("RNACOS_WRITE_TIMEOUT_MS", 60_000);
    node.set("RNACOS_SHUTDOWN_TIMEOUT_SECOND", SHUTDOWN_TIMEOUT.as_secs());
    node
}
