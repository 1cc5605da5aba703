//! The `instructions` subcommand: counts the instructions that a server executes for a publish.
//!
//! Unlike CPU time, this number hardly depends on the machine and its load. It excludes the kernel. Each server runs
//! twice under valgrind: once it only creates the configs, and once it also overwrites them. The difference between the
//! two counts excludes startup and shutdown, but includes flushing and compacting the rows.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use loadtest::content::ContentGenerator;
use loadtest::node::NodeSpec;
use loadtest::process::ScratchDir;
use loadtest::run::LoadPlan;
use loadtest::stored_configs;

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
    /// Number of configs.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    configs: u32,
    /// Number of times each config is overwritten.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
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
    let publishes = u64::from(arguments.configs) * u64::from(arguments.rounds);
    let (mut first, mut highest) = (None, 0);
    for server in &arguments.servers {
        let base = count_instructions(&arguments, server, 0).await?;
        let all = count_instructions(&arguments, server, arguments.rounds).await?;
        let each = all.saturating_sub(base) / publishes;
        anyhow::ensure!(
            each > 0,
            "VOID: {publishes} publishes are too few to count instructions per publish"
        );
        let percent = (each * 100).div_ceil(*first.get_or_insert(each));
        highest = highest.max(percent);
        print_line(&format!(
            "{}: {each} instructions per publish over {publishes} publishes, {percent} % of the baseline",
            server.display()
        ))?;
    }
    anyhow::ensure!(
        arguments.percent_max.is_none_or(|most| highest <= most),
        "VIOLATED: a publish costs {highest} % of the instructions of the first server"
    );
    Ok(())
}

/// Counts the instructions of a server that creates the configs, overwrites each `rounds` times, and stops.
async fn count_instructions(
    arguments: &InstructionsArguments,
    server: &Path,
    rounds: u32,
) -> anyhow::Result<u64> {
    let scratch = ScratchDir::new(arguments.scratch.as_deref(), "loadtest-instructions")?;
    let node = wrap_in_valgrind(single_node(server, &scratch)?);
    let (address, mut child) = (node.address(), node.start_serving().await?);
    let plan = LoadPlan::for_stored_configs(
        &address.to_string(),
        child.pid(),
        arguments.size,
        arguments.configs,
    );
    let (contents, keys) = (
        ContentGenerator::new(plan.seed, plan.size),
        Vec::from_iter(0..plan.keys),
    );
    for version in 0..=rounds {
        stored_configs::publish(&plan, &[address], &contents, &keys, version).await?;
    }
    let status = child.terminate(SHUTDOWN_TIMEOUT)?;
    anyhow::ensure!(
        status.is_some_and(|status| status.success()),
        "the server did not shut down cleanly ({status:?}); output:\n{}",
        child.output()
    );
    let counts = std::fs::read_to_string(scratch.path().join(INSTRUCTION_COUNTS_FILE))
        .context("failed to read the valgrind output")?;
    let summary = counts.lines().find_map(|line| line.strip_prefix("summary:"));
    Ok(summary
        .context("the valgrind output contains no summary")?
        .trim()
        .parse()?)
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
