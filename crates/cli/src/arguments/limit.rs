//! `rnacos limit …`

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};

use super::server::ConnectionArgs;
use settings::parse_interval;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum LimitCommand {
    /// List the limits.
    Ls {
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Add a limit.
    ///
    /// Limits apply per client address and per node. Bursts of up to ten times the rate are allowed.
    #[command(
        override_usage = "rnacos limit add [OPTIONS] <--address <NETWORK>|--of-user <NAME>>\n       \
        <--requests <NUMBER>|--writes <NUMBER>|--connections <NUMBER>>"
    )]
    Add {
        #[command(flatten)]
        limit: ClientLimitArgs,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Remove a limit.
    Rm {
        /// ID of the limit, from `rnacos limit ls`.
        number: u32,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

/// The clients that a limit applies to, and what it allows.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(group = ArgGroup::new("whom").required(true).multiple(true))]
#[command(group = ArgGroup::new("figures").required(true).multiple(true))]
pub(crate) struct ClientLimitArgs {
    /// Client IP address, or a CIDR range such as 10.0.7.0/24.
    #[arg(long, value_name = "NETWORK", group = "whom", value_parser = super::parse_non_blank)]
    pub(crate) address: Option<String>,
    /// Username of the clients, or the name of their API token.
    #[arg(long, value_name = "NAME", group = "whom", value_parser = super::parse_non_blank)]
    pub(crate) of_user: Option<String>,
    /// Maximum number of requests per second.
    #[arg(long, value_name = "NUMBER", group = "figures")]
    pub(crate) requests: Option<u32>,
    /// Maximum number of writes per second.
    #[arg(long, value_name = "NUMBER", group = "figures")]
    pub(crate) writes: Option<u32>,
    /// Maximum number of open connections.
    #[arg(long, value_name = "NUMBER", group = "figures", conflicts_with = "of_user")]
    pub(crate) connections: Option<u32>,
    /// Remove the limit after this duration, for example 30m or 2h.
    #[arg(long = "for", value_name = "TIME", value_parser = parse_interval)]
    pub(crate) time: Option<Duration>,
    /// Count the requests and connections that exceed the limit, without enforcing it. `rnacos clients` shows the
    /// counts.
    #[arg(long)]
    pub(crate) observe: bool,
}
