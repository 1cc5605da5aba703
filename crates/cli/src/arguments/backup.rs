//! `rnacos backup …` and `rnacos restore …`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};

use super::config::ConfigName;
use super::release_options::ApprovalFlags;
use super::server::ConnectionArgs;

#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct BackupCommand {
    #[command(subcommand)]
    pub(crate) query: Option<BackupFileCommand>,
    /// Output file; `-` for standard output. An existing file is replaced once the backup is complete. A backup of
    /// another cluster is kept, as FILE.cluster-ID.
    #[arg(value_hint = ValueHint::FilePath, required = true)]
    pub(crate) file: Option<PathBuf>,
    /// Exclude users, roles, permissions, the audit log, and everything that --without-secrets excludes.
    #[arg(long)]
    pub(crate) without_users: bool,
    /// Exclude secrets, password hashes, API tokens, the signing keys for login tokens, webhooks, and the password of
    /// the remote registry used by `follow`. After a restore, each user needs a new password.
    #[arg(long)]
    pub(crate) without_secrets: bool,
    /// Back up the node even if no quorum confirms that it has all changes.
    #[arg(long)]
    pub(crate) allow_stale: bool,
    /// The default. The backup jobs that pass this flag must not start to fail.
    #[arg(long, hide = true, conflicts_with = "allow_stale")]
    require_current: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// Commands that read a backup file. They do not need a server.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum BackupFileCommand {
    /// Verify that a backup is complete and intact, and show its contents.
    Verify {
        /// Backup file; `-` for standard input.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// List the configs in a backup.
    Ls {
        /// Backup file; `-` for standard input.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print a config from a backup.
    Cat {
        /// Backup file; `-` for standard input.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        #[command(flatten)]
        name: ConfigName,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct RestoreCommand {
    /// Backup file; `-` for standard input.
    #[arg(value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// Publish the configs of the namespace with this ID to a running server, instead of creating a data directory.
    #[arg(long, value_name = "ID", value_parser = super::parse_non_blank)]
    pub(crate) configs_of: Option<String>,
    /// Restore only configs in this group.
    #[arg(short, long, value_name = "GROUP", requires = "configs_of")]
    pub(crate) group: Option<String>,
    /// Restore only configs with this Data ID. `mcp/NAME` or `agent/NAME` restores an MCP server or agent, which are
    /// otherwise left alone.
    #[arg(long, value_name = "DATA_ID", requires = "configs_of")]
    pub(crate) data_id: Option<String>,
    /// Publish the configs to this namespace instead of the original one.
    #[arg(long = "as", value_name = "NAMESPACE", requires = "configs_of")]
    pub(crate) into: Option<String>,
    /// Let this environment-specific key of the other namespace get the value of the backup. Otherwise its config is
    /// held back. Can be repeated; `*` matches any string.
    #[arg(long, value_name = "KEY", requires = "into")]
    pub(crate) confirm_key: Vec<String>,
    #[command(flatten)]
    pub(crate) approval: ApprovalFlags,
    /// Show what would change, without applying it.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}
