//! `rnacos cluster …` and `rnacos recover …`

use clap::{Args, Subcommand};

use settings::parse_host_port;

/// `rnacos cluster …`
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ClusterCommand {
    /// The action to perform.
    #[command(subcommand)]
    pub action: ClusterAction,
    /// gRPC address (HTTP port + 1000) of any member [default: RNACOS_RAFT_NODE_ADDR, then RNACOS_RAFT_JOIN_ADDR].
    #[arg(long, value_name = "HOST:PORT", global = true, value_parser = parse_host_port)]
    pub at: Option<String>,
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
}

/// The subcommands of `rnacos cluster`.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum ClusterAction {
    /// Show the status of each member, and how to fix any problems.
    Status,
    /// Show how to add a node to the cluster, or change the address of a member.
    ///
    /// Nodes join automatically when RNACOS_RAFT_JOIN_ADDR is set. If ID is not a member yet, this command shows how to
    /// start the node. If it is a member, this command checks that the node responds at ADDRESS, and stores the
    /// address.
    Add {
        /// ID of the node.
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        id: u64,
        /// gRPC address of the node.
        #[arg(value_parser = parse_host_port)]
        address: String,
    },
    /// Remove a node from the cluster, even if it is down or is the leader.
    ///
    /// To rejoin, the node needs an empty data directory.
    Remove {
        /// ID of the node.
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        id: u64,
    },
    /// Transfer leadership to another member.
    Transfer {
        /// ID of the new leader [default: the other member with the most complete log].
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        id: Option<u64>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum RecoverCommand {
    /// Verify every file in the data directory and report problems, without modifying anything.
    Inspect,
    /// Allow the node to start without the data that is no longer readable.
    AcceptLoss {
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Restore a quarantined log and state from the aside/ directory.
    Unquarantine {
        /// Names of the log and state directories in the quarantine directory aside/, such as 000001-wal. Defaults to
        /// the newest log and the newest state.
        #[arg(value_name = "NAME", num_args = 0..=2)]
        names: Vec<String>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Force a new cluster with this node as its only member.
    ///
    /// Use this command only if a majority of the nodes is permanently lost. The other nodes then need empty data
    /// directories to join.
    ForceSingle {
        /// First append the newer entries of this log: a copy of aside/NNNNNN-wal from a member whose state was
        /// corrupt.
        #[arg(long, value_name = "DIR")]
        with_log: Option<std::path::PathBuf>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}
