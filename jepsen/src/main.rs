//! The `jepsen` CLI, with one subcommand per scenario. Exit codes: 0 passed, 1 violated, 2 void (inconclusive), 3
//! failed to run.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Parser, Subcommand};
use harness::child_process::ScratchDir;

use jepsen::chaos::faults::FaultGroup;
use jepsen::chaos::network::{self, PartitionMethod};
use jepsen::verdict::{Report, Verdict, log_progress};
use jepsen::{
    abandoned_writes, auth_rollout, chaos, churn, data_dir, degraded, errors, first_starts, fsync_trace,
    hostile, injected_bugs, kill_all, leader_kill, naming, old_version_crash, pause_leader, power_cut,
    restored_data_dir, scale, scheduled_release, slow_disks, small_volume, stale_data_dirs,
    three_node_example, upgrade, year_simulation,
};

/// Our own fault injection harness, in the style of Jepsen. It tests real server processes.
#[derive(Debug, Parser)]
#[command(version, about)]
struct Arguments {
    /// Path to the server binary.
    #[arg(long, global = true, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Directory for data directories and logs [default: the system's temporary directory].
    #[arg(long, global = true)]
    scratch: Option<PathBuf>,
    /// Keep data directories and logs even if the run passes.
    #[arg(long, global = true)]
    keep: bool,
    /// Print the report as JSON as well.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    scenario: Scenario,
}

#[derive(Debug, Subcommand)]
enum Scenario {
    /// Run r-nacos' documented three-node config example: publish and read on each node.
    ThreeNodeExample {
        /// Use the ports of the r-nacos example (8848 to 8850, 9848 to 9850) instead of free ports.
        #[arg(long)]
        own_ports: bool,
    },
    /// Run r-nacos' documented three-node naming example: register and list on each node.
    NamingThreeNodeExample {
        /// Use the ports of the r-nacos example (8848 to 8850, 9848 to 9850) instead of free ports.
        #[arg(long)]
        own_ports: bool,
    },
    /// Inject random faults while instances register, move and deregister; check that exactly the live ones are listed.
    Naming(NamingArguments),
    /// Test a degraded cluster: full or stalled disks, broken links, clock skew, corrupt members (requires root).
    Degraded(degraded::DegradedPlan),
    /// Start servers with empty data directories on a busy machine; check that each serves its acknowledged writes.
    FirstStarts {
        /// Number of server starts to test.
        #[arg(long, default_value_t = 30)]
        count: usize,
        /// Background load: `spin:N`, `none`, or a shell command to run repeatedly.
        #[arg(long, default_value = "spin:16")]
        load: String,
        /// Load average that must be exceeded before each start.
        #[arg(long, default_value_t = 8.0)]
        load_average: f64,
    },
    /// Kill the leader under load; check that no acknowledged write is lost and that failover is fast.
    LeaderKill(LeaderKillArguments),
    /// Kill the leader while all syncs are slow; check that a leader is elected within 30 s, and stays. Requires strace.
    SlowDisks {
        /// Durations of a sync, in milliseconds.
        #[arg(long, value_delimiter = ',', default_value = "600,1500")]
        sync_ms: Vec<u64>,
        /// Number of times to kill the leader for each duration.
        #[arg(long, default_value_t = 3)]
        rounds: usize,
    },
    /// Kill the leader at the scheduled time of a change; check that the change is published exactly once.
    ScheduledRelease {
        /// Number of times to kill the leader.
        #[arg(long, default_value_t = 100)]
        count: usize,
        /// Maximum clock skew between the nodes, in seconds. Requires libfaketime.
        #[arg(long, default_value_t = 0.0)]
        clocks: f64,
        /// Path to libfaketime.so.1, from the Debian package faketime.
        #[arg(long, default_value = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1")]
        library: PathBuf,
        /// Seed for the timing of the kills.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Kill all nodes simultaneously under load; check that no acknowledged write is lost.
    KillAll(CrashAllArguments),
    /// Like kill-all, but also discard unsynced data (requires root and loop devices).
    PowerCut(CrashAllArguments),
    /// Repeatedly fill a data volume with configs and free it by deleting them (requires root).
    SmallVolume {
        /// Volume sizes in MiB; one run per size.
        #[arg(long, value_delimiter = ',', default_value = "300,1024", value_parser = clap::value_parser!(u64).range(200..=1 << 20))]
        size: Vec<u64>,
        /// Number of times to fill and empty each volume.
        #[arg(long, default_value_t = 5)]
        rounds: usize,
    },
    /// Pause a leader with queued requests; check that the writes it acknowledges after resuming are durable.
    PauseLeader {
        /// Number of times to pause the leader.
        #[arg(long, default_value_t = 5)]
        rounds: usize,
        /// Duration of each pause, in seconds.
        #[arg(long, default_value_t = 9.0)]
        seconds: f64,
    },
    /// Pause or cut off a node while its clients give up and write elsewhere; check that no newer value is reverted.
    AbandonedWrites(abandoned_writes::Plan),
    /// Scale through 1, 3, 5 and 3 nodes with `rnacos cluster` under writes, with a rolling restart and a lost disk.
    Scale {
        /// Number of clients that write continuously.
        #[arg(long, default_value_t = 4)]
        writers: usize,
        /// Writes per second per client.
        #[arg(long, default_value_t = 50.0)]
        rate: f64,
    },
    /// Run a rolling upgrade of three nodes from the previous release, a rollback and a second upgrade, under load.
    Upgrade(UpgradeArguments),
    /// Enforce authentication on a cluster that is in use; check that no application is rejected.
    AuthRollout {
        /// Multiplier for request timeouts. Increase it on slow machines.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
        patience: u32,
    },
    /// Start nodes with stale or duplicated data directories; check that the rest of the cluster keeps serving.
    StaleDataDirs,
    /// Restore an outdated copy of a node's data directory; check that no data is lost, or that the cluster reports the
    /// loss.
    RestoredDataDir,
    /// Kill a node of an older version under full load; check that this version opens its data directory intact.
    OldVersionCrash(old_version_crash::CrashUpgradePlan),
    /// Corrupt each file of a data directory and fail each startup system call; check that no data is lost or served
    /// incorrectly.
    DataDir(data_dir::DataDirTestPlan),
    /// Simulate a year with few writes; check that disk and memory usage stay proportional to the data (requires
    /// faketime).
    YearSimulation(year_simulation::YearSimulationPlan),
    /// Use ever-new names and client addresses; check that memory levels off.
    Churn {
        /// Duration of the run.
        #[arg(long, default_value_t = 90)]
        minutes: u64,
    },
    /// Use strace to check that a majority syncs before each response, and count the writes per sync.
    FsyncTrace,
    /// Inject random faults while clients read, write and compare-and-set registers; check linearizability.
    Chaos(ChaosArguments),
    /// Check that the chaos and naming scenarios detect each injected bug (needs `--features seeded-bugs`).
    InjectedBugs(InjectedBugsArguments),
    /// Send hostile traffic to the gRPC port; check that well-behaved clients are still served.
    Hostile(HostileArguments),
    /// Check that misconfigured servers report clear, actionable errors.
    Errors {
        /// Run only these misconfiguration test cases.
        #[arg(long, value_parser = clap::builder::PossibleValuesParser::new(errors::CASES))]
        only: Vec<String>,
    },
}

#[derive(Debug, Args)]
struct LeaderKillArguments {
    /// Number of times to kill the leader.
    #[arg(long, default_value_t = 50)]
    count: usize,
    /// Number of nodes.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Number of clients that write continuously.
    #[arg(long, default_value_t = 8)]
    writers: usize,
    /// Writes per second per client.
    #[arg(long, default_value_t = 50.0)]
    rate: f64,
    /// Seed for the delays between kills.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Debug, Args)]
struct UpgradeArguments {
    /// Path to the server binary of the previous release.
    #[arg(long, value_name = "OLD_BINARY")]
    from: PathBuf,
    /// Number of clients that write continuously.
    #[arg(long, default_value_t = 4)]
    writers: usize,
    /// Writes per second per client.
    #[arg(long, default_value_t = 50.0)]
    rate: f64,
    /// Number of gRPC clients that keep an instance registered and subscribe to its service.
    #[arg(long, default_value_t = 30)]
    clients: u32,
    /// Seconds of load between two node replacements.
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// Multiplier for request timeouts. Increase it on slow machines.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    patience: u32,
}

#[derive(Debug, Args)]
struct ChaosArguments {
    /// Seed for all random choices. It is printed for reproduction [default: random].
    #[arg(long)]
    seed: Option<u64>,
    /// Duration of the fault phase per run, in seconds.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Number of runs; each additional run uses the next seed.
    #[arg(long, default_value_t = 1)]
    runs: u64,
    /// Number of nodes.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Faults that must occur [default: all that this machine supports].
    #[arg(long, value_enum, value_delimiter = ',')]
    faults: Option<Vec<FaultGroup>>,
    /// Multiplier for the start, recovery and shutdown timeouts. Increase it on slow machines.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    patience: u32,
    /// Number of retries for inconclusive runs, each with the next seed.
    #[arg(long, default_value_t = 0)]
    again: u64,
    /// How to simulate network partitions.
    #[arg(long, value_enum, default_value_t = PartitionMethod::Auto)]
    network: PartitionMethod,
    /// Output directory for history.json, timeline.html and report.json, with one subdirectory per seed.
    #[arg(long, default_value = "target/chaos")]
    output: PathBuf,
}

#[derive(Debug, Args)]
struct NamingArguments {
    /// Seed for all random choices. It is printed for reproduction [default: random].
    #[arg(long)]
    seed: Option<u64>,
    /// Duration of the fault phase per run, in seconds.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Number of runs; each additional run uses the next seed.
    #[arg(long, default_value_t = 1)]
    runs: u64,
    /// Number of nodes.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Faults that must occur: kill, pause, partition. Use `--faults=` for none.
    #[arg(long, value_delimiter = ',', default_value = "kill,pause,partition", value_parser = parse_naming_fault)]
    faults: Vec<Option<FaultGroup>>,
    /// Multiplier for the start, recovery and shutdown timeouts. Increase it on slow machines.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    patience: u32,
    /// Number of retries for inconclusive runs, each with the next seed.
    #[arg(long, default_value_t = 0)]
    again: u64,
    /// How to simulate network partitions.
    #[arg(long, value_enum, default_value_t = PartitionMethod::Auto)]
    network: PartitionMethod,
    /// Seconds for which the final instance lists must remain stable. The default covers the maximum delay of a late
    /// change.
    #[arg(long, default_value_t = naming::STABILITY_PERIOD.as_secs())]
    rest: u64,
    /// Output directory for record.json and report.json, with one subdirectory per seed.
    #[arg(long, default_value = "target/naming")]
    output: PathBuf,
}

/// Parses the name of a fault group for the naming scenario. An empty string means no faults.
fn parse_naming_fault(word: &str) -> Result<Option<FaultGroup>, String> {
    match word {
        "" => Ok(None),
        "kill" => Ok(Some(FaultGroup::Kill)),
        "pause" => Ok(Some(FaultGroup::Pause)),
        "partition" => Ok(Some(FaultGroup::Partition)),
        _ => Err("expected kill, pause or partition".to_owned()),
    }
}

#[derive(Debug, Args)]
struct HostileArguments {
    /// Seed for all random choices.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Duration of each of the two attack rounds, or of a request flood, in seconds.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Run only these attacks.
    #[arg(long, value_parser = clap::builder::PossibleValuesParser::new(hostile::attack_names()))]
    only: Vec<String>,
    /// Number of connections that send nothing.
    #[arg(long, default_value_t = 2_000)]
    silent: usize,
    /// Maximum p99 latency of well-behaved clients, in milliseconds [default: 1000; 50 with --case].
    #[arg(long)]
    p99: Option<u64>,
    /// Instead of sending malicious traffic, run this overload test on three nodes, measured with real SDKs.
    #[arg(long, value_parser = hostile::overload::CASES, conflicts_with = "only")]
    case: Option<String>,
    /// Directory of the SDKs built by `tests/suites/sdk/run --prepare`.
    #[arg(long, default_value = "target/sdk")]
    sdks: PathBuf,
    /// Number of clients that reconnect in the `storm` case.
    #[arg(long, default_value_t = 15_000)]
    clients: u32,
}

#[derive(Debug, Args)]
struct InjectedBugsArguments {
    /// Test only these injected bugs.
    #[arg(long, value_parser = clap::builder::PossibleValuesParser::new(injected_bugs::BUGS.map(|bug| bug.name)))]
    only: Vec<String>,
    /// First seed [default: random].
    #[arg(long)]
    seed: Option<u64>,
    /// Duration of the fault phase per run, in seconds.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Maximum number of runs to detect each bug.
    #[arg(long, default_value_t = 8)]
    runs: u64,
    /// How to simulate network partitions.
    #[arg(long, value_enum, default_value_t = PartitionMethod::Auto)]
    network: PartitionMethod,
    /// Output directory for history.json, timeline.html and report.json, with one subdirectory per bug and seed.
    #[arg(long, default_value = "target/chaos")]
    output: PathBuf,
}

#[derive(Debug, Args)]
struct CrashAllArguments {
    /// Number of times to crash and restart all nodes.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Number of nodes.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Seed for the timing of the faults.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

fn main() -> ExitCode {
    match try_main() {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            log_progress(format!("failed to run the scenario: {error:#}"));
            ExitCode::from(3)
        }
    }
}

fn try_main() -> anyhow::Result<u8> {
    let mut arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        // clap would exit with code 2, which this tool uses for an inconclusive run.
        Err(error) => {
            error.print()?;
            return Ok(if error.use_stderr() { 3 } else { 0 });
        }
    };
    // This must run before any thread or directory is created, since it may re-execute the command inside a namespace.
    match &mut arguments.scenario {
        Scenario::Chaos(chaos) => chaos.network = network::enter_network_namespace(chaos.network)?,
        Scenario::InjectedBugs(bugs) => bugs.network = network::enter_network_namespace(bugs.network)?,
        Scenario::Naming(naming) => naming.network = network::enter_network_namespace(naming.network)?,
        Scenario::Degraded(plan) => plan.network = network::enter_network_namespace(PartitionMethod::Auto)?,
        Scenario::AbandonedWrites(_) => {
            network::enter_network_namespace(PartitionMethod::Namespaces)?;
        }
        _ => {}
    }
    let server = std::fs::canonicalize(&arguments.server).with_context(|| {
        format!(
            "{}: build the server first (cargo build --release), or specify --server",
            arguments.server.display()
        )
    })?;
    let mut scratch = ScratchDir::new(arguments.scratch.as_deref(), "jepsen")?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let outcome = runtime.block_on(Box::pin(run(arguments.scenario, &server, &scratch)));
    let passed = outcome.as_ref().is_ok_and(|report| report.exit_code() == 0);
    if arguments.keep || !passed {
        scratch.keep();
        log_progress(format!(
            "data directories and logs are kept in {}",
            scratch.path().display()
        ));
    }
    let report = outcome?;
    report.print()?;
    if arguments.json {
        log_progress(serde_json::to_string(&report)?);
    }
    Ok(report.exit_code())
}

async fn run(scenario: Scenario, server: &std::path::Path, scratch: &ScratchDir) -> anyhow::Result<Report> {
    match scenario {
        Scenario::ThreeNodeExample { own_ports } => three_node_example::run(server, scratch, own_ports).await,
        Scenario::NamingThreeNodeExample { own_ports } => {
            naming::three_node_example::run(server, scratch, own_ports).await
        }
        Scenario::Naming(naming) => run_naming_series(server, scratch, naming).await,
        Scenario::Degraded(plan) => degraded::run(server, scratch, &plan).await,
        Scenario::FirstStarts {
            count,
            load,
            load_average,
        } => first_starts::run(server, scratch, count, &load, load_average).await,
        Scenario::LeaderKill(kills) => run_leader_kill(server, scratch, kills).await,
        Scenario::SlowDisks { sync_ms, rounds } => {
            let syncs: Vec<Duration> = sync_ms.into_iter().map(Duration::from_millis).collect();
            slow_disks::run(server, scratch, &syncs, rounds).await
        }
        Scenario::ScheduledRelease {
            count,
            clocks,
            library,
            seed,
        } => {
            let clocks = Duration::from_secs_f64(clocks);
            let plan = scheduled_release::ScheduledReleasePlan {
                count,
                clocks,
                library,
                seed,
            };
            scheduled_release::run(server, scratch, plan).await
        }
        Scenario::KillAll(CrashAllArguments { rounds, nodes, seed }) => {
            kill_all::run(server, scratch, nodes, rounds, seed).await
        }
        Scenario::PowerCut(CrashAllArguments { rounds, nodes, seed }) => {
            power_cut::run(server, scratch, nodes, rounds, seed).await
        }
        Scenario::SmallVolume { size, rounds } => small_volume::run(server, scratch, &size, rounds).await,
        Scenario::PauseLeader { rounds, seconds } => {
            pause_leader::run(server, scratch, rounds, Duration::from_secs_f64(seconds)).await
        }
        Scenario::AbandonedWrites(plan) => abandoned_writes::run(server, scratch, &plan).await,
        Scenario::Scale { writers, rate } => scale::run(server, scratch, writers, rate).await,
        Scenario::Upgrade(upgrade) => run_upgrade(server, scratch, upgrade).await,
        Scenario::AuthRollout { patience } => auth_rollout::run(server, scratch, patience).await,
        Scenario::StaleDataDirs => stale_data_dirs::run(server, scratch).await,
        Scenario::RestoredDataDir => restored_data_dir::run(server, scratch).await,
        Scenario::OldVersionCrash(mut plan) => {
            plan.from = resolve_older_binary(&plan.from)?;
            old_version_crash::run(server, scratch, &plan).await
        }
        Scenario::DataDir(plan) => data_dir::run(server, scratch, &plan).await,
        Scenario::YearSimulation(plan) => year_simulation::run(server, scratch, &plan).await,
        Scenario::Churn { minutes } => churn::run(server, scratch, minutes).await,
        Scenario::FsyncTrace => fsync_trace::run(server, scratch).await,
        Scenario::Chaos(chaos) => run_chaos_series(server, scratch, chaos).await,
        Scenario::InjectedBugs(bugs) => run_injected_bugs(server, scratch, bugs).await,
        Scenario::Hostile(hostile) => run_hostile(server, scratch, hostile).await,
        Scenario::Errors { only } => errors::run(server, scratch, &only).await,
    }
}

fn resolve_older_binary(from: &std::path::Path) -> anyhow::Result<PathBuf> {
    std::fs::canonicalize(from)
        .with_context(|| format!("{}: specify the older server binary with --from", from.display()))
}

async fn run_leader_kill(
    server: &std::path::Path,
    scratch: &ScratchDir,
    kills: LeaderKillArguments,
) -> anyhow::Result<Report> {
    let plan = leader_kill::LeaderKillPlan {
        nodes: kills.nodes,
        count: kills.count,
        writers: kills.writers,
        rate: kills.rate,
        seed: kills.seed,
        failover_p99: Some(leader_kill::FAILOVER_P99_MAX),
    };
    leader_kill::run(server, scratch, plan).await
}

async fn run_upgrade(
    server: &std::path::Path,
    scratch: &ScratchDir,
    upgrade: UpgradeArguments,
) -> anyhow::Result<Report> {
    let plan = upgrade::UpgradePlan {
        from: resolve_older_binary(&upgrade.from)?,
        writers: upgrade.writers,
        rate: upgrade.rate,
        clients: upgrade.clients,
        interval: Duration::from_secs_f64(upgrade.seconds),
        timeout_multiplier: upgrade.patience,
    };
    upgrade::run(server, scratch, &plan).await
}

async fn run_hostile(
    server: &std::path::Path,
    scratch: &ScratchDir,
    hostile: HostileArguments,
) -> anyhow::Result<Report> {
    if let Some(case) = hostile.case {
        let plan = hostile::overload::OverloadPlan {
            case,
            sdks: hostile.sdks,
            flood_duration: Duration::from_secs(hostile.seconds),
            clients: hostile.clients,
            p99_max: Duration::from_millis(hostile.p99.unwrap_or(50)),
        };
        return Box::pin(hostile::overload::run(server, scratch, &plan)).await;
    }
    let plan = hostile::HostilePlan {
        seed: hostile.seed,
        round_duration: Duration::from_secs(hostile.seconds),
        only: hostile.only,
        idle_connections: hostile.silent,
        p99_max: Duration::from_millis(hostile.p99.unwrap_or(1_000)),
    };
    hostile::run(server, scratch, &plan).await
}

async fn run_injected_bugs(
    server: &std::path::Path,
    scratch: &ScratchDir,
    bugs: InjectedBugsArguments,
) -> anyhow::Result<Report> {
    let plan = injected_bugs::BugDetectionPlan {
        only: bugs.only,
        first_seed: bugs.seed.unwrap_or_else(chaos::seed_from_clock),
        duration: Duration::from_secs(bugs.seconds),
        runs: bugs.runs,
        network: bugs.network,
    };
    injected_bugs::run(server, scratch, &bugs.output, &plan).await
}

/// A series of runs with consecutive seeds.
struct RunSeries {
    seed: u64,
    passed: u64,
    wanted: u64,
    /// Number of remaining retries for inconclusive runs.
    retries_left: u64,
    table: Vec<String>,
}

impl RunSeries {
    fn new(seed: Option<u64>, wanted: u64, retries_left: u64) -> Self {
        Self {
            seed: seed.unwrap_or_else(chaos::seed_from_clock),
            passed: 0,
            wanted: wanted.max(1),
            retries_left,
            table: Vec::new(),
        }
    }

    /// Records the report of a run. Returns the final report after the first run that did not pass, or after the last
    /// requested run. An inconclusive run is retried while retries remain. The final report ends with a table of all
    /// runs.
    fn record_run(&mut self, report: Report, figure: &str) -> anyhow::Result<Option<Report>> {
        let (seed, verdict) = (self.seed, report.verdict());
        self.table
            .push(format!("{seed}: {verdict}, {}", report.measurement(figure)));
        match verdict {
            Verdict::Passed => self.passed += 1,
            Verdict::Void | Verdict::Incomplete if self.retries_left > 0 => self.retries_left -= 1,
            Verdict::Void | Verdict::Incomplete | Verdict::Violated => self.passed = u64::MAX,
        }
        if self.passed >= self.wanted {
            if self.table.len() > 1 {
                self.table.iter().for_each(log_progress);
            }
            return Ok(Some(report));
        }
        report.print()?;
        self.seed += 1;
        Ok(None)
    }
}

async fn run_naming_series(
    server: &std::path::Path,
    scratch: &ScratchDir,
    arguments: NamingArguments,
) -> anyhow::Result<Report> {
    let mut runs = RunSeries::new(arguments.seed, arguments.runs, arguments.again);
    loop {
        let seed = runs.seed;
        let plan = naming::NamingTestPlan {
            seed,
            duration: Duration::from_secs(arguments.seconds),
            nodes: arguments.nodes,
            faults: arguments.faults.iter().copied().flatten().collect(),
            network: arguments.network,
            limits: chaos::ChaosTimeouts::with_multiplier(arguments.patience),
            timeout_multiplier: arguments.patience,
            stability_period: Duration::from_secs(arguments.rest),
            environment: Vec::new(),
        };
        log_progress(format!("naming: seed {seed}"));
        let directory = scratch.path().join(format!("seed-{seed}"));
        let output = arguments.output.join(format!("seed-{seed}"));
        let report = naming::run(server, &directory, &output, &plan)
            .await
            .with_context(|| format!("seed {seed}"))?;
        if let Some(report) = runs.record_run(report, "registrations")? {
            return Ok(report);
        }
    }
}

async fn run_chaos_series(
    server: &std::path::Path,
    scratch: &ScratchDir,
    chaos: ChaosArguments,
) -> anyhow::Result<Report> {
    let mut runs = RunSeries::new(chaos.seed, chaos.runs, chaos.again);
    loop {
        let seed = runs.seed;
        let plan = chaos::ChaosPlan {
            seed,
            duration: Duration::from_secs(chaos.seconds),
            nodes: chaos.nodes,
            faults: chaos.faults.clone(),
            network: chaos.network,
            write_timeout: None,
            environment: Vec::new(),
            limits: chaos::ChaosTimeouts::with_multiplier(chaos.patience),
        };
        log_progress(format!("chaos: seed {seed}"));
        let directory = scratch.path().join(format!("seed-{seed}"));
        let output = chaos.output.join(format!("seed-{seed}"));
        let report = chaos::run(server, &directory, &output, &plan)
            .await
            .with_context(|| format!("seed {seed}"))?;
        if let Some(report) = runs.record_run(report, "operations")? {
            return Ok(report);
        }
    }
}

#[cfg(test)]
use watchdog as _;

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn documented_commands_parse() {
        let program = Arguments::command();
        let subcommands: Vec<&str> = program.get_subcommands().map(clap::Command::get_name).collect();
        for arguments in harness::doc_commands::documented_commands("jepsen", &subcommands) {
            let parsed =
                Arguments::try_parse_from(std::iter::once("jepsen".to_owned()).chain(arguments.clone()));
            assert!(parsed.is_ok(), "{arguments:?}: {}", parsed.unwrap_err());
        }
    }
}
