//! The command line of `loadtest report`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::RangedU64ValueParser;

use super::results::{Section, Server};

/// Options of a report. The command runs in the root of the repository.
#[derive(Debug, clap::Args)]
pub struct ReportOptions {
    /// The rnacos binary.
    #[arg(long, default_value = "target/release/rnacos")]
    pub(super) server: PathBuf,
    /// Another rnacos binary to compare with. Its results are printed and saved, but never written to the pages.
    #[arg(long)]
    pub(super) baseline: Option<PathBuf>,
    /// The r-nacos binary.
    #[arg(long, default_value = "r-nacos/bin/rnacos")]
    pub(super) r_nacos: PathBuf,
    /// Directory of an unpacked Nacos 2.
    #[arg(long, default_value = "nacos")]
    pub(super) nacos: PathBuf,
    /// Servers to skip.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(super) without: Vec<Server>,
    /// Sections to measure [default: all]. The saved results of other sections are kept.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(super) sections: Vec<Section>,
    /// JSON file with the results of every round. It is updated after each section.
    #[arg(long, default_value = "target/benchmarks.json")]
    pub(super) results: PathBuf,
    /// Render the saved results without measuring.
    #[arg(long, conflicts_with = "sections")]
    pub(super) render: bool,
    /// Do not update the benchmarks page and the READMEs.
    #[arg(long)]
    pub(super) no_pages: bool,
    /// Number of rounds.
    #[arg(long, default_value_t = 3, value_parser = count_parser())]
    pub(super) rounds: usize,
    /// Seconds to measure each operation in a round.
    #[arg(long, default_value = "1.5", value_parser = parse_seconds)]
    pub(super) seconds: Duration,
    /// CPU limit of each node in cores, when one node is compared with three. Requires cgroups.
    #[arg(long, default_value_t = 0.4)]
    pub(super) share: f64,
    /// Maximum seconds of load to warm up Nacos, per operation.
    #[arg(long, default_value = "120", value_parser = parse_seconds)]
    pub(super) warm_up_max: Duration,
    /// Number of applications on a single node.
    #[arg(long, default_value_t = 3_000, value_parser = count_parser())]
    pub(super) applications: usize,
    /// Numbers of applications on three nodes.
    #[arg(long, value_delimiter = ',', default_values_t = [1_500, 15_000], value_parser = count_parser())]
    pub(super) cluster_applications: Vec<usize>,
    /// Seconds of the idle phase, and of the update phase.
    #[arg(long, default_value = "5", value_parser = parse_seconds)]
    pub(super) phase_seconds: Duration,
    /// Minimum seconds to measure after a node is killed.
    #[arg(long, default_value = "10", value_parser = parse_seconds)]
    pub(super) after_loss: Duration,
    /// Seconds to wait for correct lists after the applications start, or a node is killed.
    #[arg(long, default_value = "300", value_parser = parse_seconds)]
    pub(super) connect_timeout: Duration,
    /// Seconds to wait for correct lists after the last update.
    #[arg(long, default_value = "15", value_parser = parse_seconds)]
    pub(super) change_timeout: Duration,
    /// Number of listeners or subscribers whose push latency is measured.
    #[arg(long, default_value_t = 100, value_parser = count_parser())]
    pub(super) push_clients: usize,
    /// Number of pushed changes in a round.
    #[arg(long, default_value_t = 4, value_parser = count_parser())]
    pub(super) push_changes: usize,
    /// Number of listeners of the config that changes for a whole fleet.
    #[arg(long, default_value_t = 10_000, value_parser = count_parser())]
    pub(super) fleet_listeners: usize,
    /// Number of instances of the redeployed service. It has a tenth as many subscribers.
    #[arg(long, default_value_t = 5_000, value_parser = count_parser())]
    pub(super) fleet_instances: usize,
    /// Number of configs, instances and listeners whose memory is measured.
    #[arg(long, default_value_t = 50_000, value_parser = count_parser())]
    pub(super) memory_items: usize,
    /// Seconds to wait before measuring the memory of configs and instances.
    #[arg(long, default_value = "2", value_parser = parse_seconds)]
    pub(super) settle: Duration,
}

fn count_parser() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=1_000_000)
}

fn parse_seconds(text: &str) -> anyhow::Result<Duration> {
    let duration = Duration::try_from_secs_f64(text.parse()?)?;
    anyhow::ensure!(!duration.is_zero(), "must be greater than 0");
    Ok(duration)
}
