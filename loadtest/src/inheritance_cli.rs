//! The `inheritance` command.

use clap::Args;
use loadtest::inheritance::{COST_RATIO_MAX, InheritancePlan, measure_inheritance};

use crate::{TargetArguments, print_figures};

#[derive(Debug, Args)]
pub(crate) struct InheritanceArguments {
    #[command(flatten)]
    target: TargetArguments,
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
    let served = arguments.target.start_or_connect().await?;
    let (&[pid], [address]) = (&served.pids[..], &served.addresses[..]) else {
        anyhow::bail!("specify one --address and one --pid");
    };
    let plan = InheritancePlan {
        address: address.clone(),
        pid,
        listeners: arguments.listeners,
        children: arguments.children,
        publishes: arguments.publishes,
        reads: arguments.reads,
        rounds: arguments.rounds,
    };

    let costs = measure_inheritance(&plan).await?;
    for cost in &costs {
        print_figures(arguments.target.json, cost, cost)?;
    }
    anyhow::ensure!(
        costs.iter().all(|cost| cost.ratio() <= COST_RATIO_MAX),
        "VIOLATED: an operation costs more than {COST_RATIO_MAX} times as much in a child as in a plain namespace"
    );
    Ok(())
}
