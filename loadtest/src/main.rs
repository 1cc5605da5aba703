//! The `loadtest` CLI: HTTP and gRPC load tests, listener, subscriber and idle connection tests, the baseline server,
//! and server comparisons.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::{Args, Parser, Subcommand};
use harness::child_process::{Child, ScratchDir};
use harness::load::{FSYNC_COUNT_METRIC, LoadPlan, VerificationLevel, Workload, run};
use harness::node::NodeSpec;

use loadtest::ai_versions::{AiVersionsPlan, COST_RATIO_MAX, measure_ai_versions};
use loadtest::baseline_server;
use loadtest::compare::Comparison;
use loadtest::fanout::{FanoutPlan, config as fanout};
use loadtest::features::FeatureOptions;
use loadtest::footprint::{self, Footprint};
use loadtest::idle_connections::{IdlePlan, hold_idle_connections};
use loadtest::mcp_polling::{McpPollingPlan, measure_mcp_polling};

mod authentication_cli;
mod capacity_cli;
mod cluster_cli;
mod dns_cli;
mod follow_cli;
mod growth_cli;
mod inheritance_cli;
mod instructions_cli;
mod naming_cli;
mod service_list_cli;

/// Load generator for Nacos-compatible servers. It verifies every response.
#[derive(Debug, Parser)]
#[command(version, about)]
struct Arguments {
    /// Number of worker threads of the generator (or of the baseline server).
    #[arg(long, global = true, default_value_t = 2)]
    workers: usize,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Publish and read configs, and register, heartbeat and query instances, over HTTP and gRPC.
    Run(RunArguments),
    /// Simulate many applications through startup, idle time, instance changes and a node failure, and verify their
    /// instance lists.
    AppSimulation(naming_cli::SimulationArguments),
    /// Measure the memory and traffic of one node at maximum scale, and its behaviour beyond its limits.
    Capacity(capacity_cli::CapacityArguments),
    /// Publish a config that many gRPC clients listen to, and measure the time until each is notified.
    Fanout(FanoutArguments),
    /// Change an instance of a service that many gRPC clients subscribe to, and measure the time until each is
    /// notified.
    NamingFanout(naming_cli::PushArguments),
    /// Perform a rolling restart of a service's instances, and count the pushes to its subscribers.
    RollingRestart(naming_cli::RollingRestartArguments),
    /// Register many instances, keep them alive, and measure resource usage; restart one node of a cluster.
    BulkRegistration(naming_cli::BulkRegistrationArguments),
    /// Register on each node of a cluster in turn, and measure the replication delay.
    Propagation(naming_cli::PropagationArguments),
    /// Hold idle gRPC connections with heartbeats and churn, and report the server's memory usage.
    IdleConnections(IdleArguments),
    /// Measure CPU usage and latency while thousands of clients poll for MCP servers, as SDKs do.
    McpPolling(McpPollingArguments),
    /// Check that the cost of a query of the AI registry does not grow with the number of versions.
    AiVersions(AiVersionsArguments),
    /// Check that notifications and reads in a child namespace cost little more than in a plain one.
    Inheritance(inheritance_cli::InheritanceArguments),
    /// Measure each list, search, bulk operation and command at a usual size and at ten times that size.
    Features(FeatureOptions),
    /// Publish many configs once, and measure the memory and disk usage of the node.
    Footprint(FootprintArguments),
    /// Fill a node with a million configs, and check that the cost per write, page and config stays constant.
    Growth(growth_cli::GrowthArguments),
    /// Count the instructions per operation with valgrind, and compare servers.
    Instructions(instructions_cli::InstructionsArguments),
    /// Sync with another registry, and measure the initial sync, propagation delays and resource usage.
    Follow(follow_cli::SyncArguments),
    /// Migrate applications from r-nacos to three nodes, with failures, and check the lists that subscribers receive.
    FollowMigration(follow_cli::MigrationArguments),
    /// Measure the cost of token validation, and the effect of password guessing on read latency.
    Authentication(authentication_cli::LoginsArguments),
    /// Log in many applications simultaneously with one account, and measure the effect on other clients.
    LoginStorm(authentication_cli::LoginStormArguments),
    /// Compare the cost of a write in a three-node cluster and on a single node, by node, thread and message.
    Cluster(cluster_cli::ClusterArguments),
    /// Compare the cost of a DNS query with a UDP echo, with few and with many services.
    Dns(dns_cli::DnsArguments),
    /// List all services over gRPC, and measure the latency of heartbeats meanwhile.
    ServiceList(service_list_cli::ServiceListArguments),
    /// Run a UDP echo server, for `dns`.
    #[command(hide = true)]
    DnsEcho(dns_cli::EchoArguments),
    /// Run a minimal baseline server with precomputed responses and group commit, as a lower bound for costs.
    BaselineServer(BaselineServerArguments),
    /// Start the servers described in a JSON file, measure them alternately, and print ratios.
    Compare(CompareArguments),
    /// Measure rnacos, r-nacos and Nacos, and rewrite the tables of the benchmarks page and the READMEs.
    Report(Box<loadtest::report::ReportOptions>),
}

#[derive(Debug, Args)]
struct TargetArguments {
    /// HTTP address of a node, as `host:port`; several are used round-robin. If omitted, --server is started. The gRPC
    /// port is the HTTP port plus 1,000.
    #[arg(long)]
    address: Vec<String>,
    /// Server binary to start as a single node, with an empty data directory and default settings.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// IDs of the server processes whose CPU time, memory and written bytes are reported.
    #[arg(long)]
    pid: Vec<u32>,
    /// Print the results as JSON, one line per run.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct FanoutArguments {
    #[command(flatten)]
    target: TargetArguments,
    /// Number of listening clients, each with its own connection; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [100, 1000])]
    clients: Vec<usize>,
    /// Number of measured publishes.
    #[arg(long, default_value_t = 20)]
    publishes: u32,
}

#[derive(Debug, Args)]
struct IdleArguments {
    #[command(flatten)]
    target: TargetArguments,
    /// Number of connections.
    #[arg(long, default_value_t = 1000)]
    clients: usize,
    /// Seconds to hold the connections after all are open.
    #[arg(long, default_value_t = 60.0)]
    seconds: f64,
    /// Seconds between two heartbeats of a connection.
    #[arg(long, default_value_t = 5.0)]
    beat: f64,
    /// Number of connections closed and reopened per second.
    #[arg(long, default_value_t = 0.0)]
    churn: f64,
    /// Seconds between two reports.
    #[arg(long, default_value_t = 5.0)]
    report: f64,
    /// Seed for choosing the connections to close.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Debug, Args)]
struct AiVersionsArguments {
    #[command(flatten)]
    target: TargetArguments,
    /// Number of queries in each round of a measurement.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    queries: u32,
}

#[derive(Debug, Args)]
struct McpPollingArguments {
    #[command(flatten)]
    target: TargetArguments,
    /// Number of MCP servers.
    #[arg(long, default_value_t = 10_000, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..))]
    servers: usize,
    /// Number of tools per server.
    #[arg(long, default_value_t = 10)]
    tools: usize,
    /// Number of clients, each with its own connection.
    #[arg(long, default_value_t = 10_000)]
    clients: usize,
    /// Seconds between two queries of a client.
    #[arg(long, default_value_t = 10.0)]
    interval: f64,
    /// Duration of the measurement, in seconds.
    #[arg(long, default_value_t = 60.0)]
    seconds: f64,
}

#[derive(Debug, Args)]
struct RunArguments {
    #[command(flatten)]
    target: TargetArguments,
    /// Workloads to run.
    #[arg(long, value_enum, default_values_t = [Workload::Write, Workload::Read])]
    work: Vec<Workload>,
    /// Number of connections, each with one request in flight.
    #[arg(long, default_value_t = 32)]
    connections: usize,
    /// Duration of the measurement, in seconds.
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    /// Duration of the warm-up, in seconds.
    #[arg(long, default_value_t = 2.0)]
    warm_up: f64,
    /// Content size in bytes.
    #[arg(long, default_value_t = 1024)]
    size: usize,
    /// Number of different configs.
    #[arg(long, default_value_t = 1000)]
    keys: u32,
    /// Run an open loop with this many requests per second [default: closed loop].
    #[arg(long)]
    rate: Option<f64>,
    /// How thoroughly responses are verified.
    #[arg(long, value_enum, default_value_t = VerificationLevel::Content)]
    check: VerificationLevel,
    /// Seed for contents and keys.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Name of the fsync counter in the servers' /metrics.
    #[arg(long, default_value = FSYNC_COUNT_METRIC)]
    sync_metric: String,
    /// Access token for a node that requires logins; several are used round-robin.
    #[arg(long)]
    token: Vec<String>,
}

#[derive(Debug, Args)]
struct FootprintArguments {
    /// Address of a running node, as `host:port`. Requires --pid and --dir. If omitted, --server is started.
    #[arg(long, requires_all = ["pid", "dir"])]
    address: Option<String>,
    /// Process ID of the running node.
    #[arg(long)]
    pid: Option<u32>,
    /// Data directory of the running node.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Server binary to start and later restart as a single node, with an empty data directory and default settings.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Number of configs.
    #[arg(long, default_value_t = 100_000)]
    configs: u32,
    /// Content size in bytes.
    #[arg(long, default_value_t = 1024)]
    size: usize,
    /// Seconds to wait after the last write before measuring memory and disk usage.
    #[arg(long, default_value_t = 60.0)]
    settle: f64,
    /// Seed for contents and keys.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Print the results as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct BaselineServerArguments {
    /// Port on 127.0.0.1.
    #[arg(long)]
    port: u16,
    /// Directory for the baseline server's write log.
    #[arg(long)]
    dir: PathBuf,
    /// Size of the content that every GET returns, in bytes.
    #[arg(long, default_value_t = 1024)]
    size: usize,
    /// Acknowledge writes without calling fdatasync.
    #[arg(long)]
    no_sync: bool,
    /// Store instances that are registered over gRPC, and push instance lists to subscribers.
    #[arg(long)]
    pushes: bool,
}

#[derive(Debug, Args)]
struct CompareArguments {
    /// JSON file that describes the comparison.
    file: PathBuf,
    /// Run only these workloads, instead of those in the file.
    #[arg(long, value_enum)]
    work: Vec<Workload>,
    /// Measure only the servers with these names.
    #[arg(long)]
    peer: Vec<String>,
    /// Override the number of rounds in the file.
    #[arg(long)]
    rounds: Option<usize>,
    /// Directory for the servers' data [default: the system's temporary directory].
    #[arg(long)]
    scratch: Option<PathBuf>,
    /// Print the full report as JSON instead of a table.
    #[arg(long)]
    json: bool,
}

fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(arguments.workers.max(1))
        .enable_all()
        .build()?;
    runtime.block_on(async {
        match arguments.command {
            Command::Run(config) => Box::pin(run_load(config)).await,
            Command::AppSimulation(simulation) => Box::pin(naming_cli::run_simulation(simulation)).await,
            Command::Capacity(capacity) => Box::pin(capacity_cli::run(capacity)).await,
            Command::NamingFanout(fanout) => Box::pin(naming_cli::run_push_latency(fanout)).await,
            Command::RollingRestart(restart) => Box::pin(naming_cli::run_rolling_restart(restart)).await,
            Command::BulkRegistration(registration) => {
                Box::pin(naming_cli::run_bulk_registration(registration)).await
            }
            Command::Propagation(propagation) => Box::pin(naming_cli::run_propagation(propagation)).await,
            Command::Fanout(fanout) => Box::pin(run_fanout(fanout)).await,
            Command::IdleConnections(idle) => Box::pin(run_idle_connections(idle)).await,
            Command::McpPolling(polling) => Box::pin(run_mcp_polling(polling)).await,
            Command::AiVersions(arguments) => Box::pin(run_ai_versions(arguments)).await,
            Command::Inheritance(arguments) => Box::pin(inheritance_cli::run(arguments)).await,
            Command::Features(options) => Box::pin(run_features(&options)).await,
            Command::Footprint(arguments) => Box::pin(run_footprint(arguments)).await,
            Command::Growth(growth) => Box::pin(growth_cli::run_growth(growth)).await,
            Command::Follow(follow) => Box::pin(follow_cli::run(follow)).await,
            Command::FollowMigration(migration) => Box::pin(follow_cli::run_migration(migration)).await,
            Command::Instructions(count) => Box::pin(instructions_cli::run(count)).await,
            Command::Authentication(authentication) => {
                Box::pin(authentication_cli::run(authentication)).await
            }
            Command::LoginStorm(storm) => Box::pin(authentication_cli::run_login_storm(storm)).await,
            Command::Cluster(cluster) => Box::pin(cluster_cli::run(cluster)).await,
            Command::ServiceList(list) => Box::pin(service_list_cli::run(list)).await,
            Command::Dns(dns) => Box::pin(dns_cli::run(dns)).await,
            Command::DnsEcho(echo) => loadtest::dns::run_echo_server(echo.port).await,
            Command::BaselineServer(baseline) => {
                let plan = baseline_server::BaselineServerOptions {
                    content_bytes: baseline.size,
                    syncs: !baseline.no_sync,
                    pushes: baseline.pushes,
                };
                baseline_server::serve(baseline.port, &baseline.dir, plan).await
            }
            Command::Report(options) => Box::pin(loadtest::report::run(&options)).await,
            Command::Compare(compare) => Box::pin(run_compare(compare)).await,
        }
    })
}

/// The nodes under test. A server that was started for this run is stopped on drop.
struct TargetNodes {
    addresses: Vec<String>,
    pids: Vec<u32>,
    _server: Option<Child>,
    _scratch: ScratchDir,
}

impl TargetArguments {
    async fn start_or_connect(&self) -> anyhow::Result<TargetNodes> {
        let scratch = ScratchDir::new(None, "loadtest")?;
        let mut served = TargetNodes {
            addresses: self.address.clone(),
            pids: self.pid.clone(),
            _server: None,
            _scratch: scratch,
        };
        if !served.addresses.is_empty() {
            return Ok(served);
        }
        let node = single_node(&self.server, &served._scratch)?;
        let child = node.start_serving().await?;
        served.addresses.push(node.address().to_string());
        served.pids.push(child.pid());
        served._server = Some(child);
        Ok(served)
    }
}

async fn run_fanout(arguments: FanoutArguments) -> anyhow::Result<()> {
    let served = arguments.target.start_or_connect().await?;
    let mut missing = 0;
    for clients in &arguments.clients {
        let figures = fanout::run(&FanoutPlan {
            name: served.addresses.join(","),
            addresses: served.addresses.clone(),
            clients: *clients,
            publishes: arguments.publishes,
            pids: served.pids.clone(),
        })
        .await?;
        missing += figures.missing;
        print_figures(arguments.target.json, &figures, &figures)?;
    }
    anyhow::ensure!(missing == 0, "clients that were not notified: {missing}");
    Ok(())
}

async fn run_idle_connections(arguments: IdleArguments) -> anyhow::Result<()> {
    let served = arguments.target.start_or_connect().await?;
    let plan = IdlePlan {
        name: served.addresses.join(","),
        addresses: served.addresses.clone(),
        clients: arguments.clients,
        duration: Duration::from_secs_f64(arguments.seconds),
        beat: Duration::from_secs_f64(arguments.beat.max(0.001)),
        churn_per_second: arguments.churn,
        report: Duration::from_secs_f64(arguments.report.max(0.1)),
        pids: served.pids.clone(),
        seed: arguments.seed,
    };
    let json = arguments.target.json;
    let last = hold_idle_connections(&plan, |figures| {
        let line = if json {
            serde_json::to_string(figures).unwrap_or_default()
        } else {
            figures.summary_line()
        };
        drop(print_line(&line));
    })
    .await?;
    anyhow::ensure!(
        last.errors == 0,
        "{} heartbeats or connections failed",
        last.errors
    );
    Ok(())
}

async fn run_ai_versions(arguments: AiVersionsArguments) -> anyhow::Result<()> {
    let served = arguments.target.start_or_connect().await?;
    let &[pid] = &served.pids[..] else {
        anyhow::bail!("specify one --pid");
    };
    let plan = AiVersionsPlan {
        addresses: served.addresses.clone(),
        versions: [50, 500],
        queries: arguments.queries,
        pid,
    };
    let costs = measure_ai_versions(&plan).await?;
    for cost in &costs {
        print_figures(arguments.target.json, cost, cost.summary_line())?;
    }
    anyhow::ensure!(
        costs.iter().all(|cost| cost.ratio() <= COST_RATIO_MAX),
        "VIOLATED: a query costs more than {COST_RATIO_MAX} times as much with 500 versions as with 50"
    );
    Ok(())
}

async fn run_features(options: &FeatureOptions) -> anyhow::Result<()> {
    let report = loadtest::features::run(options).await?;
    print_line(&report.table)?;
    anyhow::ensure!(
        report.marked == 0,
        "operations that grow faster than their input and output: {}",
        report.marked
    );
    Ok(())
}

async fn run_mcp_polling(arguments: McpPollingArguments) -> anyhow::Result<()> {
    let served = arguments.target.start_or_connect().await?;
    let plan = McpPollingPlan {
        addresses: served.addresses.clone(),
        servers: arguments.servers,
        tools: arguments.tools,
        clients: arguments.clients,
        interval: Duration::from_secs_f64(arguments.interval.max(0.001)),
        duration: Duration::from_secs_f64(arguments.seconds.max(0.1)),
        pids: served.pids.clone(),
    };
    let figures = measure_mcp_polling(&plan).await?;
    print_figures(arguments.target.json, &figures, figures.summary_line())?;
    anyhow::ensure!(
        figures.errors == 0,
        "queries that failed or returned an incorrect response: {}",
        figures.errors
    );
    Ok(())
}

async fn run_load(arguments: RunArguments) -> anyhow::Result<()> {
    let served = arguments.target.start_or_connect().await?;
    let mut wrong = 0;
    for work in &arguments.work {
        let plan = LoadPlan {
            name: served.addresses.join(","),
            addresses: served.addresses.clone(),
            workload: *work,
            connections: arguments.connections,
            duration: Duration::from_secs_f64(arguments.seconds),
            warm_up: Duration::from_secs_f64(arguments.warm_up),
            size: arguments.size,
            keys: arguments.keys,
            rate: arguments.rate,
            check: arguments.check,
            seed: arguments.seed,
            pids: served.pids.clone(),
            sync_metric: arguments.sync_metric.clone(),
            tokens: arguments.token.clone(),
        };
        let figures = run(plan).await?;
        wrong += figures.errors.total();
        print_figures(arguments.target.json, &figures, figures.summary_line())?;
    }
    anyhow::ensure!(
        wrong == 0,
        "requests that failed or returned an incorrect response: {wrong}"
    );
    Ok(())
}

/// Delay between server startup and the memory sample.
const MEMORY_SAMPLE_DELAY: Duration = Duration::from_secs(5);

/// Maximum time from SIGTERM until a server exits.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

async fn run_footprint(arguments: FootprintArguments) -> anyhow::Result<()> {
    let settle = Duration::from_secs_f64(arguments.settle);
    let found = match (&arguments.address, arguments.pid, &arguments.dir) {
        (Some(address), Some(pid), Some(dir)) => {
            let plan = footprint_plan(&arguments, address, pid);
            footprint::publish_configs_and_measure(&plan, dir, settle).await?
        }
        _ => footprint_of_spawned_server(&arguments, settle).await?,
    };
    print_figures(arguments.json, &found, found.format_report())?;
    let wrong = found.unreadable_config_count();
    anyhow::ensure!(wrong == 0, "configs that could not be read back: {wrong}");
    Ok(())
}

/// Starts the server, fills it, and restarts it with the same data directory.
async fn footprint_of_spawned_server(
    arguments: &FootprintArguments,
    settle: Duration,
) -> anyhow::Result<Footprint> {
    let scratch = ScratchDir::new(None, "loadtest-footprint")?;
    let node = single_node(&arguments.server, &scratch)?;
    let (address, dir) = (node.address().to_string(), node.data.clone());
    let started = Instant::now();
    let mut child = node.start_serving().await?;
    let seconds = started.elapsed().as_secs_f64();
    tokio::time::sleep(MEMORY_SAMPLE_DELAY).await;
    let plan = footprint_plan(arguments, &address, child.pid());
    let empty = footprint::measure_start(&plan, &dir, seconds, false).await?;
    let mut found = footprint::publish_configs_and_measure(&plan, &dir, settle).await?;
    found.empty = Some(empty);
    let ended = child.terminate(SHUTDOWN_TIMEOUT)?;
    anyhow::ensure!(ended.is_some(), "the server did not exit after SIGTERM");
    let started = Instant::now();
    let child = node.start_serving().await?;
    let seconds = started.elapsed().as_secs_f64();
    tokio::time::sleep(MEMORY_SAMPLE_DELAY).await;
    let plan = footprint_plan(arguments, &address, child.pid());
    found.again = Some(footprint::measure_start(&plan, &dir, seconds, true).await?);
    Ok(found)
}

fn footprint_plan(arguments: &FootprintArguments, address: &str, pid: u32) -> LoadPlan {
    LoadPlan {
        seed: arguments.seed,
        ..LoadPlan::for_stored_configs(address, pid, arguments.size, arguments.configs)
    }
}

/// Describes a single node that logs only warnings, so that logging does not distort a measurement.
fn single_node(server: &Path, scratch: &ScratchDir) -> anyhow::Result<NodeSpec> {
    let path = std::fs::canonicalize(server).with_context(|| {
        format!(
            "{} (build the server, or specify --server or --address)",
            server.display()
        )
    })?;
    let mut node = NodeSpec::on_free_ports(&path, 1, scratch.path().to_owned())?;
    node.set("RUST_LOG", "warn");
    Ok(node)
}

async fn run_compare(arguments: CompareArguments) -> anyhow::Result<()> {
    let mut comparison = Comparison::load(&arguments.file)?;
    comparison.retain_servers(&arguments.peer)?;
    if !arguments.work.is_empty() {
        comparison.work = arguments.work;
    }
    comparison.rounds = arguments.rounds.unwrap_or(comparison.rounds).max(1);
    let scratch = ScratchDir::new(arguments.scratch.as_deref(), "loadtest-compare")?;
    let report = comparison
        .run(&scratch, |line| drop(writeln!(std::io::stderr(), "{line}")))
        .await?;
    print_line(&if arguments.json {
        serde_json::to_string_pretty(&report)?
    } else {
        report.markdown_table()
    })?;
    let wrong: u64 = report.rows.iter().map(|row| row.errors).sum();
    anyhow::ensure!(
        wrong == 0,
        "requests that failed or returned an incorrect response: {wrong}"
    );
    Ok(())
}

/// Prints the figures as JSON, or else their text.
fn print_figures(json: bool, figures: &impl serde::Serialize, text: impl ToString) -> anyhow::Result<()> {
    let line = if json {
        serde_json::to_string(figures)?
    } else {
        text.to_string()
    };
    Ok(print_line(&line)?)
}

fn print_line(line: &str) -> std::io::Result<()> {
    writeln!(std::io::stdout(), "{line}")
}

#[cfg(test)]
use watchdog as _;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documented_commands_parse() {
        let in_table = ["fanout", "app-simulation", "capacity"];
        for arguments in harness::doc_commands::documented_commands("loadtest", &in_table) {
            let parsed =
                Arguments::try_parse_from(std::iter::once("loadtest".to_owned()).chain(arguments.clone()));
            assert!(parsed.is_ok(), "{arguments:?}: {}", parsed.unwrap_err());
        }
    }
}
