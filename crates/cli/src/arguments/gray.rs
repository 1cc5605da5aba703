//! `rnacos config gray …`, and the gray flags of `rnacos config put`.

use clap::{Args, Subcommand, value_parser};

use super::config::ConfigName;
use super::release_options::ReleaseModeFlags;
use super::server::ConnectionArgs;

/// The clients that get a new version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct GrayTarget {
    /// Publish a gray version for this share of the listeners, rounded up. Clients at one address count as one.
    #[arg(long, value_parser = value_parser!(u8).range(1..=100), conflicts_with_all = ["ips", "label"])]
    pub(crate) percent: Option<u8>,
    /// Publish a gray version for the clients at these addresses, separated by commas.
    #[arg(long, value_name = "LIST", conflicts_with = "label")]
    pub(crate) ips: Option<String>,
    /// Publish a gray version for the gRPC clients with all these labels, separated by commas.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) label: Option<String>,
    /// Name of the gray version, which is required to update a running one. Without another gray flag, replace only its
    /// content.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) gray: Option<String>,
    /// MD5 of the current stable version, to confirm that the file includes its changes.
    #[arg(long, value_name = "MD5", requires = "gray")]
    pub(crate) base: Option<String>,
    /// Continue even if the percentage reaches far more clients, because they share addresses.
    #[arg(long, requires = "percent")]
    pub(crate) allow_shared_addresses: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum GrayCommand {
    /// List the running gray releases.
    Ls {
        /// ID or name of the namespace [default: all].
        #[arg(short, long, env = "RNACOS_NAMESPACE", value_name = "NAMESPACE")]
        namespace: Option<String>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Add clients to a gray release by percent. Fails if the gray version is missing a stable change.
    Expand {
        /// The new share of the listeners, rounded up.
        #[arg(long, value_parser = value_parser!(u8).range(1..=100))]
        percent: u8,
        /// Continue even if the percentage reaches far more clients, because they share addresses.
        #[arg(long)]
        allow_shared_addresses: bool,
        #[command(flatten)]
        step: GrayStepArgs,
    },
    /// Release the gray version to all clients. Fails if it is missing a stable change.
    Promote(GrayStepArgs),
    /// Return the clients of a gray release to the stable version.
    Stop(GrayStepArgs),
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct GrayStepArgs {
    #[command(flatten)]
    pub(crate) name: ConfigName,
    /// Name of the gray version, if the config has several.
    #[arg(long, value_name = "NAME")]
    pub(crate) gray: Option<String>,
    /// Reason for the change, recorded in the history.
    #[arg(short, long, value_name = "TEXT")]
    pub(crate) message: Option<String>,
    /// Wait until the affected listeners have their version. Exit with code 1 after this timeout (30 seconds if no value
    /// is specified).
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "30", conflicts_with_all = ["propose", "at", "dry_run"])]
    pub(crate) wait: Option<u64>,
    #[command(flatten)]
    pub(crate) route: ReleaseModeFlags,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}
