//! `rnacos cluster …` and `rnacos recover …`

use clap::{Args, Subcommand};

use engine::settings::host_port;

/// `rnacos cluster …`
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ClusterCommand {
    /// What to show or change.
    #[command(subcommand)]
    pub action: ClusterAction,
    /// gRPC address (HTTP port + 1000) of any member [default: RNACOS_RAFT_NODE_ADDR, then RNACOS_RAFT_JOIN_ADDR].
    #[arg(long, value_name = "HOST:PORT", global = true, value_parser = host_port)]
    pub at: Option<String>,
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
}

/// What `rnacos cluster` can show or change.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum ClusterAction {
    /// Show the state of each member, and what to do about each problem.
    Status,
    /// Explain how a node joins the cluster, or change the address of a member.
    ///
    /// Nodes join by themselves, with the setting RNACOS_RAFT_JOIN_ADDR. If ID is not a member yet, this command shows how
    /// to start the node. If it is a member, this command checks that the node answers at ADDRESS, and stores the address.
    Add {
        /// ID of the node.
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        id: u64,
        /// gRPC address of the node.
        #[arg(value_parser = host_port)]
        address: String,
    },
    /// Remove a node, even a dead one or the leader. To join again, it needs an empty data folder.
    Remove {
        /// ID of the node.
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        id: u64,
    },
    /// Make another member the leader.
    Transfer {
        /// ID of the new leader [default: the other member with the most complete log].
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        id: Option<u64>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum RecoverCommand {
    /// Verify every file of the data folder, and show what is wrong. This changes nothing.
    Inspect,
    /// Let the node start without the data that can no longer be read.
    AcceptLoss {
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Put a log and a state from the folder aside/ back in their places.
    #[command(alias = "put-back")]
    Unquarantine {
        /// Their names in aside/, such as 000001-wal. By default, the newest log and the newest state.
        #[arg(value_name = "NAME", num_args = 0..=2)]
        names: Vec<String>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Make this node the only member of a new cluster. Use this only if a majority of the nodes is lost for good.
    /// The other nodes then need empty data folders to join.
    ForceSingle {
        /// First append the newer entries of this log: a copy of aside/NNNNNN-wal from a member whose state was damaged.
        #[arg(long, value_name = "DIR")]
        with_log: Option<std::path::PathBuf>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}
