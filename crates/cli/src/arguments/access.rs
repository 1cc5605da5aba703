//! `rnacos user …`, `rnacos role …`, `rnacos permission …` and `rnacos token …`

use clap::{Arg, Args, Subcommand};

use super::server::ConnectionArgs;

/// A command that uses the data directory of a local node, unless a flag or a profile names a server.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(arg_required_else_help = true, mut_args(adapt_connection_flag))]
pub(crate) struct AccessCommand<C: Subcommand> {
    #[command(subcommand)]
    pub(crate) command: C,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// `RNACOS_URL` does not select the server: with that variable set, a password reset must still work without a login.
fn adapt_connection_flag(flag: Arg) -> Arg {
    let flag = flag.global(true);
    match flag.get_id().as_str() {
        "url" => flag
            .env(None)
            .help("URL of the server, or of several nodes separated by commas [default: use the data directory of the node on this machine]"),
        "force_namespace" => flag.hide(true),
        _ => flag,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum UserCommand {
    /// Create a user without roles.
    Add {
        /// Name of the user.
        #[arg(id = "USER")]
        user: String,
        /// Read the password from standard input, instead of generating and printing one.
        #[arg(long)]
        password_stdin: bool,
    },
    /// Delete a user.
    ///
    /// Fails while API tokens that the user has created are valid. To end the logins of a user immediately, lock it.
    Delete {
        /// Name of the user.
        #[arg(id = "USER")]
        user: String,
        /// Keep the API tokens that the user has created.
        #[arg(long)]
        keep_api_tokens: bool,
    },
    /// Lock a user, which ends its logins and prevents new ones.
    Lock {
        /// Name of the user.
        #[arg(id = "USER")]
        user: String,
    },
    /// Unlock a user.
    Unlock {
        /// Name of the user.
        #[arg(id = "USER")]
        user: String,
    },
    /// List all users.
    #[command(visible_alias = "ls")]
    List,
    /// Reset the password of a user, for example a lost administrator password.
    ///
    /// This invalidates all sessions of the user, including those of running applications.
    ResetPassword {
        /// Name of the user.
        #[arg(id = "USER", default_value = "nacos")]
        user: String,
        /// Read the password from standard input, instead of generating and printing one.
        #[arg(long)]
        password_stdin: bool,
        /// Keep the sessions of the user valid until they expire. Update the password in applications before then. SDKs
        /// that send the password with each request need the new one immediately.
        #[arg(long)]
        keep_logins: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum RoleCommand {
    /// Assign a role to a user.
    ///
    /// The role is created when it is first assigned. ROLE_ADMIN makes the user an administrator.
    Add {
        /// Name of the role.
        role: String,
        /// Name of the user.
        #[arg(id = "USER")]
        user: String,
    },
    /// Remove a role from a user or, with --all, delete the role.
    #[command(override_usage = "rnacos role remove [OPTIONS] <ROLE> <USER|--all>")]
    Remove {
        /// Name of the role.
        role: String,
        /// Name of the user.
        #[arg(id = "USER", required_unless_present = "all")]
        user: Option<String>,
        /// Remove the role from all users, delete its permissions, and revoke its API tokens.
        #[arg(long, conflicts_with = "USER")]
        all: bool,
        #[command(flatten)]
        existence: super::MustExistFlag,
    },
    /// List all roles and their users.
    #[command(visible_alias = "ls")]
    List,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum PermissionCommand {
    /// Grant a permission to a role.
    ///
    /// A user or an API token must already have the role.
    Grant {
        /// Name of the role.
        role: String,
        /// Resource as NAMESPACE:GROUP:TYPE/NAME, for example `dev:shop:config/*`. `*` matches any string. TYPE is
        /// config, naming, lock or ai.
        resource: String,
        /// Actions to allow: `r` (read), `w` (write) or `rw`.
        actions: String,
    },
    /// Revoke a permission from a role.
    Revoke {
        /// Name of the role.
        role: String,
        /// Resource, exactly as shown by `rnacos permission list`.
        resource: String,
        /// Actions, exactly as shown by `rnacos permission list`.
        actions: String,
        #[command(flatten)]
        existence: super::MustExistFlag,
    },
    /// List all permissions and their roles.
    #[command(visible_alias = "ls")]
    List,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an API token, and print only the token to standard output.
    ///
    /// The token cannot be shown again.
    Add {
        /// Name of the token, which the history and the audit log show.
        name: String,
        /// The role whose permissions the token has. If the role is new, grant its permissions afterwards.
        #[arg(long)]
        role: String,
        /// Lifetime of the token in days [default: 90].
        #[arg(long, value_name = "NUMBER")]
        days: Option<u32>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List all API tokens.
    Ls {
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Revoke an API token.
    #[command(visible_alias = "revoke")]
    Rm {
        /// Name of the token.
        name: String,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}
