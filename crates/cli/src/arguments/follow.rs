//! The commands that follow another registry.

use clap::{Args, Subcommand, ValueEnum};

use super::server::Server;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum FollowCommand {
    /// Keep this cluster and a running Nacos or r-nacos equal, while applications move from there to here.
    Nacos {
        #[command(flatten)]
        remote: Remote,
        /// Side whose content wins if a config was changed on both.
        #[arg(long, value_enum, default_value_t = Winner::Theirs)]
        configs: Winner,
        /// Only these namespaces, separated by commas [default: all].
        #[arg(long, value_name = "IDS", default_value = "", hide_default_value = true)]
        namespaces: String,
        /// Follow it even if another cluster does. That one stops.
        #[arg(long)]
        take_over: bool,
        /// Store encrypted configs as plain text, where Nacos can decrypt them.
        #[arg(long)]
        decrypt: bool,
        /// Do not use the sync base of earlier imports and exports: everything that only one side has counts as new.
        #[arg(long)]
        ignore_base: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Copy namespaces from another rnacos cluster, such as one at another site. They cannot be changed here.
    Rnacos {
        #[command(flatten)]
        remote: Remote,
        /// The namespaces, separated by commas.
        #[arg(long, value_name = "IDS")]
        namespaces: String,
        #[command(flatten)]
        server: Server,
    },
    /// Show how far it is, and what needs attention.
    Status {
        /// Take configs off the list whose content has lost against the other side. It stays in their history.
        #[arg(long)]
        dismiss: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Copy nothing until it is resumed. Existing copies stay.
    Pause {
        #[command(flatten)]
        server: Server,
    },
    /// Go on after a pause, or after a restore from a backup.
    Resume {
        /// Also carry out the removals that wait for an operator.
        #[arg(long)]
        remove: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Withdraw the copies and end. If anyone still uses the other registry, or the sides differ, name that instead.
    Finish {
        /// End in any case, even if the other registry does not answer.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        server: Server,
    },
}

/// The followed registry.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct Remote {
    /// Address of the other registry, as the nodes of this cluster reach it, such as http://10.0.0.1:8848. Separate
    /// those of several nodes by commas.
    #[arg(value_name = "URL")]
    pub(crate) registry: String,
    /// Name of the user to log in as there.
    #[arg(
        long,
        env = "RNACOS_REMOTE_USER",
        value_name = "NAME",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) remote_user: String,
    /// Password of that user. The process list shows flags to others, so prefer the variable.
    #[arg(
        long,
        env = "RNACOS_REMOTE_PASSWORD",
        value_name = "PASSWORD",
        hide_env_values = true,
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) remote_password: String,
    /// Only list what the first comparison would write.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// A side of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Winner {
    /// The other registry.
    Theirs,
    /// This cluster.
    Ours,
}

impl Winner {
    /// As the API names it.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Winner::Theirs => "theirs",
            Winner::Ours => "ours",
        }
    }
}
