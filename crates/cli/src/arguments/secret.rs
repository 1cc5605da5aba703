//! `rnacos secret …`

use clap::{Args, Subcommand};

use super::release_options::ReleaseModeFlags;
use super::server::ConnectionArgs;

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum SecretCommand {
    /// Print a new encryption key for RNACOS_SECRETS_KEY_FILE.
    ///
    /// All nodes need the same key file. Back it up separately: without it, the values cannot be recovered.
    NewKey {
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Set the value of a secret, and release it to the configs that use the secret.
    ///
    /// The command prompts for the value, or reads it from standard input without the final line ending.
    Set(SecretChange),
    /// List the secrets of a namespace, without their values.
    Ls {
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
        server: ConnectionArgs,
    },
    /// Delete a secret that no config or open proposal uses.
    Rm(SecretChange),
}

/// A secret, and how its change is released.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct SecretChange {
    /// Name of the secret: letters, digits, `.`, `_` and `-`.
    pub(crate) name: String,
    /// ID or name of the namespace.
    #[arg(
        short,
        long,
        env = "RNACOS_NAMESPACE",
        value_name = "NAMESPACE",
        default_value = "public"
    )]
    pub(crate) namespace: String,
    /// Reason for the change, recorded in the history.
    #[arg(
        short,
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) message: String,
    #[command(flatten)]
    pub(crate) release: ReleaseModeFlags,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}
