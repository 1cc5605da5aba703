//! The subcommands for clusters that sync with another registry.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use loadtest::follow::migration::{self, MigrationPlan};
use loadtest::follow::{self, RegistrySyncPlan, ServerBinary};

use crate::print_figures;

#[derive(Debug, Args)]
pub(crate) struct SyncArguments {
    /// Path to the rnacos binary.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Path to the r-nacos binary to sync with. By default, a second rnacos is used.
    #[arg(long, value_name = "BINARY")]
    r_nacos: Option<PathBuf>,
    /// Number of configs.
    #[arg(long, default_value_t = 1_000)]
    configs: u32,
    /// Number of services. Half of them are registered in each of the two registries.
    #[arg(long, default_value_t = 200)]
    services: u32,
    /// Number of instances of each service.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=100))]
    instances: u32,
    /// Content size of each config, in bytes.
    #[arg(long, default_value_t = 1_024)]
    size: usize,
    /// Number of config and instance changes of each type whose sync delay is measured.
    #[arg(long, default_value_t = 10)]
    changes: usize,
    /// Duration of the idle period in which CPU time is measured, in seconds.
    #[arg(long, default_value_t = 40.0)]
    rest: f64,
    /// Print the results as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct MigrationArguments {
    /// Path to the rnacos binary.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Path to the r-nacos binary.
    #[arg(long, value_name = "BINARY")]
    r_nacos: PathBuf,
    /// Number of services. Each has two instances.
    #[arg(long, default_value_t = 200)]
    services: u32,
    /// Total duration of the migration, in seconds.
    #[arg(long, default_value_t = 180.0)]
    seconds: f64,
    /// Disable sync and migration, to measure which instances r-nacos alone loses on restart.
    #[arg(long)]
    alone: bool,
    /// Print the results as JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(arguments: SyncArguments) -> anyhow::Result<()> {
    let remote = ServerBinary {
        is_r_nacos: arguments.r_nacos.is_some(),
        path: arguments.r_nacos.unwrap_or_else(|| arguments.server.clone()),
    };
    let figures = follow::run(&RegistrySyncPlan {
        server: arguments.server,
        remote,
        configs: arguments.configs,
        services: arguments.services,
        instances: arguments.instances,
        size: arguments.size,
        changes: arguments.changes,
        idle_period: Duration::from_secs_f64(arguments.rest),
    })
    .await?;
    print_figures(arguments.json, &figures, &figures)?;
    let is_within = figures.meets_time_limits(Duration::from_secs(600), Duration::from_secs(2));
    anyhow::ensure!(
        is_within,
        "the initial sync took more than 10 minutes, a change took more than 2 s, or instances are missing"
    );
    Ok(())
}

pub(crate) async fn run_migration(arguments: MigrationArguments) -> anyhow::Result<()> {
    let found = migration::run(&MigrationPlan {
        server: arguments.server,
        r_nacos: arguments.r_nacos,
        services: arguments.services,
        moves: Duration::from_secs_f64(arguments.seconds),
        is_alone: arguments.alone,
    })
    .await?;
    print_figures(arguments.json, &found, &found)?;
    let is_whole = arguments.alone || found.has_no_incomplete_lists();
    anyhow::ensure!(
        is_whole,
        "a subscriber missed a live instance, or r-nacos was incomplete for over 30 s"
    );
    Ok(())
}
