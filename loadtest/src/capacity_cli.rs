//! The `capacity` subcommand.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use harness::child_process::ScratchDir;
use loadtest::capacity::{self, CapacityCase, CapacityPlan};

use crate::{print_figures, single_node};

#[derive(Debug, Args)]
pub(super) struct CapacityArguments {
    /// Path to the server binary. Each run starts it with an empty data directory.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// `RNACOS_MEMORY` of the server. The `overflow` case uses about this much memory, so it runs only with this
    /// option.
    #[arg(long)]
    memory: Option<String>,
    /// Capacity test cases to run.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "listeners,subscriptions,instances,wide,config"
    )]
    case: Vec<CapacityCase>,
    /// Scale factors, where 1 is the test case's full size; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [0.1, 0.333, 1.0])]
    scale: Vec<f64>,
    /// Override the number of listeners or subscriptions per client, or instances per service.
    #[arg(long)]
    each: Option<usize>,
    /// Let each client watch different configs or services.
    #[arg(long)]
    own_names: bool,
    /// Metadata size per instance, in bytes.
    #[arg(long, default_value_t = 0)]
    metadata: usize,
    /// Disable gzip in the clients.
    #[arg(long)]
    plain: bool,
    /// Print the results as JSON, one line per run.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(arguments: CapacityArguments) -> anyhow::Result<()> {
    let overflows = arguments.case.contains(&CapacityCase::Overflow);
    anyhow::ensure!(
        !overflows || arguments.memory.is_some(),
        "the case `overflow` needs --memory"
    );
    let is_part = |scale: &f64| *scale > 0.0 && *scale <= 1.0;
    anyhow::ensure!(
        arguments.scale.iter().all(is_part),
        "--scale must be greater than 0 and at most 1"
    );
    for case in &arguments.case {
        let scales = if *case == CapacityCase::Overflow {
            &[1.0]
        } else {
            &*arguments.scale
        };
        for scale in scales {
            run_case(&arguments, *case, *scale).await?;
        }
    }
    Ok(())
}

async fn run_case(arguments: &CapacityArguments, case: CapacityCase, scale: f64) -> anyhow::Result<()> {
    let scratch = ScratchDir::new(None, "loadtest-capacity")?;
    let mut node = single_node(&arguments.server, &scratch)?;
    if let Some(memory) = &arguments.memory {
        node.set("RNACOS_MEMORY", memory);
    }
    let server = node.start_serving().await?;
    let plan = CapacityPlan {
        address: node.address(),
        pids: vec![server.pid()],
        scale,
        items_per_owner: arguments.each,
        own_names: arguments.own_names,
        metadata_bytes: arguments.metadata,
        offers_gzip: !arguments.plain,
    };
    let figures = Box::pin(capacity::run(case, &plan)).await;
    let figures = figures.with_context(|| format!("{case:?} failed; server output:\n{}", server.output()))?;
    print_figures(arguments.json, &figures, &figures)
}
