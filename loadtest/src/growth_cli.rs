//! The `growth` subcommand: starts servers, fills them alternately, and checks whether their costs grow.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use clap::Args;
use harness::child_process::{Child, ScratchDir};
use harness::load::LoadPlan;
use harness::node::NodeSpec;
use loadtest::growth::{
    GrowingServer, GrowthStep, MEASURED_STEPS, compare_restored_node, excessive_growth, grow_and_compare,
};

use crate::{print_figures, print_line, single_node};

#[derive(Debug, Args)]
pub(super) struct GrowthArguments {
    /// Path to the server binary to check.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Second server binary, measured afterwards for comparison only.
    #[arg(long)]
    beside: Option<PathBuf>,
    /// Final number of configs.
    #[arg(long, default_value_t = 1_000_000)]
    configs: u32,
    /// Number of configs to add between measurements, which is also the size of the reference node.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(2..))]
    step: u32,
    /// Content size in bytes.
    #[arg(long, default_value_t = 128)]
    size: usize,
    /// Number of cores reported to the servers, or 0 for the real number; one run per value. Requires a C compiler
    /// (`cc`).
    #[arg(long, value_delimiter = ',', default_values_t = [0, 16])]
    cores: Vec<u32>,
    /// Directory for the servers' data [default: the system's temporary directory].
    #[arg(long)]
    scratch: Option<PathBuf>,
    /// Print the results as JSON, one line per step.
    #[arg(long)]
    json: bool,
}

/// Runs the growth test once per core count. Fails if a cost grows with the number of configs.
pub(super) async fn run_growth(arguments: GrowthArguments) -> anyhow::Result<()> {
    anyhow::ensure!(
        arguments.configs / 2 >= arguments.step,
        "--configs must be at least twice --step"
    );
    let scratch = ScratchDir::new(arguments.scratch.as_deref(), "loadtest-growth")?;
    let mut preloads = Vec::new();
    for cores in &arguments.cores {
        // Build the preload libraries first, so that a missing compiler is reported immediately.
        preloads.push((*cores, build_fake_cores_library(*cores, scratch.path())?));
    }
    let mut failures = Vec::new();
    for (cores, preload) in preloads {
        let reported = if cores == 0 {
            "actual cores".to_owned()
        } else {
            format!("{cores} simulated cores")
        };
        let (dir, preload) = (scratch.path(), preload.as_deref());
        failures.extend(check(&arguments, &arguments.server, dir, preload, &reported).await?);
        if let Some(binary) = &arguments.beside {
            check(
                &arguments,
                binary,
                dir,
                preload,
                &format!("second binary, {reported}"),
            )
            .await?;
        }
    }
    anyhow::ensure!(
        failures.is_empty(),
        "VIOLATED: these costs are too high with {} configs, compared with {}:\n{}",
        arguments.configs,
        arguments.step,
        failures.join("\n")
    );
    Ok(print_line(
        "PASSED: the CPU time of requests does not grow with the number of configs",
    )?)
}

/// Populates a node with configs, then restores its backup, and measures both. Returns a description of each cost that
/// exceeds its limit.
async fn check(
    arguments: &GrowthArguments,
    binary: &Path,
    dir: &Path,
    preload: Option<&Path>,
    reported: &str,
) -> anyhow::Result<Vec<String>> {
    let run_dir = ScratchDir::new(Some(dir), "run")?;
    let dir = run_dir.path();
    let start_node = || start_server(arguments, binary, dir, preload, reported.to_owned());
    let (mut server, node, running) = start_node().await?;
    let step_count = MEASURED_STEPS.min(arguments.configs / arguments.step - 1);
    server
        .insert(arguments.configs - step_count * arguments.step)
        .await?;
    let mut steps = Vec::new();
    for _ in 0..step_count {
        // Measuring inserts fills the reference node, so each step needs a new one.
        let mut reference = start_node().await?;
        let step = grow_and_compare([&mut server, &mut reference.0], arguments.step).await?;
        print_step(arguments, &step)?;
        steps.push(step);
    }
    let file = dir.join("backup");
    run_subcommand(&node, "backup", &file)?;
    drop(running);
    let scratch = ScratchDir::new(Some(dir), "restored")?;
    let node = node_spec(binary, &scratch, preload)?;
    run_subcommand(&node, "restore", &file)?;
    let child = node.start_serving().await?;
    server.switch_server(format!("restored, {reported}"), node.address(), child.pid());
    let mut reference = start_node().await?;
    reference.0.insert(arguments.step).await?;
    let restored = compare_restored_node([&mut server, &mut reference.0]).await?;
    print_step(arguments, &restored)?;
    let after_restore = excessive_growth(&[restored])
        .into_iter()
        .map(|cost| format!("after a restore: {cost}"));
    let failures = excessive_growth(&steps).into_iter().chain(after_restore);
    Ok(failures.map(|cost| format!("{reported}: {cost}")).collect())
}

fn print_step(arguments: &GrowthArguments, step: &GrowthStep) -> anyhow::Result<()> {
    print_figures(arguments.json, step, step)
}

fn node_spec(binary: &Path, scratch: &ScratchDir, preload: Option<&Path>) -> anyhow::Result<NodeSpec> {
    let mut node = single_node(binary, scratch)?;
    if let Some(library) = preload {
        node.set("LD_PRELOAD", library.display());
    }
    Ok(node)
}

/// Runs a subcommand of the server binary on a file, with the settings of this node.
fn run_subcommand(node: &NodeSpec, name: &str, file: &Path) -> anyhow::Result<()> {
    let mut command = Command::new(&node.server);
    command.arg(name).arg(file).envs(node.environment());
    let output = command.current_dir(&node.directory).output()?;
    anyhow::ensure!(
        output.status.success(),
        "{name}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}

async fn start_server(
    arguments: &GrowthArguments,
    binary: &Path,
    dir: &Path,
    preload: Option<&Path>,
    name: String,
) -> anyhow::Result<(GrowingServer, NodeSpec, (Child, ScratchDir))> {
    let scratch = ScratchDir::new(Some(dir), "server")?;
    let node = node_spec(binary, &scratch, preload)?;
    let (address, child) = (node.address().to_string(), node.start_serving().await?);
    let plan = LoadPlan::for_stored_configs(&address, child.pid(), arguments.size, arguments.configs);
    let server = GrowingServer::new(LoadPlan { name, ..plan })?;
    Ok((server, node, (child, scratch)))
}

/// Builds a preload library that fakes the number of available cores, so that limits derived from the core count match
/// those on such a machine. Returns `None` if `cores` is 0.
fn build_fake_cores_library(cores: u32, dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    if cores == 0 {
        return Ok(None);
    }
    let (source, library) = (
        dir.join(format!("cores{cores}.c")),
        dir.join(format!("cores{cores}.so")),
    );
    std::fs::write(&source, FAKE_AFFINITY_SOURCE)?;
    let built = Command::new("cc")
        .args(["-shared", "-fPIC", "-O1", &format!("-DCORES={cores}"), "-o"])
        .args([&library, &source])
        .output()
        .context("VOID: a C compiler (cc) is required to simulate a different core count; use --cores 0 to skip this")?;
    anyhow::ensure!(
        built.status.success(),
        "VOID: cc failed to build the library that simulates {cores} cores:\n{}",
        String::from_utf8_lossy(&built.stderr)
    );
    Ok(Some(library))
}

const FAKE_AFFINITY_SOURCE: &str = "#define _GNU_SOURCE
#include <sched.h>
#include <string.h>

int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set) {
    (void)pid;
    memset(set, 0, size);
    for (int core = 0; core < CORES; core++) CPU_SET_S(core, size, set);
    return 0;
}
";
