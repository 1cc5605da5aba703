//! `rnacos import …` and `rnacos export …`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum, ValueHint};

use super::server::ConnectionArgs;
use migration::difference::DifferenceRule;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum ImportCommand {
    /// Import configs, namespaces, persistent instances and users from a running Nacos 1, 2 or 3.
    ///
    /// Run with --dry-run first: its output ends with what you need to know before you migrate applications.
    Nacos {
        #[command(flatten)]
        remote: RemoteRegistryArgs,
        /// Import only this namespace, even if it was never created in Nacos. Can be repeated [default: all].
        #[arg(short, long = "namespace", value_name = "ID")]
        namespaces: Vec<String>,
        /// Store encrypted configs as plaintext, as decrypted by Nacos. Otherwise, they remain encrypted or are
        /// skipped.
        #[arg(long)]
        decrypt: bool,
        #[command(flatten)]
        how: MigrationOptions,
    },
    /// Import from the MySQL database of Nacos 1, 2 or 3, including the history, all users and all gray versions.
    Mysql {
        /// URL of the database, such as mysql://nacos@10.0.0.1:3306/nacos.
        #[arg(value_name = "URL")]
        database: String,
        /// Username for the database.
        #[arg(long, env = "RNACOS_REMOTE_USER", value_name = "NAME")]
        remote_user: Option<String>,
        /// Password for the database. Prefer the environment variable: flags are visible in the process list.
        #[arg(
            long,
            env = "RNACOS_REMOTE_PASSWORD",
            value_name = "PASSWORD",
            hide_env_values = true
        )]
        remote_password: Option<String>,
        /// Time zone that Nacos uses for its database (serverTimezone in its JDBC URL), such as Asia/Shanghai or +08:00
        /// [default: the zone of the database server].
        #[arg(long, value_name = "ZONE", allow_hyphen_values = true)]
        timezone: Option<String>,
        #[command(flatten)]
        how: MigrationOptions,
    },
    /// Import an SQL dump of a Nacos database, including the history, all users and all gray versions.
    Sql {
        /// Dump in the MySQL dialect; `-` for standard input.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// The database to import, if the dump has several with Nacos tables.
        #[arg(long, value_name = "NAME")]
        database: Option<String>,
        /// Time zone that Nacos used for its database, such as Asia/Shanghai or +08:00 [default: UTC].
        #[arg(long, value_name = "ZONE", allow_hyphen_values = true)]
        timezone: Option<String>,
        #[command(flatten)]
        how: MigrationOptions,
    },
    /// Import from r-nacos: a URL, an export file, a SQLite file, or the data directory of a stopped node.
    ///
    /// From a URL, only namespaces, configs and persistent instances are imported. With --remote-token (the
    /// RNACOS_BACKUP_TOKEN of r-nacos), the config history and users are also imported.
    #[command(name = "r-nacos")]
    RNacos {
        #[command(flatten)]
        remote: RemoteRegistryArgs,
        #[command(flatten)]
        how: MigrationOptions,
    },
    /// Import configs from a zip file exported by the Nacos, r-nacos or rnacos console.
    Zip {
        /// Zip file to import; `-` for standard input.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// ID or name of the target namespace.
        #[arg(
            short,
            long,
            env = "RNACOS_NAMESPACE",
            value_name = "NAMESPACE",
            default_value = "public"
        )]
        namespace: String,
        /// Import configs named `cipher-…` that have no encrypted data key in the file. Nacos exports them as
        /// plaintext.
        #[arg(long)]
        decrypt: bool,
        /// Import this MCP server or agent with its addresses, although it may come from another namespace. Write
        /// `mcp/NAME` or `agent/NAME`. Can be repeated.
        #[arg(long = "entry", value_name = "ENTRY")]
        entries: Vec<String>,
        /// Let this environment-specific key get the value of the file, although the file may come from another
        /// namespace. Otherwise its config is rejected. Can be repeated; `*` matches any string.
        #[arg(long, value_name = "KEY")]
        confirm_key: Vec<String>,
        #[command(flatten)]
        how: MigrationOptions,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum ExportCommand {
    /// Export the configs of a namespace to a zip file that the Nacos, r-nacos and rnacos consoles can import.
    Zip {
        /// Output file; `-` for standard output.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// ID or name of the namespace.
        #[arg(
            short,
            long,
            env = "RNACOS_NAMESPACE",
            value_name = "NAMESPACE",
            default_value = "public"
        )]
        namespace: String,
        #[command(flatten)]
        secrets: ExportSecretsArgs,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Export all data to a running Nacos 1, 2 or 3, and report what Nacos cannot store.
    Nacos {
        #[command(flatten)]
        remote: RemoteRegistryArgs,
        /// Delete the configs, beta versions and persistent instances from Nacos that were deleted locally. Otherwise,
        /// they are only reported.
        #[arg(long)]
        prune: bool,
        /// With --prune, also delete persistent instances that are healthy in Nacos.
        #[arg(long, requires = "prune")]
        yes: bool,
        #[command(flatten)]
        secrets: ExportSecretsArgs,
        #[command(flatten)]
        how: MigrationOptions,
    },
    /// Export all data to a file that the r-nacos console can import, and report what r-nacos cannot store.
    ///
    /// With a URL instead of a file, only namespaces, configs, services and persistent instances are exported, without
    /// their history.
    #[command(name = "r-nacos")]
    RNacos {
        #[command(flatten)]
        remote: RemoteRegistryArgs,
        #[command(flatten)]
        secrets: ExportSecretsArgs,
        #[command(flatten)]
        how: MigrationOptions,
    },
}

/// How an export treats configs that use secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Args)]
pub(crate) struct ExportSecretsArgs {
    /// Export configs that use secrets with the values in plaintext, instead of skipping them. Requires read permission
    /// for the secrets, and is recorded in the audit log.
    #[arg(long)]
    pub(crate) resolve_secrets: bool,
}

/// A remote registry and its credentials.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct RemoteRegistryArgs {
    /// URL of the remote registry, such as http://10.0.0.1:8848. For r-nacos, this can also be a file, and for
    /// `import r-nacos`, a data directory.
    #[arg(value_name = "REGISTRY", value_hint = ValueHint::AnyPath)]
    pub(crate) at: String,
    /// Username for the remote registry.
    #[arg(
        long,
        env = "RNACOS_REMOTE_USER",
        value_name = "NAME",
        help_heading = "Remote registry"
    )]
    pub(crate) remote_user: Option<String>,
    /// Password for the remote registry. Prefer the environment variable: flags are visible in the process list.
    #[arg(
        long,
        env = "RNACOS_REMOTE_PASSWORD",
        value_name = "PASSWORD",
        hide_env_values = true,
        help_heading = "Remote registry"
    )]
    pub(crate) remote_password: Option<String>,
    /// Access token for the remote registry, instead of a username and password.
    #[arg(
        long,
        env = "RNACOS_REMOTE_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        help_heading = "Remote registry"
    )]
    pub(crate) remote_token: Option<String>,
    /// CA certificates (PEM) for verifying the remote registry [default: the system trust store].
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Remote registry")]
    pub(crate) remote_ca_file: Option<PathBuf>,
    /// HTTP proxy for connections to the remote registry.
    #[arg(long, value_name = "URL", value_hint = ValueHint::Url, help_heading = "Remote registry")]
    pub(crate) remote_proxy: Option<String>,
}

/// Options shared by imports and exports: the rnacos server, and how existing items are handled.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct MigrationOptions {
    /// Show what would be created, changed and skipped, without applying it.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Action to take if an item already exists in the target and differs [default: keep the item, and exit with code 1
    /// if it is outdated].
    #[arg(long, value_enum)]
    pub(crate) policy: Option<ConflictPolicyArg>,
    /// Whether the import runs as part of a start, which an outdated item must not prevent.
    #[arg(skip)]
    pub(crate) is_automatic: bool,
    /// Also revert changes and deletions that occurred only in the target since the last import, `follow` or export.
    #[arg(long)]
    pub(crate) ignore_base: bool,
    /// Address under which the same registry was imported, synced or exported to before, such as its database.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) same_as: Option<String>,
    /// Exclude users, roles and permissions.
    #[arg(long)]
    pub(crate) without_users: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

impl MigrationOptions {
    pub(crate) fn overwrites(&self) -> bool {
        self.policy == Some(ConflictPolicyArg::Overwrite)
    }

    pub(crate) fn aborts_on_conflict(&self) -> bool {
        self.policy == Some(ConflictPolicyArg::Abort)
    }

    /// Only an explicit `--policy skip` is a choice to keep what is outdated.
    pub(crate) fn difference_rule(&self) -> DifferenceRule {
        DifferenceRule {
            keeps_target: self.is_automatic || self.policy == Some(ConflictPolicyArg::Skip),
            distrusts_target: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ConflictPolicyArg {
    /// Abort without writing anything.
    Abort,
    /// Keep the existing item, even if the source has changed or deleted it.
    Skip,
    /// Replace the existing item.
    Overwrite,
}
