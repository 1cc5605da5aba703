//! The `cluster` subcommand.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use harness::child_process::ScratchDir;
use harness::load::Workload;
use loadtest::cluster::{ClusterComparison, ClusterPlan, compare};

use crate::print_line;

#[derive(Debug, Args)]
pub(super) struct ClusterArguments {
    /// Path to the server binary.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Second server binary to compare with, measured alternately.
    #[arg(long)]
    beside: Option<PathBuf>,
    /// Number of nodes in the cluster.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// CPU quota of each node in cores, for example 0.4, to simulate machines of equal size. Requires cgroups.
    #[arg(long)]
    share: Option<f64>,
    /// Number of clients, distributed evenly over the nodes; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [32])]
    clients: Vec<usize>,
    /// One-way network delay between nodes, in milliseconds; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [0.0])]
    delay: Vec<f64>,
    /// Workload: write, grpc-write, register or grpc-register.
    #[arg(long, value_enum, default_value_t = Workload::Write)]
    work: Workload,
    /// Number of measurements per setup.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Duration of each measurement, in seconds.
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// Show CPU usage by thread and message.
    #[arg(long)]
    profile: bool,
    /// Print every measurement as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(arguments: ClusterArguments) -> anyhow::Result<()> {
    let mut errors = 0;
    let servers: Vec<PathBuf> = [Some(arguments.server), arguments.beside]
        .into_iter()
        .flatten()
        .collect();
    for delay in &arguments.delay {
        let scratch = ScratchDir::new(None, "loadtest-cluster")?;
        let plan = ClusterPlan {
            servers: servers.clone(),
            nodes: arguments.nodes.max(1),
            cpu_quota: arguments.share,
            rounds: arguments.rounds.max(1),
            duration: Duration::from_secs_f64(arguments.seconds),
            delay: Duration::from_secs_f64(delay / 1e3),
            clients: arguments.clients.clone(),
            workload: arguments.work,
        };
        let results = compare(&plan, scratch.path()).await?;
        errors += results.iter().map(ClusterComparison::error_count).sum::<u64>();
        for same_clients in results.chunks(servers.len()) {
            for compared in same_clients {
                if arguments.json {
                    print_line(&serde_json::to_string(compared)?)?;
                    continue;
                }
                print_line(&format!("{}: {compared}", compared.server.display()))?;
                if arguments.profile {
                    print_line(&compared.format_cost_table())?;
                }
            }
            if let [server, other] = same_clients
                && !arguments.json
            {
                let (one, cluster) = server.throughput_ratios(other);
                print_line(&format!(
                    "      compared with {}: write throughput is {one:.2} times on one node, {cluster:.2} times on \
                     the cluster",
                    other.server.display()
                ))?;
            }
        }
    }
    anyhow::ensure!(
        errors == 0,
        "requests that failed or returned an incorrect response: {errors}"
    );
    Ok(())
}
