//! The `inheritance` command.

use std::path::PathBuf;

use clap::Args;
use harness::child_process::ScratchDir;
use loadtest::inheritance::{COST_RATIO_MAX, InheritancePlan, measure_inheritance};

use crate::{print_figures, single_node};

const PASSWORD: &str = "password-of-the-load-test";

#[derive(Debug, Args)]
pub(crate) struct InheritanceArguments {
    /// Server binary to start as a single node.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Print the results as JSON, one line per operation.
    #[arg(long)]
    json: bool,
    /// Number of listening clients, each with its own connection.
    #[arg(long, default_value_t = 10_000)]
    listeners: usize,
    /// Number of child namespaces over which the listeners are distributed.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..))]
    children: u32,
    /// Number of publishes in each round.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    publishes: u32,
    /// Number of reads of each kind in each round.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    reads: u32,
    /// Number of rounds, of which the median is reported.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

pub(crate) async fn run(arguments: InheritanceArguments) -> anyhow::Result<()> {
    let scratch = ScratchDir::new(None, "loadtest")?;
    let mut node = single_node(&arguments.server, &scratch)?;
    node.set("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD);
    node.set("RNACOS_ENABLE_OPEN_API_AUTH", "false");
    let server = node.start_serving().await?;
    let plan = InheritancePlan {
        address: node.address().to_string(),
        pid: server.pid(),
        admin_password: PASSWORD.to_owned(),
        listeners: arguments.listeners,
        children: arguments.children,
        publishes: arguments.publishes,
        reads: arguments.reads,
        rounds: arguments.rounds,
    };

    let costs = measure_inheritance(&plan).await?;
    for cost in &costs {
        print_figures(arguments.json, cost, cost)?;
    }
    anyhow::ensure!(
        costs.iter().all(|cost| cost.ratio() <= COST_RATIO_MAX),
        "VIOLATED: an operation costs more than {COST_RATIO_MAX} times as much in a child as in a plain namespace"
    );
    Ok(())
}
