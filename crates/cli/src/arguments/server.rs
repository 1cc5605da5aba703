//! Flags that select the server for a command.

use std::path::PathBuf;

use clap::{Args, ValueHint};

/// The server that a command connects to, the credentials, and the output format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ConnectionArgs {
    /// URL of the server, which can also be Nacos or r-nacos. For failover, list several nodes of one cluster,
    /// separated by commas [default: the node on this machine, found by its settings, for example --http-port].
    #[arg(long, env = "RNACOS_URL", hide_env_values = true, value_name = "URL", value_hint = ValueHint::Url, help_heading = "Server")]
    pub(crate) url: Option<String>,
    /// Username for authentication.
    #[arg(long, env = "RNACOS_USER", value_name = "NAME", help_heading = "Server")]
    pub(crate) user: Option<String>,
    /// Password for authentication. Prefer the environment variable: flags are visible in the process list.
    #[arg(
        long,
        env = "RNACOS_PASSWORD",
        value_name = "PASSWORD",
        hide_env_values = true,
        help_heading = "Server"
    )]
    pub(crate) password: Option<String>,
    /// Access token, instead of a username and password.
    #[arg(
        long,
        env = "RNACOS_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        help_heading = "Server"
    )]
    pub(crate) token: Option<String>,
    /// Read RNACOS_URL, RNACOS_NAMESPACE and the other variables of this section from ~/.config/rnacos/NAME.env. If
    /// that file sets RNACOS_PROTECTED=true, every write requires confirmation, even with --yes.
    #[arg(long, env = "RNACOS_PROFILE", value_name = "NAME", help_heading = "Server")]
    pub(crate) profile: Option<String>,
    /// CA certificates (PEM) for verifying the server [default: the system trust store].
    #[arg(long, env = "RNACOS_CA_FILE", value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Server")]
    pub(crate) ca_file: Option<PathBuf>,
    /// Client certificate (PEM), for servers that require one.
    #[arg(long, env = "RNACOS_CERT_FILE", value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Server")]
    pub(crate) cert_file: Option<PathBuf>,
    /// Private key (PEM) of the client certificate [default: the file with the certificate].
    #[arg(long, env = "RNACOS_KEY_FILE", value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Server")]
    pub(crate) key_file: Option<PathBuf>,
    /// Use the namespace as an ID, even if it does not exist or is the name of another namespace.
    #[arg(long, help_heading = "Server")]
    pub(crate) force_namespace: bool,
    /// Print JSON.
    #[arg(long)]
    pub(crate) json: bool,
}
