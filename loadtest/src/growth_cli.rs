//! The `growth` subcommand: starts servers, fills them alternately, and checks whether their costs grow.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use clap::Args;
use loadtest::growth::{GROWTH_MAX, GrowingServer, Step, excessive_growth};
use loadtest::ports;
use loadtest::process::{Child, Program, ScratchDir};
use loadtest::run::{Plan, VerificationLevel, Workload};

use crate::{SYNC_METRIC, print_line, single_node, start_and_wait};

#[derive(Debug, Args)]
pub(super) struct GrowthArguments {
    /// Path to the server binary to check.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Second server binary, measured alternately for comparison only.
    #[arg(long)]
    beside: Option<PathBuf>,
    /// Final number of configs.
    #[arg(long, default_value_t = 1_000_000)]
    configs: u32,
    /// Number of configs to add between measurements.
    #[arg(long, default_value_t = 100_000)]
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
pub(super) async fn growth(arguments: GrowthArguments) -> anyhow::Result<()> {
    let scratch = ScratchDir::new(arguments.scratch.as_deref(), "loadtest-growth")?;
    let mut preloads = Vec::new();
    for cores in &arguments.cores {
        // Do this first, so that a missing compiler is reported immediately and not after half an hour.
        preloads.push((*cores, build_fake_cores_library(*cores, scratch.path())?));
    }
    let mut failures = Vec::new();
    for (cores, preload) in preloads {
        let reported = if cores == 0 {
            "actual cores".to_owned()
        } else {
            format!("{cores} simulated cores")
        };
        let dir = ScratchDir::new(Some(scratch.path()), "run")?;
        let (steps, restored) = fill(&arguments, dir.path(), preload.as_deref(), &reported).await?;
        failures.extend(
            excessive_growth(&steps)
                .into_iter()
                .map(|what| format!("{reported}: {what}")),
        );
        let steps: Vec<Step> = steps.into_iter().take(1).chain(restored).collect();
        failures.extend(
            excessive_growth(&steps)
                .into_iter()
                .map(|what| format!("{reported}, restored: {what}")),
        );
    }
    anyhow::ensure!(
        failures.is_empty(),
        "VIOLATED: these operations cost more than {GROWTH_MAX} times as much with {} configs as with {}:\n{}",
        arguments.configs,
        arguments.step,
        failures.join("\n")
    );
    Ok(print_line("PASSED: no cost grows with the number of configs")?)
}

/// Fills the servers in steps. Returns the costs of the server under test after each step, and after
/// restoring its backup.
async fn fill(
    arguments: &GrowthArguments,
    dir: &Path,
    preload: Option<&Path>,
    reported: &str,
) -> anyhow::Result<(Vec<Step>, Vec<Step>)> {
    let binaries = [Some(&arguments.server), arguments.beside.as_ref()];
    let mut servers = Vec::new();
    for (number, binary) in binaries.into_iter().flatten().enumerate() {
        let name = format!("{}, {reported}", if number == 0 { "judged" } else { "beside" });
        servers.push(start(arguments, binary, dir, preload, name).await?);
    }
    let mut steps = Vec::new();
    let step = arguments.step.clamp(1, arguments.configs.max(1));
    for configs in (step..=arguments.configs).step_by(step as usize) {
        for (number, (server, _child, _folder)) in servers.iter_mut().enumerate() {
            let found = server.grow(configs).await?;
            report(arguments, &found)?;
            if number == 0 {
                steps.push(found);
            }
        }
    }
    let (mut server, child, scratch) = servers.swap_remove(0);
    let (file, port) = (
        dir.join("backup"),
        server.plan.addresses[0].parse::<SocketAddr>()?.port(),
    );
    command(&node(&arguments.server, port, &scratch, None)?, "backup", &file)?;
    drop((child, scratch, servers));
    let (scratch, port) = (
        ScratchDir::new(Some(dir), "restored")?,
        ports::free_port_pairs(1)?[0],
    );
    let program = node(&arguments.server, port, &scratch, preload)?;
    command(&program, "restore", &file)?;
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    let child = start_and_wait(&program, &address.to_string()).await?;
    server.switch_server(format!("restored, {reported}"), address, child.pid());
    // As for the last steps, the median of three measurements is used.
    let mut restored = Vec::new();
    for _ in 0..3 {
        let step = server.measure().await?;
        report(arguments, &step)?;
        restored.push(step);
    }
    Ok((steps, restored))
}

fn report(arguments: &GrowthArguments, step: &Step) -> anyhow::Result<()> {
    Ok(print_line(&if arguments.json {
        serde_json::to_string(step)?
    } else {
        step.to_string()
    })?)
}

fn node(binary: &Path, port: u16, scratch: &ScratchDir, preload: Option<&Path>) -> anyhow::Result<Program> {
    let mut program = single_node(binary, port, scratch)?;
    let preload = preload.map(|path| ("LD_PRELOAD".to_owned(), path.to_string_lossy().into_owned()));
    program.environment.extend(preload);
    Ok(program)
}

/// Runs a subcommand of the server binary on a file, with the settings of this node.
fn command(node: &Program, name: &str, file: &Path) -> anyhow::Result<()> {
    let mut command = Command::new(&node.path);
    command.arg(name).arg(file).envs(node.environment.clone());
    let output = command.current_dir(&node.directory).output()?;
    anyhow::ensure!(
        output.status.success(),
        "{name}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}

async fn start(
    arguments: &GrowthArguments,
    binary: &Path,
    dir: &Path,
    preload: Option<&Path>,
    name: String,
) -> anyhow::Result<(GrowingServer, Child, ScratchDir)> {
    let scratch = ScratchDir::new(Some(dir), "server")?;
    let port = ports::free_port_pairs(1)?[0];
    let address = format!("127.0.0.1:{port}");
    let program = node(binary, port, &scratch, preload)?;
    let child = start_and_wait(&program, &address).await?;
    let server = GrowingServer::new(Plan {
        name,
        addresses: vec![address],
        work: Workload::Read,
        connections: 1,
        duration: std::time::Duration::ZERO,
        warm_up: std::time::Duration::ZERO,
        size: arguments.size,
        keys: arguments.configs,
        rate: None,
        check: VerificationLevel::Content,
        seed: 1,
        pids: vec![child.pid()],
        sync_metric: SYNC_METRIC.to_owned(),
    })?;
    Ok((server, child, scratch))
}

/// Builds a preload library that fakes the number of available cores, so that limits derived from the core count match
/// those on such a machine. Returns `None` for 0.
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
