//! `rnacos user …`, `rnacos role …` and `rnacos permission …`

use clap::{Arg, Args, Subcommand};

use super::server::ConnectionArgs;

/// A command that uses the data directory of a local node, unless a flag names a server.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(arg_required_else_help = true, mut_args(adapt_connection_flag))]
pub(crate) struct AccessCommand<C: Subcommand> {
    #[command(subcommand)]
    pub(crate) command: C,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// The environment does not select the server: with `RNACOS_URL` set, a password reset must still work without a login.
fn adapt_connection_flag(flag: Arg) -> Arg {
    let flag = flag.global(true);
    match flag.get_id().as_str() {
        "url" => flag
            .env(None)
            .help("URL of the server [default: use the data directory of the node on this machine]"),
        "profile" => flag.env(None),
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
    Delete {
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
    /// Remove a role from a user or, if no user is specified, delete the role and its permissions.
    Remove {
        /// Name of the role.
        role: String,
        /// Name of the user.
        #[arg(id = "USER")]
        user: Option<String>,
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
