//! `rnacos backup …` and `rnacos restore …`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};

use super::config::ConfigName;
use super::route::ApprovalFlags;
use super::server::Server;

#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct BackupCommand {
    #[command(subcommand)]
    pub(crate) query: Option<BackupQuery>,
    /// File for the backup; `-` for standard output. An existing file is replaced once the backup is complete.
    #[arg(value_hint = ValueHint::FilePath, required = true)]
    pub(crate) file: Option<PathBuf>,
    /// Leave out users, roles, permissions, the audit log, and all that --without-secrets leaves out.
    #[arg(long)]
    pub(crate) without_users: bool,
    /// Leave out password hashes, API tokens, the secrets that sign login tokens, webhooks, and the password for a followed
    /// registry. After a restore, each user needs a new password.
    #[arg(long)]
    pub(crate) without_secrets: bool,
    #[command(flatten)]
    pub(crate) server: Server,
}

/// Commands that read a backup. They need no server.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum BackupQuery {
    /// Check that a backup is complete and undamaged, and show what it contains.
    Verify {
        /// The backup.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// List the configs in a backup.
    Ls {
        /// The backup.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print a config from a backup.
    Cat {
        /// The backup.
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
    /// The backup.
    #[arg(value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// Publish the configs of this namespace on a running server, instead of creating a data folder.
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) configs_of: Option<String>,
    /// Only configs of this group.
    #[arg(short, long, value_name = "GROUP", requires = "configs_of")]
    pub(crate) group: Option<String>,
    /// Only configs with this data ID.
    #[arg(long, value_name = "DATA_ID", requires = "configs_of")]
    pub(crate) data_id: Option<String>,
    /// Publish them in this namespace instead of the original one.
    #[arg(long = "as", value_name = "NAMESPACE", requires = "configs_of")]
    pub(crate) into: Option<String>,
    #[command(flatten)]
    pub(crate) approval: ApprovalFlags,
    /// Only show what would change.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: Server,
}
