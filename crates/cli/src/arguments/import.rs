//! `rnacos import …` and `rnacos export …`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum, ValueHint};

use super::server::Server;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum ImportCommand {
    /// Take over what a running Nacos 1, 2 or 3 holds: configs, namespaces, persistent instances, users.
    ///
    /// Begin with --dry-run, which ends with what you must know before applications move.
    Nacos {
        #[command(flatten)]
        remote: Remote,
        /// Take over only this namespace, also if nobody has created it there; can be repeated [default: all].
        #[arg(short, long = "namespace", value_name = "ID")]
        namespaces: Vec<String>,
        /// Store encrypted configs in plain text, as Nacos decrypts them. Otherwise they stay encrypted, or are left out.
        #[arg(long)]
        decrypt: bool,
        #[command(flatten)]
        how: How,
    },
    /// Take over what is in the MySQL database of a Nacos 1, 2 or 3: also the history, and all users and variants.
    Mysql {
        /// URL of the database, such as mysql://nacos@10.0.0.1:3306/nacos.
        #[arg(value_name = "URL")]
        database: String,
        /// Name of the user to log in as there.
        #[arg(long, env = "RNACOS_REMOTE_USER", value_name = "NAME")]
        remote_user: Option<String>,
        /// Password of that user. The process list shows flags to others, so prefer the variable.
        #[arg(
            long,
            env = "RNACOS_REMOTE_PASSWORD",
            value_name = "PASSWORD",
            hide_env_values = true
        )]
        remote_password: Option<String>,
        /// Time zone in which Nacos writes its database: serverTimezone in its JDBC URL, such as Asia/Shanghai or +08:00
        /// [default: the zone of the database server].
        #[arg(long, value_name = "ZONE", allow_hyphen_values = true)]
        timezone: Option<String>,
        #[command(flatten)]
        how: How,
    },
    /// Take over what r-nacos holds: from its URL, its transfer file, its SQLite file, or the data folder of a stopped node.
    ///
    /// From a URL, only namespaces, configs and persistent instances come along. With --remote-token, which is the
    /// RNACOS_BACKUP_TOKEN there, also their history, and users.
    #[command(name = "r-nacos")]
    RNacos {
        #[command(flatten)]
        remote: Remote,
        #[command(flatten)]
        how: How,
    },
    /// Publish the configs of a zip file from the console of Nacos, r-nacos or rnacos.
    Zip {
        /// The file.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// ID of the namespace for the configs.
        #[arg(
            short,
            long,
            env = "RNACOS_NAMESPACE",
            value_name = "ID",
            default_value = "public"
        )]
        namespace: String,
        /// Store configs named `cipher-…` that have no key in the file. Nacos writes them in plain text.
        #[arg(long)]
        decrypt: bool,
        #[command(flatten)]
        how: How,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum ExportCommand {
    /// Write the configs of a namespace to a zip file that the consoles of Nacos, r-nacos and rnacos import.
    Zip {
        /// The file.
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// ID of the namespace.
        #[arg(
            short,
            long,
            env = "RNACOS_NAMESPACE",
            value_name = "ID",
            default_value = "public"
        )]
        namespace: String,
        #[command(flatten)]
        server: Server,
    },
    /// Write everything into a running Nacos 1, 2 or 3, and name what it cannot hold.
    Nacos {
        #[command(flatten)]
        remote: Remote,
        /// Delete there the configs, beta variants and persistent instances that were deleted here. Otherwise they are only named.
        #[arg(long)]
        prune: bool,
        #[command(flatten)]
        how: How,
    },
    /// Write everything into a transfer file for the console of r-nacos, and name what it cannot hold.
    ///
    /// With a URL instead of a file, only namespaces, configs, services and persistent instances arrive there, without their history.
    #[command(name = "r-nacos")]
    RNacos {
        #[command(flatten)]
        remote: Remote,
        #[command(flatten)]
        how: How,
    },
}

/// Another registry, and the login there.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct Remote {
    /// URL of the server, such as http://10.0.0.1:8848. For r-nacos also a file, and for `import r-nacos` its data folder.
    #[arg(value_name = "REGISTRY", value_hint = ValueHint::AnyPath)]
    pub(crate) at: String,
    /// Name of the user to log in as there.
    #[arg(
        long,
        env = "RNACOS_REMOTE_USER",
        value_name = "NAME",
        help_heading = "Remote registry"
    )]
    pub(crate) remote_user: Option<String>,
    /// Password of that user. The process list shows flags to others, so prefer the variable.
    #[arg(
        long,
        env = "RNACOS_REMOTE_PASSWORD",
        value_name = "PASSWORD",
        hide_env_values = true,
        help_heading = "Remote registry"
    )]
    pub(crate) remote_password: Option<String>,
    /// Access token there, instead of a user and a password.
    #[arg(
        long,
        env = "RNACOS_REMOTE_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        help_heading = "Remote registry"
    )]
    pub(crate) remote_token: Option<String>,
    /// PEM file with the authorities of its certificate [default: those that this machine trusts].
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Remote registry")]
    pub(crate) remote_ca_file: Option<PathBuf>,
    /// HTTP proxy through which it is reached.
    #[arg(long, value_name = "URL", value_hint = ValueHint::Url, help_heading = "Remote registry")]
    pub(crate) remote_proxy: Option<String>,
}

/// The server of rnacos, and how existing things are treated.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct How {
    /// Only show what would be created, changed and left out.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// What happens if something exists in the target and differs.
    #[arg(long, value_enum, default_value_t)]
    pub(crate) policy: Policy,
    /// Also undo what only the target has changed or deleted since the last import, `follow` or export.
    #[arg(long)]
    pub(crate) ignore_base: bool,
    /// Leave out users, roles and permissions.
    #[arg(long)]
    pub(crate) without_users: bool,
    #[command(flatten)]
    pub(crate) server: Server,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Policy {
    /// Nothing at all is written.
    Abort,
    /// It stays as it is.
    #[default]
    Skip,
    /// It is replaced.
    Overwrite,
}
