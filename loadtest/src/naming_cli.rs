//! The naming subcommands. They test running servers, given by address, or start the servers in a comparison file and
//! measure them alternately.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use harness::child_process::ScratchDir;
use harness::load::VerificationLevel;
use loadtest::app_simulation::{self, SimulationPlan};
use loadtest::compare::Comparison;
use loadtest::compared_servers::RunningServer;
use loadtest::fanout::FanoutPlan;
use loadtest::naming::bulk_registration::{BulkRegistrationPlan, RegistrationProtocol};
use loadtest::naming::propagation::PropagationPlan;
use loadtest::naming::rolling_restart::RollingRestartPlan;
use loadtest::naming::{bulk_registration, fanout, propagation, rolling_restart};

use crate::print_figures;

#[derive(Debug, Args)]
struct ServerArguments {
    /// Comparison file with the servers to start and measure alternately. The baseline server is skipped
    /// unless --peer selects it.
    #[arg(long, conflicts_with_all = ["address", "pid"], required_unless_present = "address")]
    peers: Option<PathBuf>,
    /// Measure only the servers with these names.
    #[arg(long, requires = "peers")]
    peer: Vec<String>,
    /// Number of measurements per server.
    #[arg(long, default_value_t = 1)]
    rounds: usize,
    /// HTTP address of a running node, as `host:port`; several form one cluster. The gRPC port is the HTTP port plus
    /// 1,000.
    #[arg(long)]
    address: Vec<String>,
    /// IDs of the server processes whose CPU time and memory are reported.
    #[arg(long)]
    pid: Vec<u32>,
    /// Print the results as JSON, one line per run.
    #[arg(long)]
    json: bool,
}

/// The servers to be tested: their names, addresses and processes.
struct BenchmarkTarget {
    name: String,
    addresses: Vec<String>,
    pids: Vec<u32>,
    running: Option<RunningServer>,
}

impl ServerArguments {
    /// Loads the comparison file with the servers to start. Returns `None` if addresses of running servers were given.
    fn load_comparison(&self) -> anyhow::Result<Option<Comparison>> {
        let Some(file) = &self.peers else { return Ok(None) };
        let mut comparison = Comparison::load(file)?;
        comparison.retain_servers(&self.peer)?;
        // Include a baseline server only if `--peer` selects it, because most baseline servers store no instances.
        if self.peer.is_empty() {
            comparison
                .peers
                .retain(|peer| peer.check == VerificationLevel::Content);
        }
        Ok(Some(comparison))
    }

    /// Starts all servers at the same time, for short alternating measurements.
    async fn start_all(&self, scratch: &ScratchDir) -> anyhow::Result<Vec<BenchmarkTarget>> {
        let Some(comparison) = self.load_comparison()? else {
            return Ok(vec![self.external_server()]);
        };
        let mut all = Vec::new();
        for (number, peer) in comparison.peers.iter().enumerate() {
            let directory = scratch.path().join(format!("peer{}", number + 1));
            all.push(BenchmarkTarget::from_running(
                RunningServer::start(peer, &directory).await?,
            ));
        }
        Ok(all)
    }

    fn external_server(&self) -> BenchmarkTarget {
        BenchmarkTarget {
            name: self.address.join(","),
            addresses: self.address.clone(),
            pids: self.pid.clone(),
            running: None,
        }
    }

    fn print_results(&self, figures: &(impl serde::Serialize + std::fmt::Display)) -> anyhow::Result<()> {
        print_figures(self.json, figures, figures)
    }
}

impl BenchmarkTarget {
    fn from_running(running: RunningServer) -> Self {
        Self {
            name: running.peer.name.clone(),
            addresses: running.addresses.clone(),
            pids: running.pids(),
            running: Some(running),
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct SimulationArguments {
    #[command(flatten)]
    servers: ServerArguments,
    /// Number of applications, each with its own connection; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [1_500, 15_000], value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..=1_000_000))]
    applications: Vec<usize>,
    /// Duration of the idle phase and of the change phase, in seconds.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Number of instance changes per second.
    #[arg(long, default_value_t = 50)]
    changes: u32,
    /// Seconds to observe the instance lists after a node is killed. A node is killed only in a cluster
    /// started from --peers.
    #[arg(long, default_value_t = 60)]
    after_loss: u64,
    /// Phases to skip.
    #[arg(long, value_enum, value_delimiter = ',')]
    skip: Vec<app_simulation::OptionalPhase>,
    /// Seconds to wait for correct instance lists in each phase. A timeout ends the run.
    #[arg(long, default_value_t = 300)]
    timeout: u64,
}

/// Starts a fresh server for each run, since memory is measured.
pub(crate) async fn run_simulation(arguments: SimulationArguments) -> anyhow::Result<()> {
    let mut are_well = true;
    for _ in 0..arguments.servers.rounds.max(1) {
        for applications in &arguments.applications {
            let Some(comparison) = arguments.servers.load_comparison()? else {
                are_well &=
                    run_simulation_on_server(&arguments, *applications, arguments.servers.external_server())
                        .await?;
                continue;
            };
            for peer in &comparison.peers {
                let scratch = ScratchDir::new(None, "loadtest-app-simulation")?;
                let tested = BenchmarkTarget::from_running(RunningServer::start(peer, scratch.path()).await?);
                are_well &= run_simulation_on_server(&arguments, *applications, tested).await?;
            }
        }
    }
    anyhow::ensure!(
        are_well,
        "a request was rejected, or a list was incomplete or never converged"
    );
    Ok(())
}

async fn run_simulation_on_server(
    arguments: &SimulationArguments,
    applications: usize,
    mut tested: BenchmarkTarget,
) -> anyhow::Result<bool> {
    let plan = SimulationPlan {
        tokens: Vec::new(),
        name: tested.name,
        addresses: tested.addresses,
        pids: tested.pids,
        applications,
        phase: Duration::from_secs(arguments.seconds),
        changes_per_second: arguments.changes.into(),
        after_loss: Duration::from_secs(arguments.after_loss),
        skipped: arguments.skip.clone(),
        connect_timeout: Duration::from_secs(arguments.timeout),
        change_timeout: Duration::from_secs(arguments.timeout),
    };
    let kill = tested.running.as_mut().map(|running| |node| running.kill(node));
    let figures = Box::pin(app_simulation::run(&plan, kill)).await?;
    arguments.servers.print_results(&figures)?;
    Ok(figures.is_ok())
}

#[derive(Debug, Args)]
pub(crate) struct PushArguments {
    #[command(flatten)]
    servers: ServerArguments,
    /// Number of subscribers, each with its own connection; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [100, 1000])]
    clients: Vec<usize>,
    /// Number of measured changes.
    #[arg(long, default_value_t = 10)]
    changes: u32,
}

pub(crate) async fn run_push_latency(arguments: PushArguments) -> anyhow::Result<()> {
    let scratch = ScratchDir::new(None, "loadtest-naming-fanout")?;
    let all = arguments.servers.start_all(&scratch).await?;
    let mut missing = 0;
    for _ in 0..arguments.servers.rounds.max(1) {
        for clients in &arguments.clients {
            for tested in &all {
                let plan = FanoutPlan {
                    name: tested.name.clone(),
                    addresses: tested.addresses.clone(),
                    clients: *clients,
                    publishes: arguments.changes,
                    pids: tested.pids.clone(),
                };
                let figures = fanout::run(&plan).await?;
                missing += figures.missing;
                arguments.servers.print_results(&figures)?;
            }
        }
    }
    anyhow::ensure!(missing == 0, "subscribers that were not notified: {missing}");
    Ok(())
}

#[derive(Debug, Args)]
pub(crate) struct RollingRestartArguments {
    #[command(flatten)]
    servers: ServerArguments,
    /// Number of subscribers.
    #[arg(long, default_value_t = 1000)]
    clients: usize,
    /// Number of instances to restart.
    #[arg(long, default_value_t = 1000)]
    instances: u32,
    /// Seconds over which the restarts are spread.
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
}

pub(crate) async fn run_rolling_restart(arguments: RollingRestartArguments) -> anyhow::Result<()> {
    let scratch = ScratchDir::new(None, "loadtest-rolling-restart")?;
    let all = arguments.servers.start_all(&scratch).await?;
    let mut missing = 0;
    for _ in 0..arguments.servers.rounds.max(1) {
        for tested in &all {
            let plan = RollingRestartPlan {
                name: tested.name.clone(),
                addresses: tested.addresses.clone(),
                clients: arguments.clients,
                instances: arguments.instances,
                duration: Duration::from_secs_f64(arguments.seconds),
                pids: tested.pids.clone(),
            };
            let figures = rolling_restart::run(&plan).await?;
            missing += figures.missing;
            arguments.servers.print_results(&figures)?;
        }
    }
    anyhow::ensure!(
        missing == 0,
        "subscribers that did not receive the complete list: {missing}"
    );
    Ok(())
}

#[derive(Debug, Args)]
pub(crate) struct BulkRegistrationArguments {
    #[command(flatten)]
    servers: ServerArguments,
    /// Total number of instances.
    #[arg(long, default_value_t = 100_000)]
    instances: u32,
    /// Number of services.
    #[arg(long, default_value_t = 10_000)]
    services: u32,
    /// Registration protocols; each is measured on fresh servers.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [RegistrationProtocol::Http, RegistrationProtocol::Grpc])]
    over: Vec<RegistrationProtocol>,
    /// Number of gRPC connections that own the instances.
    #[arg(long, default_value_t = 100)]
    connections: usize,
    /// Seconds to observe the servers while only heartbeats are sent.
    #[arg(long, default_value_t = 30.0)]
    rest: f64,
}

/// Starts the servers sequentially, each with an empty data directory, since memory is measured.
pub(crate) async fn run_bulk_registration(arguments: BulkRegistrationArguments) -> anyhow::Result<()> {
    let mut missing = 0;
    for _ in 0..arguments.servers.rounds.max(1) {
        for over in &arguments.over {
            let Some(comparison) = arguments.servers.load_comparison()? else {
                missing +=
                    run_bulk_registration_on_server(&arguments, *over, arguments.servers.external_server())
                        .await?;
                continue;
            };
            for peer in &comparison.peers {
                let scratch = ScratchDir::new(None, "loadtest-bulk-registration")?;
                let tested = BenchmarkTarget::from_running(RunningServer::start(peer, scratch.path()).await?);
                missing += run_bulk_registration_on_server(&arguments, *over, tested).await?;
            }
        }
    }
    anyhow::ensure!(missing == 0, "instances that were not listed: {missing}");
    Ok(())
}

async fn run_bulk_registration_on_server(
    arguments: &BulkRegistrationArguments,
    protocol: RegistrationProtocol,
    mut tested: BenchmarkTarget,
) -> anyhow::Result<u64> {
    let plan = BulkRegistrationPlan {
        name: tested.name.clone(),
        addresses: tested.addresses.clone(),
        pids: tested.pids.clone(),
        protocol,
        instances: arguments.instances,
        services: arguments.services,
        connections: arguments.connections,
        settle: Duration::from_secs(10),
        idle_period: Duration::from_secs_f64(arguments.rest),
    };
    let mut full = bulk_registration::register_and_measure(plan).await?;
    let last = tested.addresses.len() - 1;
    if let Some(running) = tested.running.as_mut().filter(|_| last > 0) {
        full.measure_restart(|| {
            running.kill_and_restart_node(last)?;
            Ok(running.pids())
        })
        .await?;
        running.check_alive()?;
    }
    let figures = full.finish();
    arguments.servers.print_results(&figures)?;
    Ok(figures.missing)
}

#[derive(Debug, Args)]
pub(crate) struct PropagationArguments {
    #[command(flatten)]
    servers: ServerArguments,
    /// Number of registrations.
    #[arg(long, default_value_t = 300)]
    registrations: u32,
}

pub(crate) async fn run_propagation(arguments: PropagationArguments) -> anyhow::Result<()> {
    let scratch = ScratchDir::new(None, "loadtest-propagation")?;
    let mut all = arguments.servers.start_all(&scratch).await?;
    // A comparison file may contain single nodes, which cannot be measured here.
    all.retain(|tested| tested.addresses.len() > 1);
    anyhow::ensure!(!all.is_empty(), "none of the servers is a cluster");
    let mut missing = 0;
    for _ in 0..arguments.servers.rounds.max(1) {
        for tested in &all {
            let figures = propagation::run(&PropagationPlan {
                name: tested.name.clone(),
                addresses: tested.addresses.clone(),
                registrations: arguments.registrations,
            })
            .await?;
            missing += figures.missing.0 + figures.missing.1;
            arguments.servers.print_results(&figures)?;
        }
    }
    anyhow::ensure!(missing == 0, "registrations that a node did not see: {missing}");
    Ok(())
}
