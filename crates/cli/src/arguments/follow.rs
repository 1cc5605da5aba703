//! `rnacos follow …`

use clap::{Args, Subcommand, ValueEnum};

use super::server::ConnectionArgs;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum FollowCommand {
    /// Sync this cluster with a running Nacos or r-nacos in both directions, while applications migrate to it.
    Nacos {
        #[command(flatten)]
        remote: RemoteRegistryArgs,
        /// Registry whose version wins if a config was changed in both registries. A running sync keeps its choice
        /// [default: theirs].
        #[arg(long, value_enum)]
        configs: Option<ConflictWinner>,
        /// Sync only these namespaces, separated by commas. A running sync keeps its namespaces unless you pass a list,
        /// or '' for all [default: all].
        #[arg(short, long, value_name = "IDS")]
        namespaces: Option<String>,
        /// Continue after either side was restored from a backup, or replace another cluster that syncs with the registry.
        #[arg(long)]
        take_over: bool,
        /// Store encrypted configs as plaintext if Nacos can decrypt them.
        #[arg(long)]
        decrypt: bool,
        /// Ignore the last-synced state recorded by earlier imports and exports: treat everything that exists on only
        /// one side as new.
        #[arg(long)]
        ignore_base: bool,
        /// Address under which the same registry was imported, synced or exported to before, such as its database.
        #[arg(long, value_name = "ADDRESS")]
        same_as: Option<String>,
        /// Do not ask before the first sync writes to the remote registry, or overwrites changes in this cluster.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Replicate namespaces from another rnacos cluster, for example at another site.
    ///
    /// The replicated namespaces are read-only in this cluster.
    Rnacos {
        #[command(flatten)]
        remote: RemoteRegistryArgs,
        /// Namespaces to replicate, separated by commas.
        #[arg(short, long, value_name = "IDS")]
        namespaces: String,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Show the sync progress and any problems that need attention.
    Status {
        /// Clear the list of configs that were overwritten in a conflict. The overwritten versions remain in the
        /// history.
        #[arg(long)]
        dismiss: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Pause the sync until it is resumed. Data that is already synced is kept.
    Pause {
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Resume the sync after a pause.
    ///
    /// After either side of a migration was restored from a backup, use `follow nacos --take-over` instead.
    Resume {
        /// Also sync the config and instance deletions that await confirmation by an operator. Instances that the remote
        /// registry lists as healthy are skipped.
        #[arg(long)]
        remove: bool,
        /// Do not ask before the deletions.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the undecided items of a sync, import or export, or choose a side for them.
    ///
    /// An item is undecided if it cannot be known which registry changed it, or if its deletion is held. Neither side is overwritten until you
    /// choose one. A running sync then copies that side; otherwise, repeat the import or export.
    Resolve(ResolveArgs),
    /// Stop the sync and remove the synced copies of ephemeral instances.
    ///
    /// If clients still use the remote registry, or the two sides differ, the command reports this and keeps syncing.
    Finish {
        /// Stop the sync unconditionally, even if the remote registry does not respond.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ResolveArgs {
    /// Items as they are listed, such as prod/DEFAULT_GROUP/app.yaml. Without --keep, shows both versions.
    #[arg(value_name = "ITEM", group = "selection")]
    pub(crate) items: Vec<String>,
    /// Choose the side for all undecided items.
    #[arg(long, group = "selection", requires = "keep")]
    pub(crate) all: bool,
    /// Registry whose version is kept.
    #[arg(long, value_enum, requires = "selection")]
    pub(crate) keep: Option<ConflictWinner>,
    /// Include only the items of the registry at this address [default: all].
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) registry: Option<String>,
    /// Do not ask before --all deletes items.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// The remote registry to sync with.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct RemoteRegistryArgs {
    /// URL of the remote registry as reachable from the nodes of this cluster, such as http://10.0.0.1:8848. Separate
    /// the URLs of multiple nodes with commas.
    #[arg(value_name = "URL")]
    pub(crate) registry: String,
    /// Username for the remote registry.
    #[arg(
        long,
        env = "RNACOS_REMOTE_USER",
        value_name = "NAME",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) remote_user: String,
    /// Password for the remote registry. Prefer the environment variable: flags are visible in the process list.
    #[arg(
        long,
        env = "RNACOS_REMOTE_PASSWORD",
        value_name = "PASSWORD",
        hide_env_values = true,
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) remote_password: String,
    /// List what the initial sync would write, without applying it.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// The registry whose version wins a sync conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ConflictWinner {
    /// The remote registry's version wins.
    Theirs,
    /// This cluster's version wins.
    Ours,
}

impl ConflictWinner {
    /// Returns the value that the sync API expects.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            ConflictWinner::Theirs => "theirs",
            ConflictWinner::Ours => "ours",
        }
    }
}
