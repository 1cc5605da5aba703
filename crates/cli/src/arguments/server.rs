//! The flags that say which server a command uses.

use std::path::PathBuf;

use clap::{Args, ValueHint};

/// The server that a command uses, the login, and the format of the output.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct Server {
    /// URL of the server, which may also be Nacos or r-nacos [default: the node on this machine, found by its settings, for example --http-port].
    #[arg(long, env = "RNACOS_URL", hide_env_values = true, value_name = "URL", value_hint = ValueHint::Url, help_heading = "Server")]
    pub(crate) url: Option<String>,
    /// Name of the user to log in as.
    #[arg(long, env = "RNACOS_USER", value_name = "NAME", help_heading = "Server")]
    pub(crate) user: Option<String>,
    /// Password of the user. The process list shows flags to others, so prefer the variable.
    #[arg(
        long,
        env = "RNACOS_PASSWORD",
        value_name = "PASSWORD",
        hide_env_values = true,
        help_heading = "Server"
    )]
    pub(crate) password: Option<String>,
    /// Access token, instead of a user and a password.
    #[arg(
        long,
        env = "RNACOS_TOKEN",
        value_name = "TOKEN",
        hide_env_values = true,
        help_heading = "Server"
    )]
    pub(crate) token: Option<String>,
    /// Read RNACOS_URL, RNACOS_NAMESPACE and the other variables of this section from ~/.config/rnacos/NAME.env. With
    /// RNACOS_PROTECTED=true there, each write asks for confirmation, even with --yes.
    #[arg(long, env = "RNACOS_PROFILE", value_name = "NAME", help_heading = "Server")]
    pub(crate) profile: Option<String>,
    /// PEM file with the authorities of the server's certificate [default: those that this machine trusts].
    #[arg(long, env = "RNACOS_CA_FILE", value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Server")]
    pub(crate) ca_file: Option<PathBuf>,
    /// PEM file with your certificate, for servers that require one.
    #[arg(long, env = "RNACOS_CERT_FILE", value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Server")]
    pub(crate) cert_file: Option<PathBuf>,
    /// PEM file with the key of your certificate [default: the file with the certificate].
    #[arg(long, env = "RNACOS_KEY_FILE", value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Server")]
    pub(crate) key_file: Option<PathBuf>,
    /// Use a namespace ID as it is given, even if it does not exist or is the display name of a namespace.
    #[arg(long, help_heading = "Server")]
    pub(crate) force_namespace: bool,
    /// Print JSON.
    #[arg(long)]
    pub(crate) json: bool,
}
