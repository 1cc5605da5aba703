//! `rnacos limit …`

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};

use super::server::Server;
use engine::settings::interval;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum LimitCommand {
    /// List the limits.
    Ls {
        #[command(flatten)]
        server: Server,
    },
    /// Add a limit. Its figures hold for each address on each node. Ten times a rate may come at once.
    Add {
        #[command(flatten)]
        limit: NewLimit,
        #[command(flatten)]
        server: Server,
    },
    /// Remove a limit.
    Rm {
        /// Number of the limit.
        number: u32,
        #[command(flatten)]
        server: Server,
    },
}

/// Whom a limit holds for, and what it allows.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(group = ArgGroup::new("whom").required(true).multiple(true))]
#[command(group = ArgGroup::new("figures").required(true).multiple(true))]
pub(crate) struct NewLimit {
    /// Address of the clients, or a network such as 10.0.7.0/24.
    #[arg(long, value_name = "NETWORK", group = "whom")]
    pub(crate) address: Option<String>,
    /// User of the clients, or the name of their API token.
    #[arg(long, value_name = "NAME", group = "whom")]
    pub(crate) of_user: Option<String>,
    /// Requests a second.
    #[arg(long, value_name = "NUMBER", group = "figures")]
    pub(crate) requests: Option<u32>,
    /// Writes a second.
    #[arg(long, value_name = "NUMBER", group = "figures")]
    pub(crate) writes: Option<u32>,
    /// Open connections.
    #[arg(long, value_name = "NUMBER", group = "figures", conflicts_with = "of_user")]
    pub(crate) connections: Option<u32>,
    /// End the limit after this time, for example 30m or 2h.
    #[arg(long = "for", value_name = "TIME", value_parser = interval)]
    pub(crate) time: Option<Duration>,
    /// Only count what exceeds the limit. `rnacos clients` shows it.
    #[arg(long)]
    pub(crate) observe: bool,
}
